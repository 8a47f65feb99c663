//! The commands on the grant behind a lease id.

use lease::batches::Command;
use lease::keys::{lease_name, marked_instance};
use lease::{Claim, GrantOptions, GrantView, Key, Outcome, Refusal, Seq, Token, Ttl};
use replica::{GrantIdentity, Patience, Receipt};
use tokio::time::Instant;

use super::ttl;
use crate::call::{Call, Decision};
use crate::error::Error;
use crate::service::{Caller, Right, Service};

/// A claim or an extend that succeeded: the grant lasts for at least `ttl` from `sent`.
pub(crate) struct Renewal {
    ttl: Ttl,
    sent: Instant,
}

/// A lease that a call has been granted.
pub(crate) struct NewLease {
    pub(crate) id: i64,
    pub(super) renewal: Renewal,
    pub(super) receipt: Option<Receipt>,
}

/// Grants the lease `id`, or a random one if `id` is 0.
pub(crate) async fn claim<S: Service>(call: &Call<S>, id: i64, seconds: i64) -> Result<NewLease, Error> {
    call.authorize(Right::WriteKeys)?;
    let ttl =
        ttl::for_request(seconds, &call.handle().peek(|table, _| table.settings().of(call.namespace())))?;
    let id = if id == 0 { rand::random_range(1..=i64::MAX) } else { id };
    let (holder, instance) = (call.caller.holder().clone(), marked_instance(rand::random()));
    let claim = Command::Claim(Claim {
        key: key(call, id),
        holder,
        instance,
        seq: Seq(1),
        ttl,
        value: None,
        options: GrantOptions::OF_PROGRAM,
    });
    let receipt = call.handle().receipt(call.namespace(), &claim);
    let Decision { outcome, sent } = call.propose(claim, None, None).await?;
    match outcome {
        Outcome::Granted(grant) => Ok(NewLease { id, renewal: Renewal { ttl: grant.ttl, sent }, receipt }),
        Outcome::Refused(Refusal::Ttl { .. }) => Err(Error::TtlTooLarge),
        Outcome::Refused(Refusal::Full { .. }) => Err(Error::NoSpace),
        Outcome::Refused(_) => Err(Error::LeaseExists),
        _ => Err(Error::Timeout),
    }
}

/// Extends the lease `id`. Returns `None` if it is gone or ending.
pub(super) async fn extend<S: Service>(
    call: &Call<S>,
    id: i64,
    may_wait: bool,
) -> Result<Option<Renewal>, Error> {
    let decision = command(call, id, |token| Command::Extend { token, ttl: Ttl::ZERO }, may_wait).await?;
    let Some((Decision { outcome, sent }, _)) = decision else { return Ok(None) };
    match outcome {
        Outcome::Extended(grant) => Ok(Some(Renewal { ttl: grant.ttl, sent })),
        Outcome::Refused(Refusal::Ending { .. }) => Ok(None),
        _ => Err(Error::Timeout),
    }
}

/// Releases the lease `id`, which deletes its keys. Returns the keyspace's revision right after that.
pub(super) async fn release<S: Service>(call: &Call<S>, id: i64) -> Result<i64, Error> {
    match command(call, id, |token| Command::Release { token }, false).await? {
        Some((Decision { outcome: Outcome::Released { .. }, .. }, receipt)) => {
            call.revision_of(receipt).await
        }
        _ => Err(Error::LeaseNotFound),
    }
}

/// The TTL for a response that is sent now: 0 if the lease is gone. If a delay has used up the whole
/// renewal, the lease may still be live, and is extended again.
pub(super) async fn seconds_left<S: Service>(
    call: &Call<S>,
    id: i64,
    mut renewal: Option<Renewal>,
) -> Result<i64, Error> {
    while let Some(Renewal { ttl, sent }) = renewal {
        let seconds = ttl::seconds_after(ttl, sent.elapsed());
        if seconds > 0 || ttl::seconds(ttl) == 0 {
            return Ok(seconds);
        }
        if Instant::now() >= call.deadline {
            return Err(Error::Timeout);
        }
        renewal = extend(call, id, false).await?;
    }
    Ok(0)
}

/// Proposes a command on the grant of the lease `id`. Returns `None` if the lease is certainly gone.
///
/// The local table may still have an earlier grant of the id. If that one is lost, the command is
/// proposed again for the current one.
async fn command<S: Service>(
    call: &Call<S>,
    id: i64,
    command: impl Fn(Token) -> Command,
    may_wait: bool,
) -> Result<Option<(Decision, Option<Receipt>)>, Error> {
    call.authorize(Right::WriteKeys)?;
    let mut lost = None;
    loop {
        let found =
            call.read(|remaining| call.handle().find_etcd_lease(call.namespace(), id, lost, remaining));
        let Some(grant) = found.await?.filter(|grant| Some(grant.token) != lost) else { return Ok(None) };
        let delay = if may_wait && lost.is_none() { keep_alive_delay(call, &grant) } else { None };
        let identity = GrantIdentity { key: key(call, id), instance: Some(grant.instance), holder: None };
        let command = command(grant.token);
        let receipt = call.handle().receipt(call.namespace(), &command);
        let decision = call.propose(command, Some(identity), delay).await?;
        match decision.outcome {
            Outcome::Refused(
                Refusal::Lost { .. } | Refusal::StaleToken { .. } | Refusal::NeverGiven { .. },
            ) => {
                lost = Some(grant.token);
            }
            _ => return Ok(Some((decision, receipt))),
        }
    }
}

/// A keep-alive waits for others only while at least half of the ttl is left.
fn keep_alive_delay<S: Service>(call: &Call<S>, grant: &GrantView) -> Option<Patience> {
    let left = call.handle().peek(|_, at| at.now.until(grant.deadline));
    (left.as_nanos() >= grant.ttl.as_nanos() / 2).then(|| Patience::new(lease::patience_for(grant.ttl)))
}

fn key<S: Service>(call: &Call<S>, id: i64) -> Key {
    Key { namespace: call.namespace().clone(), name: lease_name(id) }
}
