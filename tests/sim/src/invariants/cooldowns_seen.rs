//! No client learns of a newer grant of a lease during the cooldown that a client's release started.
//!
//! This is judged in true time, by what clients sent and saw. The cooldown counts from the sending of
//! the release. The log only tells which grants an operator has revoked.
// promise:once-a-period

use std::collections::{BTreeMap, BTreeSet};

use api::calls::{Call, Reply};
use lease::batches::Command;
use lease::{Outcome, Ttl};

use super::exchanges::Exchange;
use super::{CheckResult, CommittedEntry};

#[derive(Default)]
pub(super) struct CooldownsSeen {
    /// When a client first saw each grant, by lease and token.
    grants: BTreeMap<(String, u64), u64>,
    /// Until when each acknowledged release blocks its lease, by lease and released token.
    blocked: BTreeMap<(String, u64), u64>,
    /// A revoke can end the cooldown of these tokens, or name a successor instead.
    revoked: BTreeSet<u64>,
    /// When a failover last lost history. The effects of earlier requests may be lost.
    lost_at: u64,
}

impl CooldownsSeen {
    pub(super) fn forget_history(&mut self, now: u64) {
        self.grants.clear();
        self.blocked.clear();
        self.lost_at = now;
    }

    pub(super) fn committed(&mut self, entry: &CommittedEntry<'_>) {
        for (request, outcome) in entry.outcomes() {
            if let Command::Revoke { token, .. } | Command::EndCooldown { token } = request.command
                && !matches!(outcome, Outcome::Refused(_))
            {
                self.revoked.insert(token.as_u64());
            }
        }
    }

    pub(super) fn answered(&mut self, exchange: &Exchange<'_>) -> CheckResult {
        if exchange.sent < self.lost_at {
            return Ok(());
        }
        for grant in exchange.grants() {
            self.grants.entry((grant.name.clone(), grant.token)).or_insert(exchange.received);
        }
        if let (Call::Release(release), Reply::Released(_)) = (exchange.call, exchange.reply)
            && let Some(millis) = release.cooldown_ms
        {
            let until = exchange.sent + lease::surely_within(Ttl::from_millis(millis)).as_nanos();
            self.blocked.insert((release.name.clone(), release.token), until);
        }
        // The responses to the release and to the next claim can arrive in either order.
        for ((name, released), until) in
            self.blocked.iter().filter(|((_, token), _)| !self.revoked.contains(token))
        {
            let next = self.grants.range((name.clone(), released + 1)..(name.clone(), u64::MAX)).next();
            if let Some(((_, token), seen)) = next.filter(|(_, seen)| *seen < until) {
                let early = Ttl::from_nanos(until - seen);
                return Err(format!(
                    "{name}: token {token} was seen {early} before the cooldown of {released} ended"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use api::wire::{Grant, Release, Released};

    use super::*;
    use crate::rng::MILLI;

    fn next_grant_seen_at(millis: u64) -> CheckResult {
        let mut check = CooldownsSeen::default();
        let name = "job".to_owned();
        let call = Call::Release(Release {
            name: name.clone(),
            token: 1,
            cooldown_ms: Some(1_000),
            ..Release::default()
        });
        let reply = Reply::Released(Released { token: 1 });
        check.answered(&Exchange { call: &call, sent: 0, reply: &reply, received: MILLI })?;
        let (call, reply) = (
            Call::Claim(api::wire::Claim::default()),
            Reply::Granted(Grant { name, token: 2, ..Grant::default() }),
        );
        check.answered(&Exchange { call: &call, sent: MILLI, reply: &reply, received: millis * MILLI })
    }

    #[test]
    fn grant_during_a_cooldown_is_a_violation() {
        assert!(next_grant_seen_at(900).is_err());
        assert_eq!(next_grant_seen_at(1_000), Ok(()));
    }
}
