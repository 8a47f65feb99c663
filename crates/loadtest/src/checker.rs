//! Checks whether a correct lease service could have produced the holders' history.
//!
//! A *belief* is an interval in which a holder may act on its grant. It ends at `safe_until`, or
//! when the holder learns that the grant has ended.
//!
//! ```text
//!   a0000/0   ├───── token 7 ─────┤
//!   a0000/1                            ├──── token 12 ────▶
//!                                  gap
//! ```
//!
//! Three guarantees are checked, using only the holders' beliefs:
//! * **Mutual exclusion**: the beliefs of two holders of one lease never overlap.
//! * **Tokens increase**: a later grant of a lease has a higher token. No two grants share a token,
//!   and an extend keeps it.
//! * **Every lease is held**, without a gap from its first claim to the end of the run.
//!
//! Juju's protocol has no tokens, so the second check is skipped there, and the verdict says so. A
//! late extend that wins a free lease again then counts as a gap, not as a loss.
//!
//! The events of one holder arrive in order. Events of different holders may arrive in any order.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use input::duration::GoDuration;

use crate::history::{Event, EventKind, Nanos};
use crate::workload::Tokens;

/// Maximum examples shown for each kind of violation.
const EXAMPLES_MAX: usize = 3;

/// The interval in which a holder believed in one grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Belief {
    holder: u32,
    token: u64,
    from: Nanos,
    until: Nanos,
    /// Whether the server reported the end of the grant. The grant must not reappear after that.
    ended: bool,
}

/// Why a belief is over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EndCause {
    /// The server said that the grant has ended.
    Ended,
    /// The belief ran out, or a newer response replaced it.
    Lapsed,
}

/// Collects beliefs during a run, and checks them at its end.
pub struct Checker {
    /// For each holder, its lease.
    lease_of: Vec<u32>,
    leases: Vec<String>,
    holders: Vec<String>,
    /// For each holder, the belief that its next extend prolongs.
    open: Vec<Option<Belief>>,
    /// For each lease, beliefs that are over.
    closed: Vec<Vec<Belief>>,
    changed_tokens: Vec<String>,
    tokens: Tokens,
}

impl Checker {
    /// Creates a checker. A holder named `app/N` competes for the lease `app`.
    pub fn new(holders: &[String], tokens: Tokens) -> Checker {
        let mut numbers = BTreeMap::new();
        let mut leases = Vec::new();
        let mut lease_of = Vec::with_capacity(holders.len());
        for holder in holders {
            let lease = crate::workload::lease_of(holder);
            let number = *numbers.entry(lease).or_insert_with(|| {
                leases.push(lease.to_owned());
                leases.len() - 1
            });
            lease_of.push(u32::try_from(number).unwrap_or(u32::MAX));
        }
        Checker {
            lease_of,
            closed: vec![Vec::new(); leases.len()],
            leases,
            open: vec![None; holders.len()],
            holders: holders.to_vec(),
            changed_tokens: Vec::new(),
            tokens,
        }
    }

    /// Counts the leases that some holder believes it holds at `now`.
    pub fn held(&self, now: Nanos) -> usize {
        let mut held = vec![false; self.leases.len()];
        for belief in self.open.iter().flatten().filter(|belief| belief.until >= now) {
            held[self.lease_of[belief.holder as usize] as usize] = true;
        }
        held.into_iter().filter(|held| *held).count()
    }

    /// Records an event. Events of unknown holders are ignored.
    pub fn observe(&mut self, event: &Event) {
        if event.holder as usize >= self.open.len() {
            return;
        }
        match event.kind {
            EventKind::Claimed { token, until, .. } => {
                self.close(event.holder, event.at, EndCause::Lapsed);
                self.begin(event, token, until);
            }
            EventKind::Extended { token, until, .. } => self.prolong(event, token, until),
            EventKind::Lost { .. } => self.close(event.holder, event.at, EndCause::Ended),
            _ => {}
        }
    }

    /// Checks the history up to `end`.
    pub fn finish(mut self, end: Nanos) -> Verdict {
        for holder in 0..self.open.len() {
            self.close(u32::try_from(holder).unwrap_or(u32::MAX), Nanos(u64::MAX), EndCause::Lapsed);
        }
        let mut findings =
            Findings { tokens: std::mem::take(&mut self.changed_tokens), ..Findings::default() };
        for (lease, beliefs) in self.closed.iter_mut().enumerate() {
            beliefs.sort_by_key(|belief| (belief.from, belief.token));
            findings.check(&self.leases[lease], beliefs, &self.holders, end);
        }
        match self.tokens {
            Tokens::Reported => findings.check_reuse(&self.closed, &self.leases),
            Tokens::Absent => findings.tokens.clear(),
        }
        findings.into_verdict(self.leases.len(), self.tokens)
    }

    fn begin(&mut self, event: &Event, token: u64, until: Nanos) {
        self.open[event.holder as usize] =
            Some(Belief { holder: event.holder, token, from: event.at, until, ended: false });
    }

    fn prolong(&mut self, event: &Event, token: u64, until: Nanos) {
        match &mut self.open[event.holder as usize] {
            Some(belief) if belief.token == token && event.at <= belief.until => {
                belief.until = belief.until.max(until);
            }
            // The belief ran out before this response arrived. The time in between is a gap.
            Some(belief) if belief.token == token => {
                self.close(event.holder, event.at, EndCause::Lapsed);
                self.begin(event, token, until);
            }
            other => {
                let before = other.map_or("none".to_owned(), |belief| belief.token.to_string());
                let holder = &self.holders[event.holder as usize];
                self.changed_tokens.push(format!("{holder} extended token {token} but held {before}"));
                self.close(event.holder, event.at, EndCause::Lapsed);
                self.begin(event, token, until);
            }
        }
    }

    fn close(&mut self, holder: u32, at: Nanos, cause: EndCause) {
        if let Some(mut belief) = self.open[holder as usize].take() {
            belief.until = belief.until.min(at);
            belief.ended = cause == EndCause::Ended;
            self.closed[self.lease_of[holder as usize] as usize].push(belief);
        }
    }
}

#[derive(Default)]
struct Findings {
    overlaps: Vec<String>,
    tokens: Vec<String>,
    free: Vec<String>,
    never: Vec<String>,
    gaps: Vec<(Duration, String)>,
    held: usize,
}

impl Findings {
    /// Checks the beliefs in one lease, which must be sorted by start time.
    fn check(&mut self, lease: &str, beliefs: &[Belief], holders: &[String], end: Nanos) {
        // The holder never acted on a grant that arrived after its own deadline.
        let was_believed = |belief: &&Belief| belief.from <= end && belief.from < belief.until;
        let beliefs: Vec<Belief> = beliefs.iter().filter(was_believed).copied().collect();
        let Some(mut last) = beliefs.first().copied() else {
            return self.never.push(lease.to_owned());
        };
        for belief in &beliefs[1..] {
            self.check_pair(lease, last, *belief, holders, end);
            if belief.until >= last.until {
                last = *belief;
            }
        }
        if last.until >= end {
            self.held += 1
        } else {
            self.free.push(format!("{lease} for the last {}", rounded(end.since(last.until))))
        }
    }

    fn check_pair(&mut self, lease: &str, last: Belief, next: Belief, holders: &[String], end: Nanos) {
        let name = |belief: Belief| format!("{} (token {})", holders[belief.holder as usize], belief.token);
        let both_until = last.until.min(next.until).min(end);
        if last.holder != next.holder && next.from < both_until {
            let overlap = rounded(both_until.since(next.from));
            self.overlaps.push(format!("{} and {} for {overlap}", name(last), name(next)));
        }
        let same_grant = last.holder == next.holder && last.token == next.token && !last.ended;
        if !same_grant && next.token <= last.token {
            self.tokens.push(format!("{} came after {}", name(next), name(last)));
        }
        if next.from > last.until {
            self.gaps.push((next.from.since(last.until), lease.to_owned()));
        }
    }

    /// Checks that no two leases share a token. Tokens are unique in the whole cluster.
    fn check_reuse(&mut self, closed: &[Vec<Belief>], leases: &[String]) {
        let mut owners = BTreeMap::new();
        for (lease, beliefs) in closed.iter().enumerate() {
            for belief in beliefs {
                let other = *owners.entry(belief.token).or_insert(lease);
                if other != lease {
                    let (a, b) = (&leases[other], &leases[lease]);
                    self.tokens.push(format!("token {} was issued for both {a} and {b}", belief.token));
                }
            }
        }
    }

    fn into_verdict(self, leases: usize, tokens: Tokens) -> Verdict {
        let longest = self.gaps.iter().max().cloned();
        let gaps: Vec<String> =
            self.gaps.iter().map(|(length, lease)| format!("{lease} for {}", rounded(*length))).collect();
        let mut reasons = Vec::new();
        add_reason(&mut reasons, "two holders believed in one lease at once", &self.overlaps);
        add_reason(&mut reasons, "a token did not rise", &self.tokens);
        add_reason(&mut reasons, "a lease was never held", &self.never);
        add_reason(&mut reasons, "a lease had no holder at the end", &self.free);
        add_reason(&mut reasons, "a lease had no holder after its first claim", &gaps);
        Verdict {
            leases,
            tokens,
            held: self.held,
            gaps: self.gaps.len(),
            gap_longest: longest.map(|gap| gap.0),
            reasons,
        }
    }
}

fn rounded(length: Duration) -> GoDuration {
    let exact = GoDuration::from(length);
    if length < Duration::from_millis(1) { exact } else { exact.to_millis() }
}

fn add_reason(reasons: &mut Vec<String>, kind: &str, cases: &[String]) {
    if cases.is_empty() {
        return;
    }
    let examples = cases[..cases.len().min(EXAMPLES_MAX)].join("; ");
    let more = if cases.len() > EXAMPLES_MAX { "; …" } else { "" };
    reasons.push(format!("{kind}, {} times: {examples}{more}", cases.len()));
}

/// The result of the check.
#[derive(Clone, Debug, PartialEq)]
pub struct Verdict {
    /// How many leases were competed for.
    pub leases: usize,
    /// Whether tokens were checked.
    pub tokens: Tokens,
    /// Number of leases that some holder believed it held at the end.
    pub held: usize,
    /// How often a lease had no holder after its first claim.
    pub gaps: usize,
    /// The longest gap.
    pub gap_longest: Option<Duration>,
    /// The violations. Empty for a clean run.
    pub reasons: Vec<String>,
}

impl Verdict {
    /// Whether every guarantee held.
    pub fn is_clean(&self) -> bool {
        self.reasons.is_empty()
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_clean() {
            if self.tokens == Tokens::Absent {
                write!(
                    f,
                    "clean: one believer at a time, all {} leases held; the Juju protocol has no tokens \
                 to check",
                    self.leases
                )
            } else {
                write!(f, "clean: one believer at a time, tokens rise, all {} leases held", self.leases)
            }
        } else {
            write!(f, "not clean: {}", self.reasons.join("\n  and "))
        }
    }
}

#[cfg(test)]
mod tests;
