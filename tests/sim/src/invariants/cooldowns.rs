//! A release with a cooldown keeps every client out, unless a revoke has named a successor. The
//! cooldown ends early only through an immediate revoke or `EndCooldown` of its own token.
//!
//! As a result, no run of a job starts within 0.9 periods of the start of a successful run. That is
//! checked in true time, because a holder measures its run on its own clock.
//!
//! This check follows the log. `cooldowns_seen` checks the first rule by what clients saw.
// promise:once-a-period

use std::collections::{BTreeMap, BTreeSet};

use lease::batches::Command;
use lease::{EventKind, Key, Outcome, RevokeWhen, Time, Token, Ttl};

use super::{CheckResult, CommittedEntry};
use crate::workload::PERIOD;

#[derive(Default)]
pub(crate) struct Cooldowns {
    /// The end of each key's cooldown, and the released token. Kept until the key's next grant.
    cooldowns: BTreeMap<Key, (Time, Token)>,
    /// The grants for which a revoke has named a successor.
    pub(super) with_successor: BTreeSet<Token>,
    /// When each run of the job started, in true time.
    run_starts: BTreeMap<Token, u64>,
}

impl Cooldowns {
    /// Records that a client has learned of its grant of the job.
    pub(crate) fn run_starts(&mut self, token: u64, now: u64) {
        self.run_starts.entry(Token::from_u64(token)).or_insert(now);
    }

    /// Forgets what a failover may have lost. It cannot change when a run started.
    pub(super) fn forget_history(&mut self) {
        self.cooldowns.clear();
        self.with_successor.clear();
    }

    pub(super) fn committed(&mut self, entry: &CommittedEntry<'_>) -> CheckResult {
        for (request, _) in entry.outcomes().filter(|(_, outcome)| !matches!(outcome, Outcome::Refused(_))) {
            match &request.command {
                Command::ReleaseWithCooldown { token, cooldown } => {
                    self.released(entry, *token, *cooldown)?
                }
                Command::Revoke { token, heir: Some(_), .. } => _ = self.with_successor.insert(*token),
                Command::Revoke { token, when: RevokeWhen::Now, .. } | Command::EndCooldown { token } => {
                    self.cooldowns.retain(|_, (_, released)| released != token)
                }
                Command::GrantNext(grant) => self.granted(entry, &grant.key)?,
                command => command.claims().iter().try_for_each(|claim| self.granted(entry, &claim.key))?,
            }
        }
        let table = entry.table;
        match self
            .cooldowns
            .iter()
            .find(|(key, (until, _))| table.now() <= *until && table.done(key).is_none())
        {
            Some((key, (until, _))) => {
                Err(format!("{key}: the cooldown until {until} is gone at {}", table.now()))
            }
            None => Ok(()),
        }
    }

    fn released(&mut self, entry: &CommittedEntry<'_>, token: Token, cooldown: Ttl) -> CheckResult {
        let mut events = entry.applied.events.iter().map(|event| &event.what);
        let end = events.find(|event| matches!(event, EventKind::Ended { end, .. } if end.token == token));
        let key = end.and_then(EventKind::key).ok_or("a release has no event")?;
        if !self.with_successor.remove(&token) {
            self.cooldowns.insert(key.clone(), (entry.table.now().after(cooldown), token));
        } else if !matches!(events.next(), Some(EventKind::Granted { key: next, .. }) if next == key) {
            return Err(format!("{key}: the release of token {token} did not grant it to the successor"));
        }
        Ok(())
    }

    fn granted(&mut self, entry: &CommittedEntry<'_>, key: &Key) -> CheckResult {
        let Some((until, token)) = self.cooldowns.remove(key) else { return Ok(()) };
        if entry.table.now() <= until {
            return Err(format!("{key} was granted at {}, in a cooldown until {until}", entry.table.now()));
        }
        let least = lease::surely_within(Ttl::from_millis(PERIOD.as_millis() as u64 * 9 / 10));
        match self.run_starts.remove(&token).map(|start| Ttl::from_nanos(entry.at - start)) {
            Some(gap) if gap < least => {
                Err(format!("{key} was granted only {gap} after the start of a successful run"))
            }
            _ => Ok(()),
        }
    }
}
