//! That a command waits for a lease, said once it is so: a command that gets the lease at once says
//! nothing.

use std::time::Duration;

use api::Lease;
use client::Session;
use input::duration::GoDuration;
use tokio::time::sleep;

use crate::exit::quoted;
use crate::output::say;

/// How long to wait in silence, and between two looks whether another has the lease.
const SILENT: Duration = Duration::from_millis(200);

/// After how many looks a lease that the waiting holder itself has is another's of the same name.
/// Before that, it is more likely a grant whose answer is still on its way.
const OWN_LOOKS: u32 = 5;

/// Whether a wait was announced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Told {
    Yes,
    No,
}

/// Waits, and says `text` once it has waited for a while and the lease is another's: a slow disk is
/// no wait in line.
pub(crate) async fn waiting<T>(
    waits: impl Future<Output = T>,
    (session, namespace, name): (&Session, &str, &str),
    own: Option<&str>,
    text: impl FnOnce(&Lease) -> String,
) -> (T, Told) {
    tokio::pin!(waits);
    let mut own_looks = 0;
    loop {
        let look = async {
            sleep(SILENT).await;
            session.get(namespace, name).await.into_result()
        };
        let lease = tokio::select! {
            biased;
            done = &mut waits => return (done, Told::No),
            lease = look => lease,
        };
        let Ok(lease) = lease else { continue };
        let is_own = own.is_some() && own == lease.held.as_ref().map(|held| held.holder.as_str());
        own_looks += u32::from(is_own);
        let is_taken = lease.held.is_some() || lease.cooldown.is_some();
        if is_taken && (!is_own || own_looks >= OWN_LOOKS) {
            say(text(&lease));
            return (waits.await, Told::Yes);
        }
    }
}

/// Who has a lease that another waits for, for how long already, and for how long still.
pub(crate) fn present_holder(lease: &Lease) -> String {
    match (&lease.held, &lease.cooldown) {
        (Some(held), _) => {
            // The cluster does not keep when a grant began; but it was not before the last one
            // ended.
            let since =
                lease.last_end.as_ref().map(|end| format!(" for at most {} so far", seconds(end.ago_ms)));
            let unless = if held.ending.is_some() { ", as it is revoked" } else { " unless it is extended" };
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
                None => "nobody".to_owned(),
            };
            format!("expired; {admitted} may claim it for {}", seconds(cooldown.remaining_ms))
        }
        (None, None) => "free".to_owned(),
    }
}

/// A time in whole seconds, rounded up.
fn seconds(millis: u64) -> GoDuration {
    GoDuration::from(Duration::from_secs(millis.div_ceil(1_000)))
}
