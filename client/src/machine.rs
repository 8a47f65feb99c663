//! The state machine with the inputs and effects of the first release. It converts them to and from
//! those of [`tenure_client::machine`], which documents every variant and field.
//!
//! [`api::Welcome`] does not name a cluster's predecessors. This machine therefore treats a recovered
//! cluster as another cluster; create a new machine after `tenure recover`.

#![allow(missing_docs, reason = "the variants and fields are documented in tenure-client")]

use std::fmt;

pub use tenure_client::machine::{Config, End, ForeignEndpoint as Foreign, LinkId, OpId};
use tenure_client::{api, machine as current};

use crate::{Failure, Instant};

/// See [`current::Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ask {
    Ready,
    Call(api::Call),
}

/// See [`current::Response`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    Ready,
    Granted { grant: api::Grant, safe_until: Option<Instant> },
    Reply(api::Reply),
    Bulk(Vec<Result<Done, Failure>>),
}

/// See [`current::Input`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    Ask { op: OpId, ask: Ask, ends: Option<Instant> },
    Abandon { op: OpId },
    Disown { namespace: String, name: String, token: u64 },
    Keep { namespace: String, name: String, token: u64 },
    Opened { link: LinkId },
    Lost { link: LinkId, cause: String },
    Heard { link: LinkId },
    Answer { link: LinkId, frame: api::ServerFrame },
    Wake,
    Close,
}

/// See [`current::Effect`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    Open { link: LinkId, endpoint: usize },
    Send { link: LinkId, frame: api::ClientFrame },
    Ping { link: LinkId },
    Close { link: LinkId },
    Done { op: OpId, result: Result<Done, Failure> },
    Events { op: OpId, events: Vec<api::Event> },
    WatchOver { op: OpId, failure: Failure },
    Held { token: u64, until: Option<Instant> },
    Doomed { token: u64, why: End },
    Over { token: u64, why: End },
    Wake(Instant),
}

/// Converts an effect in either direction. Only frames and results differ between the two types.
macro_rules! convert_effect {
    ($effect:expr, $from:ty => $to:ty, $frame:expr, $result:expr) => {{
        type Source = $from;
        type Target = $to;
        match $effect {
            Source::Open { link, endpoint } => Target::Open { link, endpoint },
            Source::Send { link, frame } => Target::Send { link, frame: $frame(frame) },
            Source::Ping { link } => Target::Ping { link },
            Source::Close { link } => Target::Close { link },
            Source::Done { op, result } => Target::Done { op, result: result.map($result) },
            Source::Events { op, events } => Target::Events { op, events },
            Source::WatchOver { op, failure } => Target::WatchOver { op, failure },
            Source::Held { token, until } => Target::Held { token, until },
            Source::Doomed { token, why } => Target::Doomed { token, why },
            Source::Over { token, why } => Target::Over { token, why },
            Source::Wake(at) => Target::Wake(at),
        }
    }};
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The text does not show the value of a successful result.
        convert_effect!(self.clone(), Effect => current::Effect, Into::into, |_| current::Response::Ready)
            .fmt(f)
    }
}

/// See [`current::Machine`].
#[derive(Debug)]
pub struct Machine(current::Machine);

impl Machine {
    /// See [`current::Machine::new`].
    pub fn new(config: Config) -> Machine {
        Machine(current::Machine::new(config))
    }

    /// See [`current::Machine::step`].
    pub fn step(&mut self, now: Instant, input: Input, effects: &mut Vec<Effect>) {
        let mut new = Vec::new();
        self.0.step(now, upgrade(input), &mut new);
        for effect in new {
            effects.push(convert_effect!(effect, current::Effect => Effect, downgrade, done));
        }
    }

    /// See [`current::Machine::next_wake`].
    pub fn next_wake(&self) -> Option<Instant> {
        self.0.next_wake()
    }

    /// See [`current::Machine::is_held`].
    pub fn is_held(&self, namespace: &str, name: &str, now: Instant) -> bool {
        self.0.is_held(namespace, name, now)
    }

    /// See [`current::Machine::beliefs`].
    pub fn beliefs(&self) -> impl Iterator<Item = (&str, &str, u64, Instant)> {
        self.0.beliefs()
    }

    /// See [`current::Machine::link`].
    pub fn link(&self) -> Option<LinkId> {
        self.0.link()
    }

    /// See [`current::Machine::why_closed`].
    pub fn why_closed(&self, link: LinkId) -> Option<&str> {
        self.0.why_closed(link)
    }

    /// See [`current::Machine::cluster`].
    pub fn cluster(&self) -> Option<&str> {
        self.0.cluster()
    }

    /// See [`current::Machine::belong_to`].
    pub fn belong_to(&mut self, cluster: &str) {
        self.0.belong_to(cluster);
    }

    /// See [`current::Machine::take_foreign`].
    pub fn take_foreign(&mut self) -> Option<Foreign> {
        self.0.take_foreign()
    }
}

fn upgrade(input: Input) -> current::Input {
    use current::{Input as Target, Request};
    match input {
        Input::Ask { op, ask: Ask::Ready, ends } => Target::Ask { op, ask: Request::Ready, ends },
        Input::Ask { op, ask: Ask::Call(call), ends } => {
            Target::Ask { op, ask: Request::Call(call.into()), ends }
        }
        Input::Abandon { op } => Target::Abandon { op },
        Input::Disown { namespace, name, token } => Target::Disown { namespace, name, token, instance: None },
        Input::Keep { namespace, name, token } => Target::Keep { namespace, name, token, instance: None },
        Input::Opened { link } => Target::Opened { link },
        Input::Lost { link, cause } => Target::Lost { link, cause },
        Input::Heard { link } => Target::Heard { link },
        Input::Answer { link, frame } => Target::Answer { link, frame: frame.into() },
        Input::Wake => Target::Wake,
        Input::Close => Target::Close,
    }
}

fn done(response: current::Response) -> Done {
    match response {
        current::Response::Ready => Done::Ready,
        current::Response::Granted { grant, safe_until, .. } => {
            Done::Granted { grant: grant.into(), safe_until }
        }
        current::Response::Reply(reply) => Done::Reply(downgrade(reply)),
        current::Response::Bulk(parts) => Done::Bulk(parts.into_iter().map(|part| part.map(done)).collect()),
    }
}

/// Converts a message to its type in the first release. This cannot fail: the state machine uses
/// newer calls only on request, and rejects a reply that does not match its call.
pub(crate) fn downgrade<T>(message: impl TryInto<T>) -> T {
    message.try_into().unwrap_or_else(|_| unreachable!("a call of the first release led to a newer message"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_works_with_the_messages_of_the_first_release() {
        let (endpoints, home_after) = (vec!["m".to_owned()], std::time::Duration::from_secs(30));
        let mut machine = Machine::new(Config { endpoints, home_after, instance: 7, seed: 1, agent: None });
        let (op, link, mut effects) = (OpId(1), LinkId(1), Vec::new());
        let (namespace, name) = (|| "default".to_owned(), || "a".to_owned());
        let claim = api::Claim { namespace: namespace(), name: name(), ..api::Claim::default() };
        let grant = api::Grant {
            namespace: namespace(),
            name: name(),
            token: 5,
            ttl_ms: 3_000,
            hold_ms: 2_000,
            extend_after_ms: 1_000,
            confirmed: true,
        };
        for input in [
            Input::Ask { op, ask: Ask::Call(api::Call::Claim(claim)), ends: None },
            Input::Opened { link },
            Input::Answer { link, frame: api::ServerFrame::reply(1, api::Reply::Granted(grant.clone())) },
            Input::Disown { namespace: namespace(), name: name(), token: 5 },
        ] {
            machine.step(Instant::ZERO, input, &mut effects);
        }
        let result = Ok(Done::Granted { grant, safe_until: Some(Instant::from_millis(2_000)) });
        assert!(effects.contains(&Effect::Done { op, result }), "{effects:?}");
        assert!(effects.iter().any(|effect| effect.to_string() == "send 2 on link 1"), "{effects:?}");
    }
}
