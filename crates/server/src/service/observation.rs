//! Tells the crate [`activity`] about waits and grants, keeps it in step with the table, and reads
//! it at all members.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use activity::{
    Activity, ActivityReport, Application, Episode, Purpose, RefusedSchedule, SLOW_WAIT_MS, Viewer,
};
use api::calls::ReportStuck;
use api::wire::Problem;
use auth::identity::{Caller, Operation};
use futures_util::future::join_all;
use input::spelling::composed;
use lease::{Claim, GrantInfo, Holder, Key, MARKER_INFIX, Namespace, Outcome, Role, Table, Time, Token, Ttl};
use os::clock::wall_millis;
use replica::Answer;

use super::peer_query::{PeerQuery, admit};
use super::{CallResult, LeaseAction, LeaseRequest, Service, parse, rights};

/// The most ended grants among which the cause of a slow wait is sought.
const HOLDERS_COMPARED: usize = 100;

/// An acquire whose wait and grant belong to an application's figures.
pub(super) struct ObservedAcquire {
    application: Arc<Application>,
    holder: Holder,
    began: Instant,
    purpose: Purpose,
    has_finished: AtomicBool,
}

/// A claim whose grants belong to an application's figures.
pub(super) struct ObservedClaim {
    activity: Arc<Activity>,
    application: Arc<Application>,
}

impl ObservedAcquire {
    /// Returns `None` for a marker, and for a standby of a pool. Their long waits are normal.
    pub(super) fn new(
        service: &Service,
        caller: &Caller,
        claim: &Claim,
        is_standby: bool,
        is_pool: bool,
    ) -> Option<Self> {
        let Key { namespace, name } = &claim.key;
        if (is_standby && is_pool) || service.is_marker(namespace.as_str(), name.as_str()) {
            return None;
        }
        Some(ObservedAcquire {
            application: caller.application.clone()?,
            holder: claim.holder.clone(),
            began: Instant::now(),
            has_finished: AtomicBool::new(false),
            purpose: if is_standby { Purpose::Standby { arrived_ms: wall_millis() } } else { Purpose::Lock },
        })
    }

    /// Records the answer, or `None` if the client has left. Only the first call counts. Call it before
    /// the client gets the answer, so that the note precedes the release, and without the table's lock.
    pub(super) fn finish(&self, service: &Service, key: &Key, answer: Option<&Answer>) {
        if self.has_finished.swap(true, Ordering::Relaxed) {
            return;
        }
        let (grant, outcome) = match answer {
            Some(
                Answer::Decided { outcome: Outcome::Granted(grant) | Outcome::Extended(grant), at }
                | Answer::Slot { grant, at, .. },
            ) => (Some((grant.token, at.now)), "granted"),
            Some(Answer::NotGranted { .. }) => (None, "gave_up"),
            Some(Answer::Replaced { .. }) => (None, "repeated"),
            None => (None, "disconnected"),
            _ => (None, "failed"),
        };
        if self.purpose == Purpose::Lock {
            let slot = if let Some(Answer::Slot { slot, .. }) = answer { Some(*slot) } else { None };
            self.record_wait(service, key, slot, grant.map(|(token, _)| token), outcome);
        }
        if let Some((token, since)) = grant {
            service.access_control.activity.grants.note(
                token,
                Arc::clone(&self.application),
                since,
                self.purpose,
            );
        }
    }

    fn record_wait(
        &self,
        service: &Service,
        key: &Key,
        slot: Option<u32>,
        own: Option<Token>,
        outcome: &str,
    ) {
        let waited = Ttl::from_nanos(self.began.elapsed().as_nanos() as u64);
        let now_ms = wall_millis();
        self.application.record_wait(waited.as_nanos(), now_ms, || {
            let lease = slot.and_then(|slot| key.pool_slot(slot));
            let mut previous = None;
            service.backend.peek(&mut |table, at| {
                let key = lease.as_ref().unwrap_or(key);
                let Some(view) = table.get(key) else { return };
                let current = view.grant.filter(|grant| Some(grant.token) != own).map(|grant| grant.holder);
                // Only a slow wait is worth a search of the history.
                let ends = if waited.as_millis() >= SLOW_WAIT_MS {
                    let ends = table.history(&key.namespace, Some(&key.name), HOLDERS_COMPARED);
                    ends.into_iter().map(|(_, end)| end).collect()
                } else {
                    Vec::from_iter(view.last_end)
                };
                let ends = ends.into_iter().map(|end| (end.holder, end.at.until(at.now)));
                previous = longest_holder(current, ends, waited);
            });
            Episode {
                at_ms: now_ms,
                took_ms: waited.as_millis(),
                namespace: key.namespace.as_str().to_owned(),
                name: key.name.as_str().to_owned(),
                holder: self.holder.as_str().to_owned(),
                outcome: outcome.to_owned(),
                previous_holder: previous.map(|holder| holder.as_str().to_owned()),
            }
        });
    }
}

/// The holder that had the lease for most of a wait. `ends` are the holders of ended grants, with the
/// ages of those ends, newest first. A lease with a waiter is hardly ever free between them.
fn longest_holder(
    current: Option<Holder>,
    ends: impl Iterator<Item = (Holder, Ttl)>,
    waited: Ttl,
) -> Option<Holder> {
    let ends = ends.take_while(|(_, age)| *age <= waited);
    let holds: Vec<_> = current.map(|holder| (holder, Ttl::from_nanos(0))).into_iter().chain(ends).collect();
    let starts = holds.iter().skip(1).map(|(_, age)| *age).chain([waited]);
    let longest = holds
        .iter()
        .zip(starts)
        .max_by_key(|((_, end), start)| start.as_nanos().saturating_sub(end.as_nanos()));
    longest.map(|((holder, _), _)| holder.clone())
}

impl ObservedClaim {
    /// Returns `None` for any other action, and for a marker.
    pub(super) fn of(service: &Service, caller: &Caller, request: &LeaseRequest) -> Option<ObservedClaim> {
        let is_claim = matches!(request.action, LeaseAction::Claim);
        if !is_claim || service.is_marker(&request.namespace, &request.name) {
            return None;
        }
        ObservedClaim::new(service, caller)
    }

    pub(super) fn new(service: &Service, caller: &Caller) -> Option<ObservedClaim> {
        let application = caller.application.clone()?;
        Some(ObservedClaim { activity: Arc::clone(&service.access_control.activity), application })
    }

    pub(super) fn finish(self, result: &CallResult) {
        let (grants, at) = match result {
            CallResult::Answered {
                answer: Answer::Decided { outcome: Outcome::Granted(grant), at }, ..
            } => (std::slice::from_ref(grant), at),
            CallResult::ClaimedAll {
                answer: Answer::Decided { outcome: Outcome::GrantedAll(all), at },
                ..
            } => (&all[..], at),
            _ => return,
        };
        self.note(grants, at.now);
    }

    pub(super) fn note(self, grants: &[GrantInfo], since: Time) {
        for grant in grants {
            self.activity.grants.note(grant.token, Arc::clone(&self.application), since, Purpose::Lock);
        }
    }
}

impl Service {
    /// A lock may be named like a marker, as in `deploy/for/production`. The marker of a job's first
    /// run counts as a lock too, because the job has no record yet.
    pub(super) fn is_marker(&self, namespace: &str, name: &str) -> bool {
        let mut is_marker = false;
        if name.contains(MARKER_INFIX)
            && let Ok(namespace) = Namespace::parse(namespace)
        {
            self.backend.peek(&mut |table, _| is_marker = table.jobs().has_marker(&namespace, name));
        }
        is_marker
    }

    pub(super) fn maintain_activity(&self) {
        let (activity, now_ms) = (&self.access_control.activity, wall_millis());
        if !activity.is_upkeep_due(now_ms) {
            return;
        }
        activity.rows.run_upkeep(now_ms);
        activity.stuck.sweep(now_ms);
        activity.expiring_slots.sweep(now_ms, self.problems.expiries_quiet().as_millis() as u64);
        self.shards.run_upkeep(now_ms, |pool, slots| self.slots_of(pool, slots));
        activity.grants.sweep(|notes| {
            self.map_in_table(notes, |table, now, &(token, since)| {
                // A follower can learn of a grant before it has applied it.
                (since < now && table.grant(token).is_none()).then_some(token)
            })
        });
        activity.failing_leaders.sweep(|tokens| {
            self.map_in_table(tokens, |table, _, &token| table.grant(token).is_none().then_some(token))
        });
        activity.elections.clear_stable(now_ms, |keys| {
            self.map_in_table(keys, |table, now, key| {
                let since = table.get(key).and_then(|lease| lease.grant?.since);
                Some(since.map_or(0, |since| since.until(now).as_millis()))
            })
        });
    }

    pub(super) fn map_in_table<T, U>(
        &self,
        items: &[T],
        map: impl Fn(&Table, Time, &T) -> Option<U>,
    ) -> Vec<U> {
        let mut found = Vec::new();
        self.backend
            .peek(&mut |table, at| found.extend(items.iter().filter_map(|it| map(table, at.now, it))));
        found
    }
}

/// What `caller` asks for, and may see.
pub(in crate::service) fn viewer_of(
    caller: &Caller,
    namespace: Option<String>,
    name: Option<String>,
) -> Result<Viewer, Problem> {
    let principal = &caller.principal;
    let namespace = namespace.as_deref().map(parse::namespace).transpose()?;
    let own = (principal.namespace.as_deref().map(str::to_owned), principal.name.to_string());
    Ok(Viewer {
        namespace: namespace.map(|namespace| namespace.as_str().to_owned()),
        name: name.map(|name| composed(&name).into_owned()),
        own: (!matches!(principal.role, Role::Operator | Role::Auditor)).then_some(own),
        roots: principal.roots().map(<[_]>::to_vec),
    })
}

impl Service {
    /// The applications that the caller may see. With `name`, only those, and with their details.
    /// This needs no leader.
    pub(crate) async fn activity(
        &self,
        caller: &Caller,
        namespace: Option<String>,
        name: Option<String>,
    ) -> Result<ActivityReport, Problem> {
        let namespace = caller.principal.narrowed(namespace);
        let _permit = self.permit(caller, Operation::List, rights::many(namespace.as_deref(), None))?;
        let viewer = viewer_of(caller, namespace, name)?;
        let _query = admit(&self.peers.activity_reads)?;
        let members = self.other_members();
        let query = PeerQuery::Activity(viewer.clone());
        let responses = join_all(members.iter().map(|member| self.peers.query(member.id, &query))).await;
        let mut own = self.local_activity(&viewer);
        let mut others = Vec::new();
        for (member, response) in members.iter().zip(responses) {
            match response {
                Ok(report) => others.push(report),
                Err(_) => own.silent_members.push(member.id.to_string()),
            }
        }
        Ok(own.merged(others, viewer.name.is_some()))
    }

    /// This member's part of [`Service::activity`]. The caller must have been authorized.
    pub(crate) fn local_activity(&self, viewer: &Viewer) -> ActivityReport {
        let mut report = self.access_control.activity.report(viewer, wall_millis());
        report.troubled_shards = self.shards.troubled();
        report.troubled_shards.retain(|pool| viewer.selects_lease(&pool.namespace, &pool.name));
        for application in &mut report.applications {
            application.figures.refused_schedule.take_if(|refusal| self.is_repaired(refusal));
        }
        report
    }

    /// Keeps a report of stuck work at this member. The caller must have been authorized.
    pub(in crate::service) fn record_stuck(&self, report: &ReportStuck) -> Result<(), Problem> {
        let key = parse::key(&report.namespace, &report.name)?;
        let holder = parse::holder(&report.holder)?;
        let token = parse::token(report.token)?;
        self.access_control.activity.stuck.record(key, token, holder, report.reason, wall_millis());
        Ok(())
    }

    /// Whether the job has registered a schedule since the refusal. Accepted polls prove nothing,
    /// because they may come from the replicas that a deployment replaces.
    fn is_repaired(&self, refusal: &RefusedSchedule) -> bool {
        let Ok(key) = parse::key(&refusal.namespace, &refusal.name) else { return false };
        let mut registered_at_ms = None;
        self.backend.peek(&mut |table, _| {
            let record = table.jobs().get(&key.namespace, key.name.as_str()).map(|job| job.record());
            registered_at_ms = record.and_then(|record| record.registration.as_ref()?.registered_at_ms);
        });
        registered_at_ms > Some(refusal.at_ms)
    }
}
