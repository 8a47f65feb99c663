//! Sends sessions to other members while this one cannot serve them well.

use std::time::Duration;

use crate::protocols::{self, GoAway, RouterState};

/// The go-away reason of a partitioned member.
const BEHIND: &str = "this member has no contact with the store (Raft quorum or database)";
/// The go-away reason of a member that cannot reach its leader.
const UNANSWERED: &str = "this member receives the leader's heartbeats, but its own requests get no response";
/// How often a member checks whether it should ask its sessions to move to another member.
const HEALTH_CHECK_EVERY: Duration = Duration::from_millis(50);
/// The go-away notice is repeated after this many checks.
const CHECKS_PER_NOTICE: u32 = 100;

/// Asks all sessions to move to another member while this one is partitioned or draining.
pub(crate) async fn redirect_while_unhealthy(protocols: RouterState) {
    let (mut announced, mut checks): (Option<GoAway>, u32) = (None, 0);
    loop {
        tokio::time::sleep(HEALTH_CHECK_EVERY).await;
        if protocols.service.is_stopping() {
            return;
        }
        let status = protocols.service.status();
        protocols.service.run_upkeep(&status);
        let going = match status.trouble {
            // New sessions may stay, because the member still serves stale reads.
            Some(replica::Unavailable::Behind) => {
                Some((GoAway::Now(BEHIND.into()), GoAway::Advisory(BEHIND.into())))
            }
            Some(replica::Unavailable::Unanswered) => {
                Some((GoAway::Now(UNANSWERED.into()), GoAway::Advisory(UNANSWERED.into())))
            }
            _ => status.drains.then(|| {
                let going = GoAway::Advisory(protocols::http::health::drains(status.member).into());
                (going.clone(), going)
            }),
        };
        checks += 1;
        let is_new = announced.as_ref() != going.as_ref().map(|(_, newcomers)| newcomers);
        // Repeat the notice: a client that found no other member earlier may find one now.
        if !is_new && !checks.is_multiple_of(CHECKS_PER_NOTICE) {
            continue;
        }
        if let Some(announced) = &announced {
            protocols.sessions.stay(announced);
        }
        announced = going.map(|(going, newcomers)| {
            protocols.sessions.drain(if is_new { &going } else { &newcomers }, newcomers.clone());
            newcomers
        });
    }
}
