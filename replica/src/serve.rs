//! Handles other members' requests outside Raft. They enter the inbox in order of arrival, and may
//! complete in any order.
//!
//! Requests are forwarded at most once: a member that is not the leader rejects a forwarded
//! request.

use std::future::Future;
use std::pin::Pin;

use futures_channel::oneshot;

use crate::bootstrap;
use crate::frame_answers::answer_slots;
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
                let (slots, answers) = answer_slots(commands.len());
                self.come_in(
                    commands.into_iter().zip(slots).map(|(command, slot)| Incoming::Command(command, slot)),
                );
                Box::pin(async move { Said::Answers(answers.await) })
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
                Incoming::Command(_, slot) if !runs => refused.push(slot),
                incoming => inbox.incoming.push(incoming),
            }
        }
        drop(inbox);
        self.poke();
        refused.into_iter().for_each(|slot| slot.fill(Answer::Unavailable(Unavailable::Stopping)));
    }
}
