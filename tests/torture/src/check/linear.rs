//! H6, linearizable.
// promise:linearizability

use super::evidence::LogEntry;
use super::{Evidence, Finding};
use crate::history::{Answer, Call, Change, Nanos};

/// **H6.** A total order of all changes is consistent with the times of all calls and responses. In
/// that order, every lease is either free or held by one grant.
///
/// The log's revisions provide the order, so no search is needed. Each completed call bounds the
/// time of some change: from below by the invocation, or from above by the response. The history is
/// linearizable if and only if `lower(i) <= upper(j)` for all changes `i <= j`. Calls without a
/// response add no bounds.
///
/// Needs the log and calls. Exception: a manual recovery, which starts a new log.
pub(crate) fn linear(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    follows_the_model(evidence, &mut finding);
    if evidence.recovered.is_empty() {
        agrees_in_time(evidence, &mut finding);
    }
    finding
}

fn follows_the_model(evidence: &Evidence<'_>, finding: &mut Finding) {
    for (lease, changes) in &evidence.leases {
        let mut held: Option<(u64, usize)> = None;
        for LogEntry { event, index } in changes.iter().map(|i| evidence.log[*i]) {
            finding.count();
            let before = held.map_or(index, |(_, index)| index);
            match (&event.change, held) {
                (Change::Granted { token, .. }, None) => held = Some((*token, index)),
                (Change::Granted { token, .. }, Some((old, _))) => {
                    finding.broken(
                        before,
                        index,
                        format!("{lease} was granted as {token} while {old} held it"),
                    );
                    held = Some((*token, index));
                }
                (Change::Ended { token, .. }, Some((old, _))) if old == *token => held = None,
                (Change::Confirmed { token } | Change::Valued { token, .. }, Some((old, _)))
                    if old == *token => {}
                // Ignore grants from before the observed log.
                (
                    Change::Ended { token, .. } | Change::Confirmed { token } | Change::Valued { token, .. },
                    _,
                ) if evidence.grants.contains_key(token) => {
                    finding.broken(
                        before,
                        index,
                        format!("{lease}: token {token} changed while it did not hold it"),
                    );
                }
                _ => {}
            }
        }
    }
}

/// A time, and the index of its record.
type Moment = (Nanos, usize);

/// Bounds on the time of each change in the log.
struct Bounds {
    /// The lower bounds.
    earliest: Vec<Moment>,
    /// The upper bounds.
    latest: Vec<Moment>,
}

impl Bounds {
    fn no_earlier(&mut self, change: usize, moment: Moment) {
        self.earliest[change] = self.earliest[change].max(moment);
    }

    fn no_later(&mut self, change: usize, moment: Moment) {
        self.latest[change] = self.latest[change].min(moment);
    }
}

fn agrees_in_time(evidence: &Evidence<'_>, finding: &mut Finding) {
    let seen = evidence.log.iter().map(|logged| (evidence.at(logged.index), logged.index)).collect();
    let mut bounds = Bounds { earliest: vec![(0, 0); evidence.log.len()], latest: seen };
    winners(evidence, &mut bounds);
    for op in &evidence.ops {
        let Some((answer, index)) = op.answer else { continue };
        let (sent, received) = ((evidence.at(op.invoked), op.invoked), (evidence.at(index), index));
        match (answer, &op.invoke.call) {
            (Answer::Granted { token }, _) | (Answer::Seen { token: Some(token), .. }, _) => {
                lived(evidence, &mut bounds, *token, sent, received);
            }
            (Answer::Refused { code, token: Some(token) }, _) if code == "held" => {
                lived(evidence, &mut bounds, *token, sent, received);
            }
            (Answer::Refused { code, .. }, Call::Extend { token, .. } | Call::Release { token, .. })
                if code == "lost" || code == "stale_token" =>
            {
                if let Some((ended, _)) = evidence.grants.get(token).and_then(|grant| grant.ended) {
                    bounds.no_later(ended, received);
                }
            }
            (Answer::Done, Call::Release { token, .. } | Call::Transfer { token }) => {
                if let Some((ended, _)) = evidence.grants.get(token).and_then(|grant| grant.ended) {
                    bounds.no_later(ended, received);
                }
            }
            (Answer::Seen { token: None, revision, .. }, _) => {
                free(evidence, &mut bounds, &op.invoke.lease, *revision, sent, received, finding);
            }
            _ => continue,
        }
        finding.count();
    }
    compare(&bounds, finding);
}

/// A grant cannot start before its claim was sent. Likewise, a release or transfer cannot take
/// effect before it was sent.
fn winners(evidence: &Evidence<'_>, bounds: &mut Bounds) {
    for (token, grant) in &evidence.grants {
        if let Some((invoked, _)) = evidence.won.get(token) {
            bounds.no_earlier(grant.granted, (evidence.at(*invoked), *invoked));
        }
        let by_hand = grant.ended.filter(|(_, why)| matches!(*why, "released" | "transferred" | "revoked"));
        if let (Some((ended, _)), Some(asked)) = (by_hand, evidence.given_up.get(token)) {
            bounds.no_earlier(ended, (evidence.at(*asked), *asked));
        }
    }
}

/// Records that the grant was live at some time between `sent` and `received`.
fn lived(evidence: &Evidence<'_>, bounds: &mut Bounds, token: u64, sent: Moment, received: Moment) {
    let Some(grant) = evidence.grants.get(&token) else { return };
    bounds.no_later(grant.granted, received);
    if let Some((ended, _)) = grant.ended {
        bounds.no_earlier(ended, sent);
    }
}

/// Records that the lease was free at `revision`, at some time between `sent` and `received`.
fn free(
    evidence: &Evidence<'_>,
    bounds: &mut Bounds,
    lease: &str,
    revision: u64,
    sent: Moment,
    received: Moment,
    finding: &mut Finding,
) {
    let (before, after) = evidence.around(lease, revision);
    if let Some(before) = before {
        bounds.no_later(before, received);
        if let Some(held) = evidence.held_after(before) {
            let message =
                format!("{lease} was reported free at revision {revision}, but token {held} held it");
            finding.broken(evidence.log[before].index, received.1, message);
        }
    }
    if let Some(after) = after {
        bounds.no_earlier(after, sent);
    }
}

fn compare(bounds: &Bounds, finding: &mut Finding) {
    let mut earliest = (0, 0);
    for (from, until) in bounds.earliest.iter().zip(&bounds.latest) {
        finding.count();
        earliest = earliest.max(*from);
        if earliest.0 > until.0 {
            let gap_us = (earliest.0 - until.0) / 1_000;
            let message = format!(
                "the order of the log contradicts the real-time order of these two records, by \
                 {gap_us} us"
            );
            finding.broken(earliest.1, until.1, message);
        }
    }
}
