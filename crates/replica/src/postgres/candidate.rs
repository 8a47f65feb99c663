//! Appends a term's first entry, and waits for its commit.
//!
//! The timeout grows with the write time, up to half a minute. Two rules keep a candidate from
//! waiting that long without need. Like a leader, it counts only the time in which it runs, and it
//! ends a session whose connection hangs.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use openraft_rt::AsyncRuntime;

use super::context::{Context, timed_out, within};
use super::database::{Append, AppendOutcome, DatabaseError, DatabaseErrorKind};
use super::election::ELECTION_TIMEOUT;
use crate::clock::duration;
use crate::timing::Stopwatch;

/// Runs `append`, and records its write time. After an error, the entry may still be committed.
pub(super) async fn append_first_entry<R: AsyncRuntime>(
    context: &Context,
    append: Append,
) -> Result<AppendOutcome, DatabaseError> {
    let timing = &context.shared.timing;
    let timeout = timing.write_timeout(context.statement_timeout());
    let now = || Duration::from_nanos(context.now().0);
    let (mut stopwatch, mut waited) = (Stopwatch::new(now()), Duration::ZERO);
    let unblocked = pin!(end_hung_session::<R>(context));
    let mut attempt = select(context.database.append(append), unblocked);
    while waited < timeout {
        let result = R::timeout(Stopwatch::INTERVAL, &mut attempt).await;
        waited += stopwatch.lap(now());
        match result {
            Ok(Either::Left((outcome, _))) => {
                if outcome == Ok(AppendOutcome::Committed) {
                    timing.record_write(waited);
                }
                return outcome;
            }
            Ok(Either::Right((error, _))) => return Err(error),
            Err(_) => {}
        }
    }
    // This gives the next attempt more time.
    timing.record_write(waited);
    Err(timed_out(timeout))
}

/// Returns once it has ended a session that blocked the log. Another candidate would end that
/// session after its lock timeout, but this server may be the only one.
async fn end_hung_session<R: AsyncRuntime>(context: &Context) -> DatabaseError {
    loop {
        R::sleep(context.shared.timing.slowdown().stretch(duration(ELECTION_TIMEOUT))).await;
        lease::planted!(WriterNotUnblocked => continue);
        match within::<R, _>(context.statement_timeout(), context.database.unblock()).await {
            Ok(0) => {}
            Ok(sessions) => {
                tracing::warn!(sessions, "ended database sessions that blocked the log");
                let message = "a connection hung during a commit: check the network".to_owned();
                return DatabaseError { kind: DatabaseErrorKind::Connection, message };
            }
            Err(error) => context.report(&error.into()),
        }
    }
}
