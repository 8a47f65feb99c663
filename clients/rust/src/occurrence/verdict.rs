//! Decides whether a runner with a schedule may start the occurrence whose leases it holds.

use std::time::Duration;

use api::calls::{Call, GetPlan, Reply, StartVerdict};
use api::wire::{Occurrence, Span};

use crate::clock::wall_ms;
use crate::mailbox::CallMode;
use crate::{Error, Session};

/// How long the session retries the read.
const ASK_WITHIN: Duration = Duration::from_secs(10);
/// Every timer fires a little late, so a shorter limit for catching up counts as this one.
const CATCH_UP_MIN_MS: u64 = 60_000;

/// Returns the verdict, unless it permits the start.
pub(super) async fn objection(
    session: &Session,
    runner: &GetPlan,
    due: &Occurrence,
) -> Result<Option<StartVerdict>, Error> {
    if !session.has_job_records() {
        return Ok(too_late(runner, due));
    }
    let mut request = Box::new(runner.clone());
    request.key = Some(due.key.clone());
    request.now_ms = wall_ms();
    match session.reply(CallMode::Waiting, Call::MayStart(request), Some(ASK_WITHIN)).await? {
        Reply::Verdict(reply) => Ok(Some(reply).filter(|it| it.verdict != "start")),
        _ => Err(crate::session::unexpected()),
    }
}

/// An old cluster applies the limit for catching up only to a runner that repeats.
fn too_late(runner: &GetPlan, due: &Occurrence) -> Option<StartVerdict> {
    let late = runner.started_ms.saturating_sub(due.scheduled_at_ms);
    let limit = runner.catch_up_ms.filter(|limit| !runner.repeat && late > CATCH_UP_MIN_MS.max(*limit))?;
    let mut reply = local("too_late");
    reply.message = format!(
        "job {:?} does not start {:?}: that was {} ago, and the limit for catching up is {}",
        runner.name,
        due.key,
        Span(late - late % 1_000),
        Span(limit)
    );
    Some(reply)
}

/// A verdict that the client reaches by itself.
pub(super) fn local(verdict: &str) -> StartVerdict {
    let mut reply = StartVerdict::default();
    reply.verdict = verdict.to_owned();
    reply
}
