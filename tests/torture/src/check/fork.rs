//! Splits a history at a database failover that lost commits.
//!
//! ```text
//!                    since                 failover
//!   ── common log ─────┬── lost commits ──────╳                  the lost branch
//!                      └──────────────────────── new commits ──▶ the surviving branch
//! ```
//!
//! Each branch must satisfy the rules. The surviving branch omits only the events of the lost
//! commits, and the responses and beliefs that rest on them. The checker thus excuses only the
//! anomalies that the contract allows:
//!
//! | excused | still required |
//! |---|---|
//! | a grant in the lost commits is forgotten | every earlier grant stays, and tokens rise |
//! | its holder believes while a new holder does | that belief is not renewed after the failover |
//! | an end or a longer ttl is undone | no grant ends early, even if its last extend was lost |
//! | a read showed state that is undone | no later call sees that state |
//! | a watch delivered events that are undone | that watch ends, and their revisions are not reused |

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::evidence::{LogEntry, Op};
use super::{Evidence, Finding, MS, Violation};
use crate::history::{Answer, Call, Change, Fact, Failover, LostCommits, Record};

/// A failover that lost commits.
pub(super) struct Fork<'a> {
    evidence: &'a Evidence<'a>,
    /// The index of the failover's record.
    failover: usize,
    commits: LostCommits,
    /// The last revision of the lost branch that a watch delivered.
    observed: u64,
    /// The revisions that only the lost branch can have.
    revisions: Range<u64>,
    /// The tokens that only the lost branch can have.
    tokens: Range<u64>,
}

/// A part of a history.
pub(super) struct Branch {
    pub(super) records: Vec<Record>,
    /// The index of each record in the whole history.
    origins: Vec<usize>,
}

impl<'a> Fork<'a> {
    /// Finds the first failover that lost commits.
    pub(super) fn first(evidence: &'a Evidence<'a>) -> Option<Fork<'a>> {
        let (failover, commits) =
            evidence.records.iter().enumerate().find_map(|(index, record)| match record.what {
                Fact::Failover(Failover { lost }) => Some((index, lost?)),
                _ => None,
            })?;
        let log = &evidence.log;
        let (common, rest) = log.split_at(log.partition_point(|entry| entry.event.revision <= commits.after));
        // Revisions are consecutive within a branch. Time cannot separate the branches, because a
        // watch may deliver a lost event after the failover.
        let consecutive = rest.iter().zip(commits.after + 1..);
        let lost = consecutive.take_while(|(entry, revision)| entry.event.revision == *revision).count();
        let new = &rest[lost..];
        Some(Fork {
            evidence,
            failover,
            commits,
            observed: commits.after + lost as u64,
            revisions: commits.after + 1..new.first().map_or(u64::MAX, |entry| entry.event.revision - 1),
            tokens: tokens(common).max().map_or(0, |token| token + 1)..tokens(new).next().unwrap_or(u64::MAX),
        })
    }

    /// The history up to the failover, with all events of the lost commits.
    pub(super) fn lost_branch(&self) -> Branch {
        self.branch(
            |index, fact| match fact {
                Fact::Event(event) => event.revision <= self.observed,
                _ => index < self.failover,
            },
            // No watch delivered the events that could explain this response.
            |_, answer, _| revision(answer).is_some_and(|revision| revision > self.observed),
        )
    }

    /// The whole history without the effects of the lost commits.
    pub(super) fn surviving_branch(&self) -> Branch {
        let lengthened = self.lengthened();
        let is_void = |token: &u64| self.tokens.contains(token) || lengthened.contains(token);
        let at = self.evidence.at(self.failover);
        self.branch(
            |index, fact| match fact {
                Fact::Event(event) => !self.revisions.contains(&event.revision),
                Fact::Believe(belief) => {
                    let is_in_doubt = self.evidence.at(index) >= self.commits.since && is_void(&belief.token);
                    !is_in_doubt || belief.until > at + belief.ttl_ms * MS
                }
                _ => index != self.failover,
            },
            |op, answer, returned| match (answer, &op.invoke.call) {
                (Answer::Free { revision } | Answer::Seen { revision, .. }, _) => {
                    self.revisions.contains(revision)
                }
                _ if !self.overlaps(op, returned) => false,
                (Answer::Granted { token }, _) => is_void(token),
                // The response may report an end that was lost.
                (
                    Answer::Done | Answer::Refused { .. },
                    Call::Extend { token, .. } | Call::Release { token, .. } | Call::Transfer { token },
                ) => !self.ended_before(*token),
                _ => false,
            },
        )
    }

    /// Checks that nothing of the lost branch continues after the failover. Counts the acknowledged
    /// grants that were forgotten as excused.
    pub(super) fn separation(&self) -> Finding {
        let excused = self.evidence.won.keys().filter(|token| self.tokens.contains(token)).count();
        let mut finding = Finding { excused, ..Finding::default() };
        for op in self.evidence.ops.iter().filter(|op| op.invoked > self.failover) {
            let Some((answer, returned)) = op.answer else { continue };
            let is_lost = match answer {
                Answer::Granted { token } | Answer::Refused { token: Some(token), .. } => {
                    self.tokens.contains(token)
                }
                // A wait that names a revision may be answered from old state.
                _ if matches!(op.invoke.call, Call::Wait { after: Some(_), .. }) => false,
                _ => revision(answer).is_some_and(|revision| self.revisions.contains(&revision)),
            };
            if is_lost {
                let message = "a call after the failover was answered from the lost commits".to_owned();
                finding.broken(self.failover, returned, message);
            }
        }
        let mut misled = BTreeMap::new();
        for (index, record) in self.evidence.records.iter().enumerate() {
            let Fact::Event(event) = &record.what else { continue };
            if self.revisions.contains(&event.revision) {
                misled.insert((event.member, event.watch), index);
            } else if let Some(lost) = misled.get(&(event.member, event.watch)) {
                let message =
                    format!("a watch of member {} continued after its events were undone", event.member);
                finding.broken(*lost, index, message);
            }
        }
        finding
    }

    /// Whether a lost commit can have answered the call.
    fn overlaps(&self, op: &Op<'_>, returned: usize) -> bool {
        op.invoked < self.failover && self.evidence.at(returned) >= self.commits.since
    }

    /// Whether the grant ended in the common log.
    fn ended_before(&self, token: u64) -> bool {
        let end = self.evidence.grants.get(&token).and_then(|grant| grant.ended);
        end.is_some_and(|(entry, _)| self.evidence.log[entry].event.revision <= self.commits.after)
    }

    /// The grants that got a longer ttl in a lost commit. The database knows only the shorter ttl.
    fn lengthened(&self) -> BTreeSet<u64> {
        let (mut ttls, mut lengthened) = (BTreeMap::new(), BTreeSet::new());
        for op in &self.evidence.ops {
            let (Some(token), Some(returned)) = (op.granted(), op.returned()) else { continue };
            let earlier = ttls.insert(token, op.ttl_ms());
            if self.overlaps(op, returned) && earlier.is_some_and(|earlier| earlier < op.ttl_ms()) {
                lengthened.insert(token);
            }
        }
        lengthened
    }

    /// Copies the records that match `keeps`. If a response matches `hides`, its outcome becomes
    /// unknown.
    fn branch(
        &self,
        keeps: impl Fn(usize, &Fact) -> bool,
        hides: impl Fn(&Op<'_>, &Answer, usize) -> bool,
    ) -> Branch {
        let mut records = self.evidence.records.to_vec();
        for op in &self.evidence.ops {
            if let Some((answer, returned)) = op.answer
                && hides(op, answer, returned)
                && let Fact::Return(response) = &mut records[returned].what
            {
                response.answer = Answer::Unknown;
            }
        }
        let kept = records.into_iter().enumerate().filter(|(index, record)| keeps(*index, &record.what));
        let (origins, records) = kept.unzip();
        Branch { records, origins }
    }
}

impl Branch {
    /// Converts the indexes of a finding in this branch into those of the whole history.
    pub(super) fn locate(&self, mut finding: Finding) -> Finding {
        if let Some(Violation { first, second, .. }) = &mut finding.broken {
            (*first, *second) = (self.origins[*first], self.origins[*second]);
        }
        finding
    }
}

/// The tokens that a part of the log grants.
fn tokens(log: &[LogEntry<'_>]) -> impl Iterator<Item = u64> {
    log.iter().filter_map(|entry| match entry.event.change {
        Change::Granted { token, .. } => Some(token),
        _ => None,
    })
}

/// The revision that a read or a wait reports.
fn revision(answer: &Answer) -> Option<u64> {
    match answer {
        Answer::Free { revision } | Answer::Seen { revision, .. } => Some(*revision),
        _ => None,
    }
}
