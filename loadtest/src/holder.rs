//! The loop of one holder: claim the lease and keep extending it, or wait while it is held.
//!
//! ```text
//!            granted                 renewtime
//!   claim ────────────▶ hold ─────────────────────▶ extend ──┐
//!    ▲ │ held            ▲                            │      │
//!    │ ▼                 └────────────────────────────┘      │ lost
//!    │ wait ── free ─▶ claim                                 │
//!    └───────────────────────────────────────────────────────┘
//! ```
//!
//! Only an invalid call is fatal. A failed call is retried after the delay that the server
//! requests, or after a backoff. A call with an unknown outcome is retried with the same sequence
//! number. After a broken connection, the holder reconnects and continues to extend its grant.

use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Semaphore;

use crate::history::{Call, Event, Nanos, What};
use crate::target::{Attempt, CallError, GrantInfo, HolderSpec, Session, Target};
use crate::workload::{Pace, backoff};

/// Maximum delay between connection attempts.
const RECONNECT_MAX: Duration = Duration::from_secs(1);

/// State shared by the holders of a process.
pub(crate) struct Room<T> {
    /// The service under test.
    pub(crate) target: T,
    /// The timing parameters.
    pub(crate) pace: Pace,
    /// Limits concurrent connection attempts. The original tool opened its connections one at a
    /// time.
    pub(crate) connecting: Semaphore,
    /// The clock.
    pub(crate) now: fn() -> Nanos,
    /// Receives the holders' events.
    pub(crate) sink: Box<dyn Fn(Event)>,
    /// The id of this process.
    pub(crate) pid: u32,
    /// Connections opened so far.
    pub(crate) opened: std::cell::Cell<u32>,
}

/// A grant that is held.
#[derive(Clone, Copy)]
struct Hold {
    token: u64,
    since: Nanos,
}

/// The next call to make.
#[derive(Clone, Copy)]
enum Next {
    Claim(Attempt),
    Extend(Hold),
    Wait { after: Option<u64> },
}

pub(crate) struct Holder<T> {
    spec: HolderSpec,
    room: Rc<Room<T>>,
    next: Next,
    /// Consecutive failures of that call.
    tries: u32,
}

impl<T: Target> Holder<T> {
    /// Creates a holder without a grant.
    pub(crate) fn new(spec: HolderSpec, room: Rc<Room<T>>) -> Holder<T> {
        Holder { spec, room, next: Next::Claim(Attempt::New), tries: 0 }
    }

    /// Runs until it is dropped or a call is rejected as invalid.
    pub(crate) async fn live(mut self) {
        loop {
            let mut session = self.connect().await;
            match self.converse(&mut session).await {
                Over::Disconnected => self.tell(What::Disconnected),
                Over::Wrong(why) => return self.tell(What::Wrong { why }),
            }
        }
    }

    async fn connect(&mut self) -> T::Session {
        let mut tries = 0;
        loop {
            let error = {
                // The semaphore is fair, so holders connect in order.
                let _turn = self.room.connecting.acquire().await;
                let began = (self.room.now)();
                match self.room.target.connect(&self.spec).await {
                    Ok(session) => {
                        self.tell_connected(began);
                        return session;
                    }
                    Err(error) => error,
                }
            };
            self.tell(What::ConnectFailed { to: self.spec.endpoint.clone(), why: error });
            tokio::time::sleep(backoff(tries, self.spec.number, RECONNECT_MAX * 8)).await;
            tries += 1;
        }
    }

    fn tell_connected(&self, began: Nanos) {
        let number = self.room.opened.get() + 1;
        self.room.opened.set(number);
        self.tell(What::Connected { took: (self.room.now)().since(began), pid: self.room.pid, number });
    }

    /// Makes calls until the connection breaks or a call is invalid.
    async fn converse(&mut self, session: &mut T::Session) -> Over {
        loop {
            let sent = (self.room.now)();
            let (call, answer) = match self.next {
                Next::Claim(attempt) => (Call::Claim, session.claim(attempt).await.map(Some)),
                Next::Extend(hold) => (Call::Extend, session.extend(hold.token).await.map(Some)),
                Next::Wait { after } => (Call::Wait, session.wait(after).await.map(|()| None)),
            };
            let took = (self.room.now)().since(sent);
            let pause = match answer {
                Ok(Some(granted)) => self.granted(granted, took),
                Ok(None) => self.waited(took),
                Err(error) => match self.refused(call, error, took) {
                    Ok(pause) => pause,
                    Err(over) => return over,
                },
            };
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
        }
    }

    fn granted(&mut self, GrantInfo { token, until }: GrantInfo, took: Duration) -> Duration {
        let now = (self.room.now)();
        self.tries = 0;
        self.next = match self.next {
            Next::Extend(hold) => {
                self.tell(What::Extended { token, until, held: now.since(hold.since), took });
                Next::Extend(hold)
            }
            _ => {
                self.tell(What::Claimed { token, until, took });
                Next::Extend(Hold { token, since: now })
            }
        };
        self.room.pace.real(self.room.pace.renew_time)
    }

    fn waited(&mut self, took: Duration) -> Duration {
        self.tries = 0;
        self.next = Next::Claim(Attempt::New);
        self.tell(What::Waited { took });
        Duration::ZERO
    }

    /// Handles an error. Returns the delay before the next call, or the reason to end the session.
    fn refused(&mut self, call: Call, error: CallError, took: Duration) -> Result<Duration, Over> {
        match error {
            CallError::Held { after } => {
                self.tries = 0;
                self.next = Next::Wait { after };
                self.tell(What::Denied { took });
                Ok(Duration::ZERO)
            }
            CallError::Lost => {
                if let Next::Extend(hold) = self.next {
                    self.tell(What::Lost { held: (self.room.now)().since(hold.since), took });
                }
                self.tries = 0;
                self.next = Next::Claim(Attempt::New);
                Ok(Duration::ZERO)
            }
            CallError::Retry { after, why } => {
                self.tell(What::Failed { call, took, why });
                Ok(after.unwrap_or_else(|| self.pause()))
            }
            CallError::Unknown { why } => {
                self.tell(What::TimedOut { call, took, why });
                self.repeat();
                Ok(self.pause())
            }
            CallError::Disconnected { why } => {
                self.tell(What::TimedOut { call, took, why });
                self.repeat();
                Err(Over::Disconnected)
            }
            CallError::Wrong { why } => Err(Over::Wrong(why)),
        }
    }

    /// Marks a claim with an unknown outcome as a retry. Extends and waits are idempotent.
    fn repeat(&mut self) {
        if let Next::Claim(_) = self.next {
            self.next = Next::Claim(Attempt::Repeat);
        }
    }

    fn pause(&mut self) -> Duration {
        self.tries += 1;
        let ttl = self.room.pace.real(self.room.pace.claim_time);
        backoff(self.tries - 1, self.spec.number, ttl)
    }

    fn tell(&self, what: What) {
        (self.room.sink)(Event { at: (self.room.now)(), holder: self.spec.number, what });
    }
}

/// Why a session ended.
enum Over {
    /// The connection broke.
    Disconnected,
    /// A call is invalid.
    Wrong(String),
}

#[cfg(test)]
mod tests;
