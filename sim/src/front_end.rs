//! A minimal front end in place of the server's service. It converts API calls to replica requests,
//! and replica responses to API replies.

use api::{Call, Code, Problem, Reply};
use lease::{
    Command, DEADLINE_DEFAULT, EndReason, Holder, Instance, Key, Name, Namespace, Outcome, Refusal, Seq,
    Successor, TTL_DEFAULT, Token, Ttl,
};
use replica::{Answer, GrantIdentity, Reading, TransferPolicy, Unavailable, WaitOutcome};

/// The names of all simulated leases.
pub(crate) const NAMES: [&str; 3] = ["a", "b", "c"];

/// A request to a replica.
pub(crate) enum ReplicaRequest {
    Command(Command, Option<GrantIdentity>, TransferPolicy, Ttl),
    Acquire(lease::Claim, Option<u64>),
    Wait(Key, Option<lease::Revision>, Option<u64>),
    Get(Key),
    Cancel(u64),
    Immediate(Reply),
}

/// A response from a replica.
pub(crate) enum ReplicaResponse {
    Answer(Answer),
    Waited(WaitOutcome),
    Lease(Option<Box<lease::LeaseView>>, Reading),
    Unavailable(Unavailable),
}

/// The parsed namespace and keys of the simulated leases.
#[derive(Clone)]
pub(crate) struct Leases {
    pub(crate) keys: Vec<Key>,
    pub(crate) namespace: Namespace,
}

impl Leases {
    pub(crate) fn new() -> Leases {
        let namespace = parsed(Namespace::parse(api::NAMESPACE_DEFAULT));
        let key = |name: &&str| Key { namespace: namespace.clone(), name: parsed(Name::parse(name)) };
        Leases { keys: NAMES.iter().map(key).collect(), namespace }
    }

    pub(crate) fn index(&self, name: &str) -> usize {
        NAMES.iter().position(|known| *known == name).unwrap_or(0)
    }

    /// The key of a lease that no simulated client uses.
    pub(crate) fn other_key(&self, name: &str) -> Key {
        Key { namespace: self.namespace.clone(), name: parsed(Name::parse(name)) }
    }

    fn key(&self, name: &str) -> Key {
        self.keys[self.index(name)].clone()
    }

    /// Converts a call to a replica request.
    pub(crate) fn request(&self, call: Call) -> ReplicaRequest {
        match call {
            Call::Claim(claim) => {
                let deadline = deadline(claim.deadline_ms);
                let claim = self.claim(&claim.name, &claim.holder, claim.instance, claim.seq, claim.ttl_ms);
                ReplicaRequest::Command(Command::Claim(claim), None, TransferPolicy::Wait, deadline)
            }
            Call::Acquire(acquire) => {
                let claim =
                    self.claim(&acquire.name, &acquire.holder, acquire.instance, acquire.seq, acquire.ttl_ms);
                ReplicaRequest::Acquire(claim, acquire.timeout_ms)
            }
            Call::Extend(extend) => {
                let command =
                    Command::Extend { token: Token::from_u64(extend.token), ttl: ttl(extend.ttl_ms) };
                let named = self.named(&extend.name, extend.instance);
                ReplicaRequest::Command(
                    command,
                    Some(named),
                    TransferPolicy::Wait,
                    deadline(extend.deadline_ms),
                )
            }
            Call::Release(release) => {
                let command = Command::Release { token: Token::from_u64(release.token) };
                let named = self.named(&release.name, release.instance);
                ReplicaRequest::Command(
                    command,
                    Some(named),
                    TransferPolicy::Wait,
                    deadline(release.deadline_ms),
                )
            }
            Call::Transfer(transfer) => {
                let to = Successor {
                    holder: holder(&transfer.to),
                    instance: Instance(0),
                    ttl: transfer.ttl_ms.map_or(Ttl::ZERO, Ttl::from_millis),
                    confirm: Ttl::ZERO,
                };
                let heir = if transfer.force { TransferPolicy::Claim } else { TransferPolicy::Wait };
                let command = Command::Transfer { token: Token::from_u64(transfer.token), to };
                let named = self.named(&transfer.name, Some(transfer.instance));
                ReplicaRequest::Command(command, Some(named), heir, deadline(transfer.deadline_ms))
            }
            Call::Wait(wait) => {
                ReplicaRequest::Wait(self.key(&wait.name), wait.after.map(lease::Revision), wait.timeout_ms)
            }
            Call::Get(get) => ReplicaRequest::Get(self.key(&get.name)),
            Call::Cancel(cancel) => ReplicaRequest::Cancel(cancel.id),
            _ => ReplicaRequest::Immediate(error_reply(Code::NotFound, None)),
        }
    }

    fn claim(
        &self,
        name: &str,
        of: &str,
        instance: Option<u64>,
        seq: Option<u64>,
        ttl_ms: Option<u64>,
    ) -> lease::Claim {
        lease::Claim {
            key: self.key(name),
            holder: holder(of),
            instance: Instance(instance.unwrap_or(0)),
            seq: Seq(seq.unwrap_or(0)),
            ttl: ttl(ttl_ms),
            value: None,
        }
    }

    fn named(&self, name: &str, instance: Option<u64>) -> GrantIdentity {
        GrantIdentity { key: self.key(name), instance: instance.map(Instance), holder: None }
    }
}

pub(crate) fn holder(text: &str) -> Holder {
    parsed(Holder::parse(text))
}

pub(crate) fn parsed<T, E: std::fmt::Display>(result: Result<T, E>) -> T {
    result.unwrap_or_else(|why| panic!("invalid constant in the simulation: {why}"))
}

fn ttl(ttl_ms: Option<u64>) -> Ttl {
    ttl_ms.map_or(TTL_DEFAULT, Ttl::from_millis)
}

fn deadline(deadline_ms: Option<u64>) -> Ttl {
    deadline_ms.map_or(DEADLINE_DEFAULT, Ttl::from_millis)
}

/// Builds the reply to a call about lease `key`. For a transfer, `transferred` is the old token.
pub(crate) fn reply(key: usize, transferred: Option<u64>, response: ReplicaResponse) -> Reply {
    match response {
        ReplicaResponse::Answer(answer) => answered(key, transferred, answer),
        ReplicaResponse::Waited(WaitOutcome::Free(at)) => Reply::Free(api::Free { revision: at.revision.0 }),
        ReplicaResponse::Waited(WaitOutcome::Ahead { .. }) => error_reply(Code::IndexAhead, None),
        ReplicaResponse::Waited(WaitOutcome::Unavailable(why)) | ReplicaResponse::Unavailable(why) => {
            unavailable(why)
        }
        ReplicaResponse::Lease(view, at) => Reply::Lease(Box::new(lease_info(key, view, at))),
    }
}

fn answered(key: usize, transferred: Option<u64>, answer: Answer) -> Reply {
    match answer {
        Answer::Decided { outcome: Outcome::Granted(_), .. } if transferred.is_some() => {
            Reply::Released(api::Released { token: transferred.unwrap_or(0) })
        }
        Answer::Decided { outcome: Outcome::Granted(granted) | Outcome::Extended(granted), .. } => {
            let hold_ms = if granted.confirmed { lease::surely_within(granted.ttl).as_millis() } else { 0 };
            Reply::Granted(api::Grant {
                namespace: api::NAMESPACE_DEFAULT.to_owned(),
                name: NAMES[key].to_owned(),
                token: granted.token.as_u64(),
                ttl_ms: granted.ttl.as_millis(),
                hold_ms,
                extend_after_ms: if granted.confirmed { granted.ttl.as_millis() / 3 } else { 0 },
                confirmed: granted.confirmed,
            })
        }
        Answer::Decided { outcome: Outcome::Released { token }, .. } => {
            Reply::Released(api::Released { token: token.as_u64() })
        }
        Answer::Decided { outcome: Outcome::Refused(refusal), at } => refused(refusal, at),
        Answer::Decided { .. } => Reply::Done,
        Answer::NotYours { .. } => error_reply(Code::NotYours, None),
        Answer::Queued { .. } => error_reply(Code::Queued, Some(100)),
        Answer::NotWaiting { .. } => error_reply(Code::NotWaiting, None),
        Answer::NotItsTurn { .. } => error_reply(Code::StillHeld, None),
        Answer::Replaced { .. } => error_reply(Code::Late, None),
        Answer::Unavailable(why) | Answer::NotBegun(why) => unavailable(why),
        Answer::Unknown => error_reply(Code::Unknown, None),
    }
}

fn refused(refusal: Refusal, at: Reading) -> Reply {
    let code = match &refusal {
        Refusal::Held { .. } => Code::Held,
        Refusal::Cooldown { .. } => Code::Cooldown,
        Refusal::StaleToken { .. } => Code::StaleToken,
        Refusal::Lost { .. } => Code::Lost,
        Refusal::Ending { .. } => Code::Ending,
        Refusal::Late => Code::Late,
        Refusal::Retry => Code::Overloaded,
        Refusal::Ttl { .. } => Code::BadTtl,
        Refusal::Full { .. } => Code::Full,
        Refusal::Version { .. } => Code::Version,
        Refusal::Settings(_) => Code::BadRequest,
        Refusal::NeverGiven { .. } => Code::Lost,
    };
    let mut problem = Problem::new(code, "");
    problem.revision = Some(at.revision.0);
    match refusal {
        Refusal::Held { holder, token, by_you, .. } => {
            problem.holder = Some(holder.as_str().to_owned());
            problem.token = Some(token.as_u64());
            problem.by_you = Some(by_you);
        }
        Refusal::StaleToken { current } => problem.token = Some(current.as_u64()),
        Refusal::Lost { end } => problem.end = end.map(|end| Box::new(ended(end, at))),
        Refusal::Retry => problem.retry_after_ms = Some(50),
        _ => {}
    }
    Reply::Error(problem)
}

fn ended(end: lease::End, at: Reading) -> api::End {
    let why = match end.why {
        EndReason::Expired => "expired",
        EndReason::Unconfirmed => "unconfirmed",
        EndReason::Released => "released",
        EndReason::Transferred => "transferred",
        EndReason::Revoked(_) => "revoked",
        EndReason::Restored => "restored",
    };
    api::End {
        token: end.token.as_u64(),
        holder: end.holder.as_str().to_owned(),
        why: why.to_owned(),
        reason: None,
        ago_ms: end.at.until(at.now).as_millis(),
        remained_ms: end.remained.as_millis(),
    }
}

fn lease_info(key: usize, view: Option<Box<lease::LeaseView>>, at: Reading) -> api::Lease {
    let grant = view.as_ref().and_then(|view| view.grant.clone());
    api::Lease {
        namespace: api::NAMESPACE_DEFAULT.to_owned(),
        name: NAMES[key].to_owned(),
        held: grant.map(|grant| api::Held {
            holder: grant.holder.as_str().to_owned(),
            token: grant.token.as_u64(),
            ttl_ms: grant.ttl.as_millis(),
            remaining_ms: at.now.until(grant.deadline).as_millis(),
            confirmed: grant.confirmed,
            ending: grant.ending.map(|why| why.as_str().to_owned()),
            ending_heir: None,
            value: None,
        }),
        cooldown: None,
        pins: Vec::new(),
        last_end: view.and_then(|view| view.last_end).map(|end| ended(end, at)),
        revision: at.revision.0,
        stale: None,
    }
}

fn unavailable(why: Unavailable) -> Reply {
    match why {
        Unavailable::Overloaded { retry_after } => {
            error_reply(Code::Overloaded, Some(retry_after.as_millis()))
        }
        Unavailable::NoLeader => error_reply(Code::NoLeader, Some(200)),
        Unavailable::Behind | Unavailable::Unanswered => error_reply(Code::Behind, Some(200)),
        Unavailable::Stopping => error_reply(Code::Stopping, Some(200)),
        Unavailable::DiskFull | Unavailable::DiskStalled => error_reply(Code::DiskFull, Some(200)),
    }
}

pub(crate) fn error_reply(code: Code, retry_after_ms: Option<u64>) -> Reply {
    let mut problem = Problem::new(code, "");
    problem.retry_after_ms = retry_after_ms;
    Reply::Error(problem)
}

/// The lease name in a call. Empty for calls that simulated clients never make.
pub(crate) fn name_of(call: &Call) -> &str {
    match call {
        Call::Claim(call) => &call.name,
        Call::Extend(call) => &call.name,
        Call::Release(call) => &call.name,
        Call::Acquire(call) => &call.name,
        Call::Transfer(call) => &call.name,
        Call::Wait(call) => &call.name,
        Call::Get(call) => &call.name,
        _ => "",
    }
}
