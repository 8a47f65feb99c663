//! The rounds in which the leader gathers findings, and starts and ends [problems](crate::problems).
//!
//! A member without a leader runs them too, but starts only `no_leader`, in its own memory. A leader
//! whose disk stores nothing does the same for that problem.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use activity::{ActivityReport, Viewer};
use api::wire::{ClusterStatus, ReportCrontab};
use futures_util::future::join_all;
use lease::{ProblemChange, ProblemId, ProblemPhase, Problems};
use os::clock::wall_millis;
use replica::Unavailable;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::Monitor;
use crate::metrics::{self, Sample, SelfReport};
use crate::problems::{self, Finding, ProblemCode, Source, Tracker, members, work};
use crate::service::calendars::lock;
use crate::service::peer_query::{PeerQuery, Target};
use crate::service::problems::{Route, callers_of};

const ROUND_EVERY: Duration = Duration::from_secs(5);
const ROUND_EVERY_MIN: Duration = Duration::from_millis(250);
/// With many jobs, the rounds take at most about a tenth of a processor, but stay this frequent.
const ROUND_EVERY_MAX: Duration = Duration::from_secs(20);
/// Within this time, clients repeat their reports, and a new member or leader finds what lasts.
const SETTLE: Duration = Duration::from_secs(90);
/// A write that has waited this long shows a slow disk.
const UNSYNCED_MAX_MS: u64 = 1_000;
/// The most lines that one round logs.
const LOGGED_MAX: usize = 20;

/// What a member tells the leader besides its report. Later versions may add optional fields.
#[derive(Serialize, Deserialize)]
pub(crate) struct Observations {
    /// Codes and causes of problems that have this member as their subject.
    own: Vec<(String, String)>,
    activity: ActivityReport,
    crontabs: Vec<ReportCrontab>,
    routes: Vec<Route>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Role {
    #[default]
    Follower,
    Leaderless,
    /// It leads, but its disk is full or stalled.
    Stalled,
    /// In this term.
    Leader(u64),
}

impl Role {
    /// Whether this role keeps the problem in memory, because the table could not store it.
    fn remembers(self, id: &ProblemId, member: u64) -> bool {
        match ProblemCode::parse(&id.code) {
            Some(ProblemCode::NoLeader) => self == Role::Leaderless,
            Some(ProblemCode::DiskFull | ProblemCode::DiskStalled) => {
                self == Role::Stalled && id.name == member.to_string()
            }
            _ => false,
        }
    }
}

/// What this member has learned in its current role. Times are its uptimes.
#[derive(Default)]
pub(crate) struct Watch {
    role: Role,
    began: Duration,
    /// The last time at which a member's memory may have been lost or out of reach.
    gap: Duration,
    /// The members in the previous round.
    members: BTreeSet<u64>,
}

/// The inputs of one round.
struct Round {
    status: ClusterStatus,
    activity: ActivityReport,
    /// The members that have responded, and their URLs.
    responders: Vec<u64>,
    routes: Vec<Route>,
    findings: Vec<Finding>,
}

impl Monitor {
    pub(crate) fn observations(&self, sample: &Sample) -> Observations {
        let service = &self.service;
        let mut own = members::slow_operations(&self.local_samples());
        if sample.status.unsynced_for.as_millis() > UNSYNCED_MAX_MS {
            own.push((ProblemCode::SlowDisk, "a write has waited for over a second".to_owned()));
        }
        own.extend(metrics::expiring_certificates(sample));
        own.extend(service.call_error().map(|error| (ProblemCode::WebhookFailing, error)));
        let mut activity = service.local_activity(&Viewer::default());
        for application in &mut activity.applications {
            application.figures.hours.clear();
        }
        Observations {
            own: own.into_iter().map(|(code, cause)| (code.as_str().to_owned(), cause)).collect(),
            activity,
            crontabs: service.crontab_reports(),
            routes: service.routes(),
        }
    }

    /// Runs a round, and returns the time until the next. A follower does not call `own_report`.
    pub(crate) async fn watch_problems(
        &self,
        watch: &mut Watch,
        own_report: impl Future<Output = (Sample, SelfReport)>,
    ) -> Duration {
        let service = &self.service;
        let status = service.status();
        let is_stalled = matches!(status.trouble, Some(Unavailable::DiskFull | Unavailable::DiskStalled));
        let role = match status.leader {
            None => Role::Leaderless,
            Some(_) if status.leads && status.serving => Role::Leader(status.term),
            Some(_) if status.leads && is_stalled => Role::Stalled,
            Some(_) => Role::Follower,
        };
        if role != watch.role {
            let now = self.started.elapsed();
            *watch = Watch { role, began: now, gap: now, members: BTreeSet::new() };
            *lock(&service.problems.tracker) = Tracker::default();
        }
        self.settle_unstored(role);
        let usual = service.problems.limited(ROUND_EVERY).max(ROUND_EVERY_MIN);
        if role == Role::Follower {
            return usual;
        }
        let (sample, report) = own_report.await;
        let Some(mut round) = self.gather(sample, &report).await else { return usual };
        if !matches!(role, Role::Leader(_)) {
            self.judge_in_memory(role, round);
            return usual;
        }
        let began = Instant::now();
        let searching = Arc::clone(service);
        // If the search fails, the absence of its findings must end nothing.
        let Ok(jobs) = spawn_blocking(move || searching.job_findings(&searching.known_problems())).await
        else {
            return usual;
        };
        let rest = (began.elapsed() * 10).clamp(usual, ROUND_EVERY_MAX);
        round.findings.extend(jobs);
        round.findings.extend(service.work_findings(&round.activity).await);
        round.findings.extend(members::lost_leases(&self.local_samples()));
        let now = service.status();
        if now.leads && now.term == status.term {
            self.judge(watch, round).await;
        }
        rest
    }

    /// Ends the problems in memory that belong to an earlier role. Most are those of a leader whose table
    /// cannot store them; its successor finds them again.
    fn settle_unstored(&self, role: Role) {
        let service = &self.service;
        let me = service.welcome.member;
        let keeps_all = matches!(role, Role::Leader(_)) && service.table_problems().is_none();
        let mut unstored = lock(&service.problems.unstored);
        let mut changes = Vec::new();
        for (id, record) in unstored.records() {
            let is_outage = [Role::Leaderless, Role::Stalled].iter().any(|it| it.remembers(id, me));
            if role.remembers(id, me) || (!is_outage && keeps_all) {
                continue;
            }
            changes.push((id.clone(), ProblemChange::End));
            // Only the member that has sent the start sends the end.
            if !is_outage || record.notified.is_none() {
                changes.push((id.clone(), ProblemChange::Notified(ProblemPhase::Ended)));
            }
        }
        unstored.apply(&changes);
        if !keeps_all && role != Role::Leaderless && !unstored.records().is_empty() {
            service.request_call(Target::Webhook);
        }
    }

    /// Returns `None` if the member is too busy.
    async fn gather(&self, sample: Sample, report: &SelfReport) -> Option<Round> {
        let service = &self.service;
        let mut responses = vec![(sample.status.member, self.observations(&sample))];
        let others = service.other_members();
        let asked = join_all(others.iter().map(|it| service.peers.query(it.id, &PeerQuery::Observations)));
        let (overview, answers) = tokio::join!(self.overview(sample, report), asked);
        let overview = overview.ok()?;
        responses.extend(others.iter().zip(answers).filter_map(|(it, answer)| Some((it.id, answer.ok()?))));

        let mut findings = members::of_status(&overview.status);
        findings.extend(metrics::full_limits(&overview.limits));
        let mut activities = Vec::new();
        let mut responders = Vec::new();
        let mut routes = Vec::new();
        for (id, observations) in responses {
            let address = overview.status.members.iter().find(|it| it.id == id).map_or("", |it| &it.address);
            for (code, cause) in &observations.own {
                let code = ProblemCode::parse(code);
                findings.extend(code.map(|code| Finding::new(code, "", &id.to_string(), cause).on(address)));
            }
            findings.extend(observations.crontabs.iter().flat_map(work::of_crontab));
            activities.push(observations.activity);
            responders.push(id);
            routes.extend(observations.routes);
        }
        let activity =
            ActivityReport { now_ms: wall_millis(), ..ActivityReport::default() }.merged(activities, false);
        Some(Round { status: overview.status, activity, responders, routes, findings })
    }

    fn judge_in_memory(&self, role: Role, round: Round) {
        let service = &self.service;
        let state = &service.problems;
        let mut tracker = lock(&state.tracker);
        tracker.observe(self.started.elapsed(), round.findings);
        let mut unstored = lock(&state.unstored);
        let mut starts = tracker.starts(&unstored, state.limited(Duration::MAX), wall_millis());
        starts.retain(|(id, _)| role.remembers(id, round.status.member));
        log(&starts, &unstored);
        unstored.apply(&starts);
        if callers_of(&round.routes, Target::Webhook).contains(&round.status.member) {
            service.request_call(Target::Webhook);
        }
    }

    async fn judge(&self, watch: &mut Watch, mut round: Round) {
        let service = &self.service;
        let state = &service.problems;
        let now = self.started.elapsed();
        watch.note_members(&round, now);
        let stored = service.known_problems();
        let (mut changes, missing) = {
            let mut tracker = lock(&state.tracker);
            round.findings.retain(|finding| finding.code != ProblemCode::NoLeader);
            tracker.observe(now, std::mem::take(&mut round.findings));
            (tracker.starts(&stored, state.limited(Duration::MAX), wall_millis()), tracker.missing(&stored))
        };
        for (id, since_ms, last_seen) in missing {
            if self.has_ended(watch, &round, &id, since_ms, last_seen) {
                changes.push((id, ProblemChange::End));
            }
        }
        // Only the table is shared, so without it, only this member can send.
        if service.table_problems().is_none() {
            round.routes.retain(|route| route.member == round.status.member);
        }
        let senders = callers_of(&round.routes, Target::Webhook);
        // A silent member may have a webhook, and would send the ends later.
        if senders.is_empty() && round.is_complete() {
            let ended = stored.records().iter().filter(|(_, record)| record.phase == ProblemPhase::Ended);
            let receipts = ended.map(|(id, _)| (id.clone(), ProblemChange::Notified(ProblemPhase::Ended)));
            changes.splice(0..0, receipts);
        }
        log(&changes, &stored);
        drop(stored);
        // After a failure, the next round derives the same changes.
        drop(service.change_problems(&changes).await);

        if service.known_problems().records().values().any(|record| record.is_news()) {
            self.request_calls(senders, Target::Webhook).await;
        }
        if service.status().serving {
            self.request_calls(callers_of(&round.routes, Target::Heartbeat), Target::Heartbeat).await;
        }
    }

    async fn request_calls(&self, members: Vec<u64>, target: Target) {
        for member in members {
            if member == self.service.welcome.member {
                self.service.request_call(target);
            } else {
                drop(self.service.peers.query::<()>(member, &PeerQuery::Call(target)).await);
            }
        }
    }

    /// Whether a problem that this round has not found is over. A silent or restarted member ends none.
    fn has_ended(
        &self,
        watch: &Watch,
        round: &Round,
        id: &ProblemId,
        since_ms: u64,
        last_seen: Option<Duration>,
    ) -> bool {
        let service = &self.service;
        // A newer release has started it, and will end it.
        let Some(code) = ProblemCode::parse(&id.code) else { return false };
        let settle = service.problems.limited(SETTLE);
        match code.kind().source {
            Source::State => true,
            Source::AllMembers => round.is_complete(),
            Source::Member => {
                round.status.members.iter().filter(|it| it.id.to_string() == id.name).all(|it| {
                    let is_settled =
                        it.report.as_ref().is_some_and(|it| u128::from(it.uptime_ms) >= settle.as_millis());
                    is_settled && round.has_responded(it.id)
                })
            }
            Source::Memory if code == ProblemCode::LockHeldLong && service.is_still_held(id, since_ms) => {
                false
            }
            Source::Memory if last_seen > Some(watch.gap) => true,
            Source::Memory => {
                let settle = if code == ProblemCode::ShardsExpiring {
                    service.problems.expiries_quiet()
                } else {
                    settle
                };
                let unseen = self.started.elapsed() - last_seen.unwrap_or(watch.began);
                unseen >= settle && service.has_recovered(code, id, since_ms, &round.activity)
            }
        }
    }
}

impl Watch {
    fn note_members(&mut self, round: &Round, now: Duration) {
        let members: BTreeSet<_> = round.status.members.iter().map(|member| member.id).collect();
        if !round.is_complete() || !self.members.is_subset(&members) {
            self.gap = now;
        }
        for report in round.status.members.iter().filter_map(|member| member.report.as_ref()) {
            self.gap = self.gap.max(now.saturating_sub(Duration::from_millis(report.uptime_ms)));
        }
        self.members = members;
    }
}

impl Round {
    fn has_responded(&self, member: u64) -> bool {
        self.responders.contains(&member)
    }

    fn is_complete(&self) -> bool {
        self.status.members.iter().all(|member| member.report.is_some() && self.has_responded(member.id))
    }
}

fn log(changes: &[(ProblemId, ProblemChange)], stored: &Problems) {
    let mut events = changes.iter().filter_map(|(id, change)| match change {
        ProblemChange::Start(start) => Some((true, problems::describe(id, start))),
        ProblemChange::End => Some((false, problems::describe(id, &stored.records().get(id)?.start))),
        _ => None,
    });
    for (has_started, problem) in events.by_ref().take(LOGGED_MAX) {
        // The log quotes a `str`, so a user's text cannot pass for another field.
        let (code, subject) = (problem.code.as_str(), problem.subject_label());
        if has_started {
            let (machine, cause) = (problem.machine.as_deref(), problem.cause.as_str());
            tracing::warn!(code, subject, machine, cause, "problem started");
        } else {
            tracing::info!(code, subject, "problem ended");
        }
    }
    let omitted = events.count();
    if omitted > 0 {
        tracing::warn!(omitted, "more problems started or ended; `tenure problems` lists the open ones");
    }
}
