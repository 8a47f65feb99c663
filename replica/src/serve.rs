//! Handles other members' requests outside Raft. They enter the inbox in order of arrival, and may
//! complete in any order.
//!
//! Requests are forwarded at most once: a member that is not the leader rejects a forwarded
//! request.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use futures_channel::oneshot;

use crate::bootstrap;
use crate::inbox::{Incoming, Stage};
use crate::members::Unchanged;
use crate::peer_messages::{Ask, Said};
use crate::response::{Answer, Unavailable};
use crate::shared::Shared;

/// Resolves to the response to a request.
pub(crate) type Serving = Pin<Box<dyn Future<Output = Said> + Send>>;

impl Shared {
    /// Accepts a request. It is handled even if the returned future is not polled.
    pub(crate) fn serve(&self, ask: Ask) -> Serving {
        match ask {
            Ask::Commands(commands) => {
                let count = commands.len();
                let (sender, answers) = oneshot::channel();
                let gather = Gather::new(count, sender);
                let incoming = commands.into_iter().enumerate().map(|(at, command)| {
                    let gather = gather.clone();
                    Incoming::Command(command, Box::new(move |answer| gather.put(at, answer)))
                });
                self.come_in(incoming);
                Box::pin(async move {
                    Said::Answers(answers.await.unwrap_or_else(|_| vec![Answer::Unknown; count]))
                })
            }
            Ask::Index => {
                let (sender, index) = oneshot::channel();
                self.come_in([Incoming::Index(Box::new(|index| _ = sender.send(index)))]);
                Box::pin(async move { Said::Index(index.await.unwrap_or_default()) })
            }
            Ask::Roll(roll) => {
                let (sender, heard) = oneshot::channel();
                self.come_in([Incoming::Roll(roll, Box::new(|heard| _ = sender.send(heard)))]);
                Box::pin(async move { Said::Roll(heard.await.unwrap_or_default()) })
            }
            Ask::Members(change, deadline) => {
                let (sender, changed) = oneshot::channel();
                let reply = Box::new(|changed| _ = sender.send(changed));
                self.come_in([Incoming::Members(change, deadline, reply)]);
                Box::pin(async move { Said::Members(changed.await.unwrap_or(Err(Unchanged::Unknown))) })
            }
            Ask::Lost(had) => {
                self.end_because(bootstrap::lost_entries(self.status().member, had));
                Box::pin(std::future::ready(Said::BootstrapStage(self.bootstrap_stage())))
            }
            Ask::Knows => Box::pin(std::future::ready(Said::Knows(lease::CLUSTER_VERSION_KNOWN))),
            Ask::BootstrapStage => Box::pin(std::future::ready(Said::BootstrapStage(self.bootstrap_stage()))),
        }
    }

    fn come_in(&self, incoming: impl IntoIterator<Item = Incoming>) {
        let mut inbox = self.inbox();
        let runs = inbox.stage == Stage::Running;
        let mut refused = Vec::new();
        for incoming in incoming {
            match incoming {
                Incoming::Command(command, reply) if !runs => {
                    drop(command);
                    refused.push(reply);
                }
                incoming => inbox.incoming.push(incoming),
            }
        }
        drop(inbox);
        self.poke();
        refused.into_iter().for_each(|reply| reply(Answer::Unavailable(Unavailable::Stopping)));
    }
}

/// Collects the answers to one frame's commands. The last answer sends them all.
#[derive(Clone)]
struct Gather(Arc<Mutex<Gathered>>);

struct Gathered {
    answers: Vec<Answer>,
    left: usize,
    sender: Option<oneshot::Sender<Vec<Answer>>>,
}

impl Gather {
    fn new(count: usize, sender: oneshot::Sender<Vec<Answer>>) -> Gather {
        // An empty frame is complete at once.
        let sender = match count {
            0 => {
                _ = sender.send(Vec::new());
                None
            }
            _ => Some(sender),
        };
        Gather(Arc::new(Mutex::new(Gathered { answers: vec![Answer::Unknown; count], left: count, sender })))
    }

    fn put(&self, at: usize, answer: Answer) {
        let mut gathered = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        gathered.answers[at] = answer;
        gathered.left -= 1;
        if gathered.left == 0 {
            let answers = std::mem::take(&mut gathered.answers);
            let sender = gathered.sender.take();
            drop(gathered);
            if let Some(sender) = sender {
                _ = sender.send(answers);
            }
        }
    }
}
