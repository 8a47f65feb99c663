//! One run for each occurrence.
//!
//! The check reads no table and no log. It judges the runs that clients started and the responses
//! that they saw, in true time. It does so at the end of a seed, because a runner may learn that
//! its marker expired only after the next run has started.
//!
//! | rule | exception |
//! |---|---|
//! | no run starts within `remember` of a success of its occurrence | the cooldown was not confirmed, because the runner crashed, had no response for all of `remember`, or was too late |
//! | with at-most-once, no run starts within `remember` of the release before another run | |
//! | runs do not overlap | |
//! | a caller learns that an occurrence is done only after a success, or the release of at-most-once | |
//! | every call returns once faults have ended | |
//!
//! The first three also allow for a revoke of a run's grant, and for commits that the store lost.
// promise:one-run

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use api::calls::Call;
use lease::batches::Command;
use lease::{RevokeWhen, Ttl};

use crate::clock::Seconds;
use crate::counters::{Counter, Counters};
use crate::workload::{NAMES, Schedule};

/// What a job's caller does or sees.
#[derive(Clone, Copy, Debug)]
pub(crate) enum JobEvent {
    /// A call begins for the occurrence with this marker.
    Called {
        marker: usize,
    },
    /// The marker is in the cooldown that followed `token`.
    FoundDone {
        token: u64,
    },
    /// The caller holds the marker and the job's lease, under these tokens.
    Acquired {
        marker: u64,
        lease: u64,
    },
    Started,
    Stopped {
        succeeded: bool,
    },
    CooldownRequested,
    /// The cluster has confirmed the cooldown, or reported that the marker had ended without one.
    CooldownAnswered {
        is_confirmed: bool,
    },
    Returned,
    Crashed,
}

/// The history of one call. Times are true times.
#[derive(Default)]
struct CallHistory {
    client: usize,
    marker: usize,
    called: u64,
    done_by: Option<u64>,
    /// The tokens of its grants, or 0.
    marker_token: u64,
    lease_token: u64,
    started: Option<u64>,
    stopped: Option<u64>,
    succeeded: bool,
    cooldown_requested: Option<u64>,
    /// Whether the cooldown was confirmed. `None` without an answer.
    is_confirmed: Option<bool>,
    /// The session sent a plain release of the marker before the cooldown had its answer.
    is_overtaken: bool,
    /// When it returned or crashed.
    ended: Option<u64>,
    crashed: bool,
}

#[derive(Default)]
pub(crate) struct Occurrences {
    calls: Vec<CallHistory>,
    /// The index in `calls` of each client's pending call.
    pending: BTreeMap<usize, usize>,
    /// The tokens that an operator tried to revoke at once, or with a successor.
    revoked: BTreeSet<u64>,
    /// The periods whose commits the store has lost.
    lost: Vec<Range<u64>>,
}

/// The name of the violated rule, and what happened.
type Verdict = Result<(), (&'static str, String)>;

impl Occurrences {
    pub(crate) fn record(&mut self, client: usize, at: u64, event: JobEvent) {
        let index = *self.pending.entry(client).or_insert_with(|| {
            self.calls.push(CallHistory { client, called: at, ..CallHistory::default() });
            self.calls.len() - 1
        });
        let call = &mut self.calls[index];
        match event {
            JobEvent::Called { marker } => call.marker = marker,
            JobEvent::FoundDone { token } => call.done_by = Some(token),
            JobEvent::Acquired { marker, lease } => (call.marker_token, call.lease_token) = (marker, lease),
            JobEvent::Started => call.started = Some(at),
            JobEvent::Stopped { succeeded } => (call.stopped, call.succeeded) = (Some(at), succeeded),
            JobEvent::CooldownRequested => call.cooldown_requested = Some(at),
            JobEvent::CooldownAnswered { is_confirmed } => call.is_confirmed = Some(is_confirmed),
            JobEvent::Returned | JobEvent::Crashed => {
                (call.ended, call.crashed) = (Some(at), matches!(event, JobEvent::Crashed));
                self.pending.remove(&client);
            }
        }
    }

    /// Observes a request that a client sends.
    pub(super) fn sent(&mut self, client: usize, request: &Call) {
        if let (Call::Release(release), Some(index)) = (request, self.pending.get(&client)) {
            let call = &mut self.calls[*index];
            call.is_overtaken |= release.token == call.marker_token
                && release.cooldown_ms.is_none()
                && call.is_confirmed.is_none();
        }
    }

    /// Observes a command that the operator sends.
    pub(crate) fn operator_sent(&mut self, command: &Command) {
        if let Command::Revoke { token, when: RevokeWhen::Now, .. }
        | Command::Revoke { token, heir: Some(_), .. }
        | Command::EndCooldown { token } = command
        {
            self.revoked.insert(token.as_u64());
        }
    }

    /// Records that the store has lost the commits of `period`.
    pub(crate) fn commits_lost(&mut self, period: Range<u64>) {
        self.lost.push(period);
    }

    pub(crate) fn has_pending_calls(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Checks the history of a seed, after its callers have had the time to return. `strays` says
    /// whether a member's clock drifts by more than rho.
    pub(super) fn check(&self, schedule: Schedule, strays: bool, counters: &mut Counters) -> Verdict {
        let mut runs: Vec<&CallHistory> = self.calls.iter().filter(|call| call.started.is_some()).collect();
        runs.sort_by_key(|run| run.started);
        for (at, second) in runs.iter().enumerate().filter(|_| !strays) {
            runs[..at].iter().try_for_each(|first| self.check_pair(schedule, first, second, counters))?;
        }
        self.calls.iter().try_for_each(|call| self.check_done(schedule, call))?;
        match self.calls.iter().find(|call| call.ended.is_none()) {
            Some(call) => Err(("every call of a job returns", format!("{call} is still pending"))),
            None => Ok(()),
        }
    }

    fn check_pair(
        &self,
        schedule: Schedule,
        first: &CallHistory,
        second: &CallHistory,
        counters: &mut Counters,
    ) -> Verdict {
        let (start, remember) = (second.started.unwrap_or(0), surely_remembered(schedule));
        let is_remembered = first.marker == second.marker
            && first.cooldown_requested.or(first.stopped).is_none_or(|since| start < since + remember);
        let overlaps = first.stopped.or(first.ended).is_none_or(|end| start < end);
        let rule = if overlaps {
            "runs of a job do not overlap"
        } else if is_remembered && schedule.at_most_once {
            "an occurrence starts at most once"
        } else if is_remembered && first.succeeded {
            if let Some(reason) = first.excuse(remember) {
                counters.count(reason);
                return Ok(());
            }
            "no run starts after a success"
        } else {
            return Ok(());
        };
        let is_revoked = |call: &CallHistory| {
            self.revoked.contains(if overlaps { &call.lease_token } else { &call.marker_token })
        };
        if [first, second].into_iter().any(|call| is_revoked(call) || self.lost_commits_of(call, start)) {
            counters.count(Counter::JobExcused);
            return Ok(());
        }
        Err((rule, format!("{second} started a run at {}; the earlier run is {first}", Seconds(start))))
    }

    /// Whether the store may have lost a commit that the call made before `until`.
    fn lost_commits_of(&self, call: &CallHistory, until: u64) -> bool {
        let until = until.min(call.ended.unwrap_or(u64::MAX));
        self.lost.iter().any(|lost| lost.start <= until && call.called <= lost.end)
    }

    fn check_done(&self, schedule: Schedule, call: &CallHistory) -> Verdict {
        let Some(token) = call.done_by else { return Ok(()) };
        let has_done_it = |other: &CallHistory| {
            (other.marker, other.marker_token) == (call.marker, token)
                && (other.succeeded || (schedule.at_most_once && other.cooldown_requested.is_some()))
        };
        if self.calls.iter().any(has_done_it) {
            return Ok(());
        }
        Err(("only a success completes an occurrence", format!("{call} found it done by token {token}")))
    }
}

impl CallHistory {
    /// Why the occurrence may run again although this call's run succeeded.
    fn excuse(&self, remember: u64) -> Option<Counter> {
        let tried_for = self.cooldown_requested.zip(self.ended).map(|(from, to)| to - from);
        match self.is_confirmed {
            None if self.crashed => Some(Counter::JobRepeatedAfterCrash),
            _ if self.is_overtaken => None,
            None if tried_for >= Some(remember) => Some(Counter::JobRepeatedAfterExpiry),
            Some(false) => Some(Counter::JobRepeatedAfterExpiry),
            _ => None,
        }
    }
}

impl std::fmt::Display for CallHistory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "client {}'s call of {} from {}", self.client, NAMES[self.marker], Seconds(self.called))
    }
}

/// The least true time that `remember` lasts on any clock within rho.
fn surely_remembered(schedule: Schedule) -> u64 {
    lease::surely_within(Ttl::from_millis(schedule.remember.as_millis() as u64)).as_nanos()
}

#[cfg(test)]
mod tests;
