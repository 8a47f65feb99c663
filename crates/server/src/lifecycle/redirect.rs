//! Sends sessions to other members while this one cannot serve them well.

use std::time::{Duration, Instant};

use replica::Handle;

use crate::protocols::{self, GoAway, RouterState};

/// The go-away reason of a partitioned member.
const BEHIND: &str = "this member has no contact with the store (Raft quorum or database)";
/// The go-away reason of a member that cannot reach its leader.
const UNANSWERED: &str = "this member receives the leader's heartbeats, but its own requests get no response";
/// How often the go-away notice is repeated.
const NOTICE_EVERY: Duration = Duration::from_secs(5);

/// Asks all sessions to move to another member while this one is partitioned or draining.
pub(crate) async fn redirect_while_unhealthy(protocols: RouterState, replica: Handle) {
    let (mut announced, mut announced_at): (Option<GoAway>, _) = (None, Instant::now());
    loop {
        tokio::select! {
            () = replica.health_changed() => {}
            () = os::upkeep::due() => {}
        }
        if protocols.service.is_stopping() {
            return;
        }
        let status = protocols.service.status();
        protocols.service.run_upkeep(&status);
        protocols.monitor.run_upkeep(&status);
        if let Some(juju) = &protocols.juju {
            juju.run_upkeep(&status, &protocols.sessions);
        }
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
        let is_new = announced.as_ref() != going.as_ref().map(|(_, newcomers)| newcomers);
        // Repeat the notice: a client that found no other member earlier may find one now.
        if !is_new && announced_at.elapsed() < NOTICE_EVERY {
            continue;
        }
        announced_at = Instant::now();
        if let Some(announced) = &announced {
            protocols.sessions.stay(announced);
        }
        announced = going.map(|(going, newcomers)| {
            protocols.sessions.drain(if is_new { &going } else { &newcomers }, newcomers.clone());
            newcomers
        });
    }
}
