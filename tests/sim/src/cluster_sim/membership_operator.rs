//! A simulated operator that changes the membership. It adds, promotes, removes, drains, moves and
//! replaces members, and transfers leadership. It also replaces members with corrupt disks.
//!
//! It sends its requests to the leader or a random member, and acts on the responses. After faults
//! stop, it reconciles the membership with the existing hosts. In half of the runs it leaves drains
//! in place, and a draining member must not lead.

use std::collections::{BTreeMap, BTreeSet};

use lease::Ttl;
use openraft_rt::{AsyncRuntime as _, Select2};
use replica::{BootstrapMode, MemberChange, MemberChangeError, MemberView};

use super::checker;
use super::cluster::{Cluster, address};
use super::executor::{now, sleep, sleep_until, spawn_in, with_rng};
use super::runtime::SimRuntime;
use crate::counters::Counter;
use crate::rng::MILLI;

/// Maximum number of members at a time.
const MEMBERS_MAX: usize = 7;
/// An observer is promoted only if it lags by fewer entries than this.
const LAG_MAX: u64 = 50;

struct MembershipOperator {
    cluster: Cluster,
    /// Members with an acknowledged removal.
    removed: Vec<u64>,
    /// A counter that makes new addresses unique.
    address_last: u64,
    /// Whether to end all drains after faults stop.
    ends_drains: bool,
    /// When faults stop.
    faults_end: u64,
}

type Members = BTreeMap<u64, MemberView>;

/// Makes random changes until `faults_end`, and only repairs after that.
pub(crate) async fn run(cluster: Cluster, faults_end: u64) {
    let ends_drains = with_rng(|it| it.one_in(2));
    let mut operator =
        MembershipOperator { cluster, removed: Vec::new(), address_last: 0, ends_drains, faults_end };
    let interval_ms = with_rng(|it| it.pick(&[1_500, 5_000, 5_000, 20_000]));
    loop {
        let next = now() + with_rng(|it| it.millis(50, interval_ms));
        sleep_until(next.min(faults_end.max(now() + 200 * MILLI))).await;
        let is_calm = operator.is_calm();
        let Ok(members) = operator.request(MemberChange::List).await else { continue };
        operator.cluster.note_members(members.iter().map(|(id, member)| (*id, member.is_voter)).collect());
        members.keys().for_each(|id| operator.set_leaving(*id, false));
        let unbootable = operator.cluster.corrupted_members();
        if is_calm {
            operator.reconcile(&members).await;
        }
        match unbootable.first() {
            Some(unbootable) => operator.repair(&members, *unbootable).await,
            None if !is_calm => operator.change(&members).await,
            None => {}
        }
    }
}

impl MembershipOperator {
    fn is_calm(&self) -> bool {
        now() >= self.faults_end
    }

    /// Sends a change to the leader or a random member. After faults stop, it always prefers the
    /// leader. A host that never joined would wait until the deadline, and use up the recovery
    /// time.
    async fn request(&self, change: MemberChange) -> Result<Members, MemberChangeError> {
        let any = with_rng(|it| it.pick(&self.cluster.ids()));
        let leader = self.cluster.leader().filter(|_| with_rng(|it| !it.one_in(4)) || self.is_calm());
        let member = leader.unwrap_or(any);
        let Some((_, handle)) = self.cluster.handle_of(member) else {
            return Err(MemberChangeError::NoLeader);
        };
        if change != MemberChange::List {
            checker::trace_event(|| format!("membership request to m{member}: {change:?}"));
        }
        let votes = matches!(
            change,
            MemberChange::Promote(_) | MemberChange::Remove(_) | MemberChange::Replace { .. }
        );
        let before = self.cluster.is_reconfiguring();
        self.cluster.set_reconfiguring(before || votes);
        let (answer, answered) = tokio::sync::oneshot::channel();
        let reply = Box::new(move |response| {
            let _ = answer.send(response);
        });
        handle.change_members(change.clone(), Ttl::from_millis(5_000), reply);
        // A crashed member never responds.
        let response = SimRuntime::select2(answered, sleep(6_000 * MILLI)).await;
        let response = match response {
            Select2::First(Ok(response)) => response,
            _ => Err(MemberChangeError::Unknown),
        };
        match &response {
            // Changes do not overlap, so success means that none is in progress.
            Ok(_) if votes => self.cluster.set_reconfiguring(false),
            Err(
                MemberChangeError::Refused(_)
                | MemberChangeError::NoLeader
                | MemberChangeError::Unauthenticated,
            ) => self.cluster.set_reconfiguring(before),
            _ => {}
        }
        if change != MemberChange::List {
            checker::trace_event(|| format!("membership response: {:?}", response.as_ref().map(Vec::len)));
        }
        response.map(|members| members.into_iter().map(|member| (member.id, member)).collect())
    }

    /// Makes a random change.
    async fn change(&mut self, members: &Members) {
        let (observers, voters) = self.observers_and_voters(members);
        let followers: Vec<u64> = voters.iter().copied().filter(|id| !members[id].leads).collect();
        let ready: Vec<u64> = observers.iter().copied().filter(|id| is_ready(&members[id])).collect();
        match with_rng(|it| it.below(12)) {
            0..2 if members.len() < MEMBERS_MAX => self.add_observer().await,
            2 if ready.len() >= 2 && voters.len() < 5 => {
                let pair = BTreeSet::from([ready[0], ready[1]]);
                if self.request(MemberChange::Promote(pair)).await.is_ok() {
                    checker::count(Counter::VoterPromoted);
                    checker::count(Counter::VoterPromoted);
                }
            }
            3 if voters.len() >= 5 => self.remove(followers.into_iter().take(2).collect()).await,
            4 if !observers.is_empty() => {
                self.remove(BTreeSet::from([with_rng(|it| it.pick(&observers))])).await
            }
            5..7 if !ready.is_empty() && !followers.is_empty() => {
                let (old, new) = with_rng(|it| (it.pick(&followers), it.pick(&ready)));
                self.replace(old, new).await;
            }
            7 if !self.removed.is_empty() => {
                let id = with_rng(|it| it.pick(&self.removed));
                let again = self.request(MemberChange::Add { id, address: address(id) }).await;
                if again.is_ok() {
                    let checked = Err(format!("m{id} was removed, and then added again with the same id"));
                    checker::record_check("member ids are never reused", checked);
                }
            }
            8 => {
                let id = with_rng(|it| it.pick(&[&observers[..], &voters[..]].concat()));
                self.move_to_another(id).await;
            }
            9..11 => {
                let draining: Vec<u64> = members.values().filter(|it| it.drains).map(|it| it.id).collect();
                match with_rng(|it| (!draining.is_empty() && !it.one_in(3)).then(|| it.pick(&draining))) {
                    Some(id) => self.drain(id, false).await,
                    None => self.drain(with_rng(|it| it.pick(&voters)), true).await,
                }
            }
            _ if voters.len() > 1 => {
                let to = with_rng(|it| (!it.one_in(3)).then(|| it.pick(&voters)));
                if self.request(MemberChange::Lead(to)).await.is_ok() {
                    checker::count(Counter::LeadershipTransferred);
                }
            }
            _ => {}
        }
    }

    fn observers_and_voters(&self, members: &Members) -> (Vec<u64>, Vec<u64>) {
        members.keys().partition(|id| !members[id].is_voter)
    }

    /// Starts a new member and adds it as an observer.
    async fn add_observer(&mut self) {
        let id = self.cluster.add(BootstrapMode::Added);
        self.cluster.start(id);
        match self.request(MemberChange::Add { id, address: address(id) }).await {
            Ok(_) => checker::count(Counter::ObserverAdded),
            Err(MemberChangeError::Unknown) => {}
            Err(_) => self.cluster.retire(id),
        }
    }

    async fn remove(&mut self, ids: BTreeSet<u64>) {
        ids.iter().for_each(|id| self.set_leaving(*id, true));
        if self.request(MemberChange::Remove(ids.clone())).await.is_ok() {
            ids.into_iter().for_each(|id| self.removed(id));
        }
    }

    async fn replace(&mut self, old: u64, new: u64) {
        self.set_leaving(old, true);
        if self.request(MemberChange::Replace { old, new }).await.is_ok() {
            checker::count(Counter::VoterReplaced);
            self.removed(old);
        }
    }

    /// Moves a member to a new address. It listens on both until the change is acknowledged.
    async fn move_to_another(&mut self, id: u64) {
        self.address_last += 1;
        let address = format!("m{id}-{}:7401", self.address_last);
        self.cluster.network.listen(id, address.clone());
        if self.request(MemberChange::Move { id, address: address.clone() }).await.is_ok() {
            checker::count(Counter::MemberMoved);
            checker::trace_event(|| format!("m{id} listens only at {address}"));
            checker::record_disruption(now());
            self.cluster.network.listen_only(id, address);
        }
    }

    async fn drain(&self, id: u64, on: bool) {
        if self.request(MemberChange::Drain { id, on }).await.is_ok() {
            checker::count(if on { Counter::MemberDrained } else { Counter::DrainEnded });
        }
    }

    /// Marks a member as possibly removed, which exempts it from liveness checks.
    fn set_leaving(&self, id: u64, leaving: bool) {
        self.cluster.host(id, |host| host.leaving = leaving);
    }

    /// Retires a removed member after a delay. It must not disrupt the cluster in the meantime.
    fn removed(&mut self, id: u64) {
        checker::count(Counter::MemberRemoved);
        self.removed.push(id);
        let cluster = self.cluster.clone();
        spawn_in(0, async move {
            sleep(with_rng(|it| it.millis(0, 3_000))).await;
            cluster.retire(id);
        });
    }

    /// Replaces a member that has rejected its disks. The new member has empty disks and a new id.
    async fn repair(&mut self, members: &Members, unbootable: u64) {
        let is_ruined = self.cluster.host(unbootable, |host| host.unbootable).unwrap_or(false);
        let Some(member) = members.get(&unbootable).filter(|_| is_ruined) else { return };
        if !member.is_voter {
            return self.remove(BTreeSet::from([unbootable])).await;
        }
        let ready = members.values().find(|member| !member.is_voter && is_ready(member));
        let coming = members.values().any(|it| !it.is_voter && self.cluster.handle_of(it.id).is_some());
        match ready {
            Some(new) => self.replace(unbootable, new.id).await,
            None if !coming => self.add_observer().await,
            None => {}
        }
    }

    /// Reconciles the membership with the existing hosts.
    async fn reconcile(&mut self, members: &Members) {
        if self.ends_drains
            && let Some(draining) = members.values().find(|it| it.drains)
        {
            self.drain(draining.id, false).await;
        }
        for id in self.cluster.ids().into_iter().filter(|id| !members.contains_key(id)) {
            self.cluster.retire(id);
        }
        let ids = self.cluster.ids();
        let stray: BTreeSet<u64> = members.keys().copied().filter(|id| !ids.contains(id)).collect();
        // These members remain from changes with an unknown outcome.
        if !stray.is_empty() {
            self.remove(stray).await;
        }
    }
}

fn is_ready(member: &MemberView) -> bool {
    member.lacks.is_some_and(|lacks| lacks < LAG_MAX)
}
