//! Decides whether a runner with a schedule may start the occurrence whose leases it holds.

use std::time::Duration;

use api::calls::{Call, GetPlan, Reply, StartVerdict};
use api::wire::Occurrence;

use crate::clock::wall_ms;
use crate::mailbox::CallMode;
use crate::{Error, Session};

/// How long the session retries the read.
const ASK_WITHIN: Duration = Duration::from_secs(10);

/// Returns the verdict, unless it permits the start.
pub(super) async fn objection(
    session: &Session,
    runner: &GetPlan,
    due: &Occurrence,
) -> Result<Option<StartVerdict>, Error> {
    let mut request = Box::new(runner.clone());
    request.key = Some(due.key.clone());
    request.now_ms = wall_ms();
    match session.reply(CallMode::Waiting, Call::MayStart(request), Some(ASK_WITHIN)).await? {
        Reply::Verdict(reply) => Ok(Some(reply).filter(|it| it.verdict != "start")),
        _ => Err(crate::session::unexpected()),
    }
}

/// A verdict that the client reaches by itself.
pub(super) fn local(verdict: &str) -> StartVerdict {
    let mut reply = StartVerdict::default();
    reply.verdict = verdict.to_owned();
    reply
}
