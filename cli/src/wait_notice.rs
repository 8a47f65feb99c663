//! Prints a notice on stderr when a command has to wait for a lease. A command that gets the lease
//! at once prints none.

use std::time::Duration;

use api::Lease;
use input::duration::GoDuration;
use tenure_client::Session;
use tokio::time::sleep;

use crate::exit::quoted;
use crate::output::say;

/// The delay before the lease is first read, and between reads.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// After this many reads, a grant under our holder name is attributed to another process with that
/// name. Before that, it is probably our own grant with the response still in flight.
const OWN_READS: u32 = 5;

/// Whether the notice was printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    Printed,
    Omitted,
}

/// Awaits `wait`, and prints `text` once a read shows that another holder has the lease. Delay
/// alone is not enough, because a slow disk causes delay too.
pub(crate) async fn with_notice<T>(
    wait: impl Future<Output = T>,
    (session, namespace, name): (&Session, &str, &str),
    own: Option<&str>,
    text: impl FnOnce(&Lease) -> String,
) -> (T, Notice) {
    tokio::pin!(wait);
    let mut own_reads = 0;
    loop {
        let read = async {
            sleep(POLL_INTERVAL).await;
            session.get(namespace, name).await
        };
        let lease = tokio::select! {
            biased;
            done = &mut wait => return (done, Notice::Omitted),
            lease = read => lease,
        };
        let Ok(lease) = lease else { continue };
        let is_own = own.is_some() && own == lease.held.as_ref().map(|held| held.holder.as_str());
        own_reads += u32::from(is_own);
        let is_taken = lease.held.is_some() || lease.cooldown.is_some();
        if is_taken && (!is_own || own_reads >= OWN_READS) {
            say(text(&lease));
            return (wait.await, Notice::Printed);
        }
    }
}

/// Describes the current holder of a lease, the grant's age and its remaining time.
pub(crate) fn describe_holder(lease: &Lease) -> String {
    match (&lease.held, &lease.cooldown) {
        (Some(held), _) => {
            // The cluster does not record when a grant began. The end of the previous grant is the
            // earliest possible start.
            let since =
                lease.last_end.as_ref().map(|end| format!(" for at most {} so far", seconds(end.ago_ms)));
            let unless =
                if held.ending.is_some() { ", because it was revoked" } else { " unless it is extended" };
            format!(
                "held by {} under token {}{}; ends in {}{unless}",
                quoted(&held.holder),
                held.token,
                since.unwrap_or_default(),
                seconds(held.remaining_ms),
            )
        }
        (None, Some(cooldown)) => {
            let admitted = match &cooldown.admitted {
                Some(holder) => format!("only {}", quoted(holder)),
                None => "no holder".to_owned(),
            };
            format!("in cooldown: {admitted} may claim it for {}", seconds(cooldown.remaining_ms))
        }
        (None, None) => "free".to_owned(),
    }
}

/// Rounds up to whole seconds.
fn seconds(millis: u64) -> GoDuration {
    GoDuration::from(Duration::from_secs(millis.div_ceil(1_000)))
}
