//! Collects this member's figures, and the reports of the other members.

use std::sync::Arc;
use std::time::Duration;

use activity::{ActivityReport, Viewer};
use api::wire::{ApplicationUsage, LimitUsage, Overview, Problem};
use futures_util::future::join_all;
use lease::{InvitationPurpose, Jobs, Ttl, Usage};
use os::clock::wall_seconds;
use replica::{MemberChange, MemberView};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;

use super::Monitor;
use crate::metrics::{
    self, Entry, KeyspaceUsage, Process, Resources, Sample, SelfReport, Store, keep_fullest,
};
use crate::service::Service;
use crate::service::peer_query::{PeerQuery, admit};

/// How long to wait for the leader's list of members, besides the round trips.
const LIST_WITHIN: Duration = Duration::from_millis(500);

impl Monitor {
    /// Reads this member's figures. The protocols know the number of `sessions`.
    pub(crate) async fn sample(&self, sessions: usize) -> Sample {
        let Resources { disk, connections, certificates, initial_voters, .. } = &self.resources;
        let (store, disk) = match disk {
            Some(probe) => (Store::Raft, probe.read().await),
            None => (Store::Postgresql, None),
        };
        let (status, now) = (self.service.status(), wall_seconds());
        let mut credentials = Arc::default();
        let mut cluster_version = 0;
        let mut voters_wanted = None;
        let mut keyspaces = Vec::new();
        self.service.backend.peek(&mut |table, _| {
            voters_wanted = table.settings().invitations.iter().find_map(|(id, it)| match it.purpose {
                InvitationPurpose::Voters(count) => Some((*id, count)),
                _ => None,
            });
            keyspaces = KeyspaceUsage::all(table);
            credentials = Arc::clone(&table.settings().credentials);
            cluster_version = table.settings().cluster_version;
        });
        let has_moved =
            |view: &MemberView| initial_voters.get(&view.id).is_some_and(|it| *it != view.address);
        Sample {
            cluster: self.service.cluster,
            store,
            cluster_version,
            postpones_upgrade: self.service.migration.policy.is_postponed,
            now,
            uptime: self.started.elapsed(),
            history: self.leadership.observe(status.leads),
            status,
            heard_ago: self.service.backend.age().heard_ago,
            replica: self.service.backend.metrics(),
            extend: self.service.requests.extend.read(),
            claim: self.service.requests.claim.read(),
            rejections: self.service.requests.rejections(),
            sessions: sessions as u64,
            connections: connections.inside() as u64,
            connections_limit: connections.limit().min(self.resources.connections_configured) as u64,
            disk,
            certificates: certificates.iter().flat_map(|port| port.expiries()).collect(),
            own_cas: certificates.iter().filter_map(|port| port.own_ca()).collect(),
            moved_voter: self.service.backend.members().into_iter().find(has_moved).map(|view| view.id),
            overrides_addresses: !self.resources.address_overrides.is_empty(),
            bindings: self.service.access_control.bindings.digest(),
            jwt_key_error: self.service.access_control.bindings.key_error(),
            endpoint: (self.resources.endpoint)(),
            cluster_name: self.resources.cluster_name.clone(),
            renewal_error: certificates.iter().find_map(|port| port.renewal_error()),
            voters_wanted,
            backup: self.resources.backup.as_ref().map(|state| state.borrow().clone()),
            expects_backups: self.service.expects_backups(),
            handshakes: self.resources.handshakes.read(),
            tokens: metrics::token_expiries(credentials.values(), now),
            limits: limits_of_member(&self.service),
            jobs: Jobs::default(),
            job_views: Vec::new(),
            activity: ActivityReport::default(),
            keyspaces,
            key_watches: self.service.backend.key_watches() as u64,
            etcd_calls: self.service.requests.etcd_calls(),
            audit_lines_lost: self.service.access_control.audit_lines_lost(),
            process: Process::read(),
            problems: Default::default(),
            open_files: None,
            logins: None,
            replication: Vec::new(),
        }
    }

    /// The member's metrics in Prometheus' text format. `logins` comes from the Juju front end.
    pub(crate) async fn metrics(&self, mut sample: Sample, logins: Option<u32>) -> String {
        if sample.status.leads && sample.store == Store::Raft {
            sample.replication = self.members_at_leader().await.unwrap_or_default();
        }
        sample.open_files = metrics::open_files().await;
        let service = Arc::clone(&self.service);
        let turn = Arc::clone(&self.scrape).lock_owned().await;
        // Each job has several series. On a client thread, encoding many of them would delay extends.
        let text = spawn_blocking(move || {
            let _turn = turn;
            sample.limits.extend(limits_of_table(&service));
            let problems = service.known_problems();
            service.backend.peek(&mut |table, _| sample.jobs = table.jobs().clone());
            let activity = service.local_activity(&Viewer::default());
            let job_views = service.job_views(&sample.jobs);
            metrics::encode(Sample { logins, job_views, problems, activity, ..sample })
        });
        text.await.unwrap_or_default()
    }

    /// The overview of the cluster. It needs no leader: a member that does not respond is reported
    /// as unreachable.
    ///
    /// # Errors
    /// `overloaded`.
    pub(crate) async fn overview(&self, mut own: Sample, report: &SelfReport) -> Result<Overview, Problem> {
        let permit = admit(&self.service.peers.overviews)?;
        let service = Arc::clone(&self.service);
        let thread_permit = Arc::clone(&permit);
        let table_limits = spawn_blocking(move || {
            // The thread outlives a cancelled request, and must still count against the limit.
            let _permit = thread_permit;
            limits_of_table(&service)
        });
        own.limits.extend(table_limits.await.unwrap_or_default());
        Ok(metrics::overview(&own, self.collect_reports(report).await))
    }

    /// Asks the other members for their reports. `report` is this member's.
    async fn collect_reports(&self, report: &SelfReport) -> Vec<Entry> {
        let status = self.service.status();
        let listed = if status.leader.is_some() { self.members_at_leader().await } else { None };
        let mut members = listed.unwrap_or_else(|| self.service.backend.members());
        let me = status.member;
        // A member that has applied no entry yet knows no members, not even itself.
        if members.iter().all(|view| view.id != me) {
            let (address, is_voter) = (String::new(), !self.service.joins);
            let (leads, drains, lacks, heard_ago) = (false, false, None, None);
            members.push(MemberView { id: me, address, is_voter, leads, drains, lacks, heard_ago });
        }
        let entries = members.into_iter().map(|view| async move {
            let report = if view.id == me {
                Ok(report.clone())
            } else {
                self.service.peers.query(view.id, &PeerQuery::Report).await
            };
            (view, report)
        });
        join_all(entries).await
    }

    /// The members with their replication progress, if the leader responds in time.
    async fn members_at_leader(&self) -> Option<Vec<MemberView>> {
        let (sender, listed) = oneshot::channel();
        self.service.backend.change_members(
            None,
            MemberChange::List,
            Ttl::from_millis(self.service.peers.with_round_trips(LIST_WITHIN).as_millis() as u64),
            Box::new(|list| drop(sender.send(list))),
        );
        listed.await.ok()?.ok()
    }
}

/// The limits that this member's clients share.
pub(super) fn limits_of_member(service: &Service) -> Vec<LimitUsage> {
    let limits = service.access_control.shares.usage().into_iter().map(|usage| LimitUsage {
        name: usage.name.to_owned(),
        namespace: None,
        member: Some(service.identity().1),
        used: usage.used,
        limit: usage.limit,
        largest: usage.users.into_iter().next().map(largest_user),
    });
    limits.collect()
}

/// The fullest limits of the table. This takes too long for a client thread.
pub(super) fn limits_of_table(service: &Service) -> Vec<LimitUsage> {
    let mut all = Vec::new();
    service.backend.peek(&mut |table, _| all = table.usage());
    let mut limits: Vec<_> = all.iter().map(|usage| (usage, convert(usage))).collect();
    keep_fullest(&mut limits, |(_, limit)| limit);
    // Each limit takes the table's lock anew, so that the replica can apply entries in between.
    for (usage, limit) in &mut limits {
        service
            .backend
            .peek(&mut |table, _| limit.largest = table.largest_application(usage).map(largest_user));
    }
    limits.into_iter().map(|(_, limit)| limit).collect()
}

fn convert(usage: &Usage) -> LimitUsage {
    LimitUsage {
        name: usage.limit.as_str().to_owned(),
        namespace: usage.namespace.as_ref().map(|namespace| namespace.as_str().to_owned()),
        used: usage.used,
        limit: usage.max,
        ..LimitUsage::default()
    }
}

fn largest_user((application, used): (String, u64)) -> ApplicationUsage {
    ApplicationUsage { application, used }
}
