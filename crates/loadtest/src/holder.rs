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

use crate::history::{Call, Event, EventKind, Nanos};
use crate::target::{Attempt, CallError, GrantInfo, HolderSpec, Session, Target};
use crate::workload::{Pace, backoff};

/// Maximum delay between connection attempts.
const RECONNECT_MAX: Duration = Duration::from_secs(1);

/// State shared by the holders of a process.
pub(crate) struct Context<T> {
    /// The service under test.
    pub(crate) target: T,
    /// The timing parameters.
    pub pace: Pace,
    /// Limits concurrent connection attempts. The original tool opened its connections one at a
    /// time.
    pub(crate) connecting: Semaphore,
    /// The clock.
    pub(crate) now: fn() -> Nanos,
    /// Receives the holders' events.
    pub(crate) sink: Box<dyn Fn(Event)>,
    /// The id of this process.
    pub pid: u32,
    /// Connections opened so far.
    pub(crate) opened: std::cell::Cell<u32>,
}

/// A grant that is held.
#[derive(Clone, Copy)]
struct HeldGrant {
    token: u64,
    since: Nanos,
}

/// The next call to make.
#[derive(Clone, Copy)]
enum NextCall {
    Claim(Attempt),
    Extend(HeldGrant),
    Wait { after: Option<u64> },
}

pub(crate) struct Holder<T> {
    spec: HolderSpec,
    context: Rc<Context<T>>,
    next: NextCall,
    /// Consecutive failures of that call.
    tries: u32,
}

impl<T: Target> Holder<T> {
    /// Creates a holder without a grant.
    pub(crate) fn new(spec: HolderSpec, context: Rc<Context<T>>) -> Holder<T> {
        Holder { spec, context, next: NextCall::Claim(Attempt::New), tries: 0 }
    }

    /// Runs until it is dropped or a call is rejected as invalid.
    pub(crate) async fn run(mut self) {
        loop {
            let mut session = self.connect().await;
            match self.run_session(&mut session).await {
                SessionEnd::Disconnected => self.emit(EventKind::Disconnected),
                SessionEnd::Invalid(why) => return self.emit(EventKind::Invalid { why }),
            }
        }
    }

    async fn connect(&mut self) -> T::Session {
        let mut tries = 0;
        loop {
            let error = {
                // The semaphore is fair, so holders connect in order.
                let _turn = self.context.connecting.acquire().await;
                let began = (self.context.now)();
                match self.context.target.connect(&self.spec).await {
                    Ok(session) => {
                        self.emit_connected(began);
                        return session;
                    }
                    Err(error) => error,
                }
            };
            self.emit(EventKind::ConnectFailed { to: self.spec.endpoint.clone(), why: error });
            tokio::time::sleep(backoff(tries, self.spec.number, RECONNECT_MAX * 8)).await;
            tries += 1;
        }
    }

    fn emit_connected(&self, began: Nanos) {
        let number = self.context.opened.get() + 1;
        self.context.opened.set(number);
        self.emit(EventKind::Connected {
            took: (self.context.now)().since(began),
            pid: self.context.pid,
            number,
        });
    }

    /// Makes calls until the connection breaks or a call is invalid.
    async fn run_session(&mut self, session: &mut T::Session) -> SessionEnd {
        loop {
            let sent = (self.context.now)();
            let (call, answer) = match self.next {
                NextCall::Claim(attempt) => (Call::Claim, session.claim(attempt).await.map(Some)),
                NextCall::Extend(hold) => (Call::Extend, session.extend(hold.token).await.map(Some)),
                NextCall::Wait { after } => (Call::Wait, session.wait(after).await.map(|()| None)),
            };
            let took = (self.context.now)().since(sent);
            let pause = match answer {
                Ok(Some(granted)) => self.granted(granted, took),
                Ok(None) => self.waited(took),
                Err(error) => match self.on_error(call, error, took) {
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
        let now = (self.context.now)();
        self.tries = 0;
        self.next = match self.next {
            NextCall::Extend(hold) => {
                self.emit(EventKind::Extended { token, until, held: now.since(hold.since), took });
                NextCall::Extend(hold)
            }
            _ => {
                self.emit(EventKind::Claimed { token, until, took });
                NextCall::Extend(HeldGrant { token, since: now })
            }
        };
        self.context.pace.real(self.context.pace.renew_time)
    }

    fn waited(&mut self, took: Duration) -> Duration {
        self.tries = 0;
        self.next = NextCall::Claim(Attempt::New);
        self.emit(EventKind::Waited { took });
        Duration::ZERO
    }

    /// Handles an error. Returns the delay before the next call, or the reason to end the session.
    fn on_error(&mut self, call: Call, error: CallError, took: Duration) -> Result<Duration, SessionEnd> {
        match error {
            CallError::Held { after } => {
                self.tries = 0;
                self.next = NextCall::Wait { after };
                self.emit(EventKind::Denied { took });
                Ok(Duration::ZERO)
            }
            CallError::Lost => {
                if let NextCall::Extend(hold) = self.next {
                    self.emit(EventKind::Lost { held: (self.context.now)().since(hold.since), took });
                }
                self.tries = 0;
                self.next = NextCall::Claim(Attempt::New);
                Ok(Duration::ZERO)
            }
            CallError::Retry { after, why } => {
                self.emit(EventKind::Failed { call, took, why });
                Ok(after.unwrap_or_else(|| self.pause()))
            }
            CallError::Unknown { why } => {
                self.emit(EventKind::TimedOut { call, took, why });
                self.repeat();
                Ok(self.pause())
            }
            CallError::Disconnected { why } => {
                self.emit(EventKind::TimedOut { call, took, why });
                self.repeat();
                Err(SessionEnd::Disconnected)
            }
            CallError::Invalid { why } => Err(SessionEnd::Invalid(why)),
        }
    }

    /// Marks a claim with an unknown outcome as a retry. Extends and waits are idempotent.
    fn repeat(&mut self) {
        if let NextCall::Claim(_) = self.next {
            self.next = NextCall::Claim(Attempt::Repeat);
        }
    }

    fn pause(&mut self) -> Duration {
        self.tries += 1;
        let ttl = self.context.pace.real(self.context.pace.claim_time);
        backoff(self.tries - 1, self.spec.number, ttl)
    }

    fn emit(&self, kind: EventKind) {
        (self.context.sink)(Event { at: (self.context.now)(), holder: self.spec.number, kind });
    }
}

/// Why a session ended.
enum SessionEnd {
    /// The connection broke.
    Disconnected,
    /// A call is invalid.
    Invalid(String),
}

#[cfg(test)]
mod tests;
