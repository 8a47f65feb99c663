//! The inputs and effects of version 0.1.3, which have the calls and replies of [`api::wire`].

#![allow(missing_docs, reason = "`steps` documents the variants and fields")]

use std::fmt;
use std::time::Duration;

use api::wire;

use super::{End, Instance, LinkId, Machine, OpId, steps};
use crate::{Error, Instant};

/// Defines an enum, and the conversion to its namesake in `steps`. `=>` names a function that
/// converts a field. The tuple variants follow the semicolon.
macro_rules! frozen {
    ($name:ident {
        $($variant:ident $({ $($field:ident: $type:ty $(=> $convert:path)?),* })?),*;
        $($tuple:ident($payload:ty) $(=> $convert_payload:path)?),*
    }) => {
        #[doc = concat!("[`steps::", stringify!($name), "`] with the messages of version 0.1.3.")]
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum $name {
            $($variant $({ $($field: $type),* })?,)*
            $($tuple($payload),)*
        }

        impl From<$name> for steps::$name {
            fn from(it: $name) -> Self {
                match it {
                    $($name::$variant $({ $($field),* })? => Self::$variant $({ $($field: $($convert)?($field)),* })?,)*
                    $($name::$tuple(payload) => Self::$tuple($($convert_payload)?(payload)),)*
                }
            }
        }
    };
}

frozen! {
    Request {
        Ready,
        HoldAll { claim: wire::ClaimAll, timeout: Option<Duration> };
        Call(wire::Call) => From::from
    }
}

frozen! {
    Response {
        Ready,
        Granted { grant: wire::Grant, safe_until: Option<Instant>, instance: Option<Instance> };
        Reply(wire::Reply) => From::from,
        Bulk(Vec<Result<Response, Error>>) => upgrade_each
    }
}

frozen! {
    Input {
        Ask { op: OpId, ask: Request => From::from, ends: Option<Instant> },
        Abandon { op: OpId },
        Disown { namespace: String, name: String, token: u64, instance: Option<Instance> },
        Keep { namespace: String, name: String, token: u64, instance: Option<Instance> },
        Opened { link: LinkId },
        Lost { link: LinkId, cause: String },
        Heard { link: LinkId },
        Answer { link: LinkId, frame: wire::ServerFrame => From::from },
        Wake,
        Close;
    }
}

frozen! {
    Effect {
        Open { link: LinkId, endpoint: usize },
        Send { link: LinkId, frame: wire::ClientFrame => From::from },
        Ping { link: LinkId },
        Close { link: LinkId },
        Done { op: OpId, result: Result<Response, Error> => upgrade },
        Events { op: OpId, events: Vec<wire::Event> },
        WatchOver { op: OpId, failure: Error },
        Held { token: u64, until: Option<Instant> },
        Doomed { token: u64, why: End },
        Over { token: u64, why: End };
        Wake(Instant)
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        steps::Effect::from(self.clone()).fmt(f)
    }
}

impl Machine {
    /// [`Machine::handle`] with the messages of version 0.1.3. Use only one of the two on a machine.
    pub fn step(&mut self, now: Instant, input: Input, effects: &mut Vec<Effect>) {
        let mut new = Vec::new();
        self.handle(now, input.into(), &mut new);
        effects.extend(new.into_iter().map(downgrade_effect));
    }
}

fn upgrade(result: Result<Response, Error>) -> Result<steps::Response, Error> {
    result.map(From::from)
}

fn upgrade_each(results: Vec<Result<Response, Error>>) -> Vec<Result<steps::Response, Error>> {
    results.into_iter().map(upgrade).collect()
}

fn downgrade_effect(effect: steps::Effect) -> Effect {
    match effect {
        steps::Effect::Open { link, endpoint } => Effect::Open { link, endpoint },
        steps::Effect::Send { link, frame } => Effect::Send { link, frame: downgrade(frame) },
        steps::Effect::Ping { link } => Effect::Ping { link },
        steps::Effect::Close { link } => Effect::Close { link },
        steps::Effect::Done { op, result } => Effect::Done { op, result: downgrade_result(result) },
        steps::Effect::Events { op, events } => Effect::Events { op, events },
        steps::Effect::WatchOver { op, failure } => Effect::WatchOver { op, failure },
        steps::Effect::Held { token, until } => Effect::Held { token, until },
        steps::Effect::Doomed { token, why } => Effect::Doomed { token, why },
        steps::Effect::Over { token, why } => Effect::Over { token, why },
        steps::Effect::Wake(at) => Effect::Wake(at),
    }
}

fn downgrade_result(result: Result<steps::Response, Error>) -> Result<Response, Error> {
    Ok(match result? {
        steps::Response::Ready => Response::Ready,
        steps::Response::Granted { grant, safe_until, instance } => {
            Response::Granted { grant, safe_until, instance }
        }
        steps::Response::Reply(reply) => Response::Reply(downgrade(reply)),
        steps::Response::Bulk(parts) => Response::Bulk(parts.into_iter().map(downgrade_result).collect()),
    })
}

/// The machine sends a newer call only on request, and rejects a reply that does not match its call.
fn downgrade<T>(message: impl TryInto<T>) -> T {
    message.try_into().unwrap_or_else(|_| unreachable!("a call of version 0.1.3 led to a newer message"))
}
