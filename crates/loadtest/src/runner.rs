//! Runs one share of the holders on one thread. Each holder has its own task and connection.
//!
//! One thread is enough because holders sleep between calls. It also leaves the other cores to the
//! server.

use std::cell::Cell;
use std::io;
use std::rc::Rc;
use std::sync::mpsc::Sender;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::LocalSet;

use crate::RunError;
use crate::clock;
use crate::history::{Event, EventKind};
use crate::holder::{Context, Holder};
use crate::target::{HolderSpec, Target};
use crate::workload::{DESCRIPTORS_SPARE, Share, lease_of};

/// Connections that a process opens at once. More would only queue at the server, and would be
/// measured as slow.
const CONNECTING_MAX: usize = 32;

/// A command for all holders of a worker.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Connect and claim, as at the start.
    Connect,
    /// Close the connections, and let the leases expire.
    Disconnect,
}

/// Runs the holders of `share` until the sender of `commands` is dropped.
///
/// # Errors
/// The limit of open files is too low, or the runtime cannot start.
pub(crate) fn run_holders<T: Target>(
    share: &Share,
    target: T,
    out: Sender<Message>,
    mut commands: UnboundedReceiver<Command>,
) -> io::Result<()> {
    raise_descriptors(share.holders.len())?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let context = Rc::new(Context {
        target,
        pace: share.pace,
        connecting: Semaphore::new(CONNECTING_MAX),
        now: clock::now,
        // Sending fails only after the recorder has finished.
        sink: Box::new(move |event| drop(out.send(Message::Event(event)))),
        pid: std::process::id(),
        opened: Cell::new(0),
    });
    runtime.block_on(async {
        let mut next = Some(Command::Connect);
        while let Some(command) = next {
            let phase = async {
                tokio::select! {
                    () = start_holders(share, &context), if command == Command::Connect => None,
                    next = commands.recv() => next,
                }
            };
            // Dropping the set ends its holders.
            next = LocalSet::new().run_until(phase).await;
        }
    });
    Ok(())
}

/// Starts each holder at its scheduled time. Never returns.
async fn start_holders<T: Target>(share: &Share, context: &Rc<Context<T>>) {
    for (number, holder) in &share.holders {
        let wait = share.connects_at(*number).since(clock::now());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        tokio::task::spawn_local(Holder::new(spec(share, *number, holder), context.clone()).run());
    }
    std::future::pending().await
}

fn spec(share: &Share, number: u32, holder: &str) -> HolderSpec {
    let endpoint = share.access.endpoints[number as usize % share.access.endpoints.len()].clone();
    HolderSpec {
        number,
        holder: holder.to_owned(),
        lease: lease_of(holder).to_owned(),
        endpoint,
        ttl_ms: share.pace.ttl_ms(),
    }
}

/// Raises the soft limit of open descriptors to the hard one, and checks that the holders fit.
pub fn raise_descriptors(holders: usize) -> io::Result<()> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    if soft < hard {
        setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
    }
    let needed = holders + DESCRIPTORS_SPARE;
    if u64::try_from(needed).unwrap_or(u64::MAX) <= hard {
        Ok(())
    } else {
        Err(io::Error::other(format!(
            "{holders} connections in one process need {needed} open files, and the limit is {hard}; \
             raise it with ulimit -n, or use more --processes"
        )))
    }
}

/// A message from a worker.
pub enum Message {
    /// A holder's event.
    Event(Event),
    /// The worker has stopped or failed.
    Ended(Result<(), String>),
}

impl Message {
    /// Returns the event, or an error if this message must abort the run.
    pub(crate) fn into_event(self) -> Result<Event, RunError> {
        match self {
            Message::Event(Event { kind: EventKind::Invalid { why }, .. }) => Err(RunError::Invalid(why)),
            Message::Event(event) => Ok(event),
            Message::Ended(Err(why)) => Err(RunError::Broken(why)),
            Message::Ended(Ok(())) => {
                Err(RunError::Broken("a worker process exited early; see its stderr".into()))
            }
        }
    }
}
