//! Starts, crashes and restarts members. Each incarnation starts from the disks that the previous
//! one left.

use std::sync::Arc;

use openraft_rt::{AsyncRuntime as _, Select2};
use replica::log::{CutKind, UnprovableTail};
use replica::{BootstrapMode, Clock, Member, Mono, Options, Parts, Window};
use tokio::sync::oneshot;

use super::cluster::Cluster;
use super::disk::CrashPoint;
use super::executor::{self, Incarnation, now, sleep, spawn_in, with_rng};
use super::network::PeerPort;
use super::runtime::SimRuntime;
use super::{SimWorld, checker};
use crate::clock::Rate;
use crate::counters::Counter;

/// The clock that a member's replica reads.
struct DriftingClock {
    rate: Rate,
    strays: bool,
}

impl Clock for DriftingClock {
    fn now(&self) -> Mono {
        Mono(self.rate.reads(now()))
    }

    fn strays(&self) -> bool {
        self.strays
    }
}

/// The id of a Raft cluster.
pub(crate) const CLUSTER_ID: u128 = 7;
/// The offset of a segment's checkpoint. See docs/internals/format.md.
const CHECKPOINT_AT: u64 = 512;
/// Bytes of a batch without records.
const SEAL_BYTES: u64 = 64;

/// How a member's process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CrashKind {
    /// All written data survives.
    Killed,
    /// Only synced data is sure to survive.
    PowerCut,
}

impl Cluster {
    pub(crate) fn start(&self, member: u64) {
        if let Some(database) = &self.database {
            return self.start_server(member, database);
        }
        let incarnation = self.new_incarnation();
        let begin = self.host(member, |host| {
            host.incarnation = incarnation;
            (host.disks.clone(), host.trap.clone(), host.first.clone(), host.begun, host.corrupted)
        });
        let Some((disks, trap, first, begun, corrupted)) = begin else { return };
        let struck = self.clone();
        trap.watch(&disks, move |at| struck.on_trap(member, incarnation, at));
        let options = self.options(member, first, begun, corrupted);
        let on_fatal = {
            let cluster = self.clone();
            Box::new(move |error: &std::io::Error| cluster.die(member, incarnation, &error.to_string()))
        };
        let marked = self.clone();
        let on_begun = Arc::new(move || {
            // A dead incarnation cannot write the mark.
            marked.host(member, |host| host.begun |= host.incarnation == incarnation);
            Ok(())
        });
        let parts = Parts::<SimWorld> {
            clock: self.new_clock(member),
            log_disk: Arc::new(disks.log),
            snapshot_disk: Arc::new(disks.snapshots),
            network: self.network.port(member, member),
            on_fatal,
            on_begun,
        };
        checker::trace_event(|| format!("m{member} starts, incarnation {incarnation}"));
        let cluster = self.clone();
        spawn_in(incarnation, async move {
            match replica::start(options, parts).await {
                Ok(started) => cluster.supervise(member, incarnation, started).await,
                Err(error) => cluster.on_start_failure(member, incarnation, &error.to_string()),
            }
        });
    }

    /// Draws the clock of a member's next incarnation.
    pub(crate) fn new_clock(&self, member: u64) -> Arc<dyn Clock> {
        let (rate, strays) = self.clock_rate(member);
        Arc::new(DriftingClock { rate, strays })
    }

    fn options(&self, member: u64, first: BootstrapMode, begun: bool, corrupted: bool) -> Options {
        Options {
            cluster: CLUSTER_ID,
            member,
            first,
            begun,
            // An operator allows truncating an unprovable tail after a power cut, but must not
            // after corruption.
            unprovable_tail: if corrupted { UnprovableTail::Refuse } else { UnprovableTail::Cut },
            segment_bytes: Some(self.parameters.segment_bytes),
            window: Window { events: 0, bytes: 0, ..Window::default() },
            snapshot_log_bytes: self.parameters.snapshot_log_bytes,
            commands: lease::QUEUE_MAX,
        }
    }

    /// Handles a failed start. It is expected if the disks are corrupt.
    fn on_start_failure(&self, member: u64, incarnation: Incarnation, why: &str) {
        checker::trace_event(|| format!("m{member} rejects its disks: {why}"));
        let corrupted = self.host(member, |host| {
            host.unbootable |= host.corrupted;
            host.corrupted
        });
        match corrupted {
            Some(true) => {
                checker::count(Counter::CorruptionRejected);
                executor::kill(incarnation);
            }
            // A fault killed it during startup.
            _ if !executor::is_alive(incarnation) => {}
            _ => {
                let checked = Err(format!("m{member}: {why}"));
                checker::record_check("a member restarts from intact disks", checked);
            }
        }
    }

    /// Checks a started member and connects it to the cluster. Then waits until it exits.
    async fn supervise(&self, member: u64, incarnation: Incarnation, mut started: Member<SimWorld>) {
        if let Some(cut) = started.cut() {
            checker::trace_event(|| format!("m{member} truncated its log: {cut}"));
            checker::count(match cut.kind {
                CutKind::Torn => Counter::TailCut,
                CutKind::Unprovable => Counter::UnprovableCut,
            });
            // A segment's checkpoint is redundant and a seal has no records, so truncating them
            // loses nothing.
            let matters = cut.offset > CHECKPOINT_AT && cut.bytes > SEAL_BYTES;
            if matters && self.host(member, |host| host.corrupted) == Some(true) {
                let checked = Err(format!("m{member} truncated corrupt data and continued: {cut}"));
                checker::record_check("corrupt disks are rejected", checked);
            }
        }
        let handle = started.handle();
        spawn_in(incarnation, started.handle().relay());
        let upto = handle.status().applied;
        handle.peek(|table, _| checker::restored(member, Some(upto), table));
        self.network.join(member, incarnation, PeerPort::Raft(started.peers()));
        let (stop, stop_requested) = oneshot::channel();
        self.host(member, |host| {
            host.corrupted = false;
            (host.handle, host.up_at, host.stop) = (Some(handle), now(), Some(stop));
        });
        checker::trace_event(|| format!("m{member} is up"));
        let ended = SimRuntime::select2(Box::pin(started.ended()), stop_requested).await;
        let why = match ended {
            Select2::First(why) => why.unwrap_or_default(),
            Select2::Second(_) => {
                checker::count(Counter::ServerStopped);
                started.stop().await;
                "it was asked to stop".to_owned()
            }
        };
        let cluster = self.clone();
        spawn_in(0, async move { cluster.die(member, incarnation, &why) });
    }

    /// Ends a member's process.
    pub(crate) fn crash(&self, member: u64, how: CrashKind) {
        match self.incarnation(member) {
            // The member has never started, or has been removed.
            0 => return,
            incarnation => executor::kill(incarnation),
        }
        self.network.leave(member);
        let gone = self.host(member, |host| {
            host.disks.clear_hooks();
            host.disks = match (host.trap.take(), how) {
                (Some(left), _) => left,
                (None, CrashKind::PowerCut) => host.disks.power_cut(),
                (None, CrashKind::Killed) => host.disks.killed(),
            };
            host.handle.take()
        });
        drop(gone);
        checker::record_disruption(now());
        checker::trace_event(|| format!("m{member} is down"));
    }

    /// Ends a member after its disk trap has fired.
    fn on_trap(&self, member: u64, incarnation: Incarnation, at: CrashPoint) {
        checker::count(match at {
            CrashPoint::LogSync => Counter::SyncFailed,
            CrashPoint::Rename | CrashPoint::NameSync => Counter::CutInRename,
        });
        self.die(member, incarnation, &format!("the power failed at {at:?}"));
    }

    /// Ends an incarnation that has exited, and schedules a restart.
    pub(crate) fn die(&self, member: u64, incarnation: Incarnation, why: &str) {
        checker::trace_event(|| format!("m{member} dies: {why}"));
        // Kill it first, so that none of its tasks can observe the failure.
        executor::kill(incarnation);
        let cluster = self.clone();
        spawn_in(0, async move {
            if cluster.incarnation(member) == incarnation {
                cluster.crash(member, CrashKind::PowerCut);
                cluster.restart_later(member);
            }
        });
    }

    pub(crate) fn restart_later(&self, member: u64) {
        let after = with_rng(|it| it.millis(5, 4_000));
        self.restart_after(member, after);
    }

    /// Schedules a restart. It is skipped if the member has restarted by then, or has rejected its
    /// disks.
    pub(crate) fn restart_after(&self, member: u64, after: u64) {
        let (cluster, incarnation) = (self.clone(), self.incarnation(member));
        debug_assert!(!executor::is_alive(incarnation), "incarnations do not overlap");
        spawn_in(0, async move {
            sleep(after).await;
            let is_down = cluster.host(member, |host| host.incarnation == incarnation && !host.unbootable);
            if is_down == Some(true) {
                cluster.start(member);
            }
        });
    }

    /// Stops a member and deletes its host.
    pub(crate) fn retire(&self, member: u64) {
        self.crash(member, CrashKind::Killed);
        self.leave(member);
        checker::trace_event(|| format!("m{member} is retired"));
    }
}
