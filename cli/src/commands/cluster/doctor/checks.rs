//! Compares the measurements of a machine with their thresholds. This module is pure.

use api::rules::RHO_PER_MILLE;
use api::wire::{DiskUsage, MemberTiming, Severity, Span};
use member::store::DatabaseState;
use serde::Serialize;
use server::{CertificateState, Diagnostics, LISTEN_BACKLOG, PeerState, Reachability};

/// A holder extends after a third of its ttl, and its extend may wait for two syncs. Leases are
/// therefore lost if a sync takes a third of the ttl.
const SYNCS_PER_TTL_CRITICAL: u64 = 3;
/// A failover needs several more syncs within the same ttl.
const SYNCS_PER_TTL_WARNING: u64 = 20;
/// A holder has two thirds of its ttl for an extend, and a failover takes about two election timeouts.
const ELECTION_TIMEOUTS_PER_TTL: u64 = 3;
/// The space that the log needs between two snapshots.
const LOG_BYTES: u64 = 512 << 20;
/// The size of two log segments. With less space, the next segment may not fit.
const FREE_BYTES_CRITICAL: u64 = 128 << 20;
const CERTIFICATE_DAYS_MIN: i64 = 30;
const DAY_MS: i64 = 24 * 60 * 60 * 1_000;
const CLOCK_OFFSET_MS_MAX: u64 = 5_000;

/// The result of one check.
#[derive(Debug, Serialize)]
pub(super) struct Finding {
    /// The stable name of the check.
    pub(super) check: &'static str,
    pub(super) severity: Severity,
    pub(super) message: String,
    /// Present unless the severity is `Ok`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) remedy: Option<String>,
}

impl Finding {
    fn new(check: &'static str, severity: Severity, message: String, remedy: &str) -> Finding {
        Finding { check, severity, message, remedy: (severity != Severity::Ok).then(|| remedy.to_owned()) }
    }

    fn unmeasured(check: &'static str, remedy: &str) -> Finding {
        Finding::new(check, Severity::Unknown, "not measured".to_owned(), remedy)
    }
}

/// Runs all checks. `ttl_ms` is the shortest ttl that the member must support.
pub(super) fn evaluate(machine: &Diagnostics, ttl_ms: u64) -> Vec<Finding> {
    let mut findings = vec![open_files(machine), somaxconn(machine), sync_time(machine, ttl_ms)];
    findings.extend(machine.timing.as_ref().map(|timing| timeouts(timing, ttl_ms)));
    if !machine.uses_database {
        findings.push(disk_space(machine.disk.as_ref()));
    }
    if let Some(state) = &machine.database {
        findings.push(database_schema(state, machine.uses_database));
    }
    findings.push(clock_rate(machine));
    findings.extend(machine.peers.iter().filter_map(clock_offset));
    findings.extend(machine.peers.iter().filter_map(bindings));
    findings.extend(machine.certificates.iter().map(certificate));
    findings.extend(machine.peers.iter().flat_map(connections));
    for member in &machine.duplicate_members {
        findings.push(Finding::new(
            "duplicate_member",
            Severity::Warning,
            format!("two processes are member {member}"),
            "keep the process at the address in `tenure members list`, and stop its clone",
        ));
    }
    if machine.awaits_cluster {
        findings.push(Finding::new(
            "membership",
            Severity::Warning,
            "the member is waiting for its cluster, so its connections were not tested".to_owned(),
            "start all initial voters, or run `tenure join`; `tenure doctor --config FILE` tests the voters' ports",
        ));
    }
    findings
}

fn warning_if(is_exceeded: bool) -> Severity {
    if is_exceeded { Severity::Warning } else { Severity::Ok }
}

fn critical_if(is_exceeded: bool) -> Severity {
    if is_exceeded { Severity::Critical } else { Severity::Ok }
}

fn open_files(machine: &Diagnostics) -> Finding {
    let Some(limit) = machine.open_files_max else {
        return Finding::unmeasured("open_files", "see `ulimit -Hn`");
    };
    let needed = machine.open_files_needed;
    Finding::new(
        "open_files",
        warning_if(limit < needed),
        format!("the limit on open files is {limit}, and limits.connections needs {needed}"),
        &format!(
            "set LimitNOFILE={needed} in the unit or run `ulimit -n {needed}`, or lower limits.connections"
        ),
    )
}

fn somaxconn(machine: &Diagnostics) -> Finding {
    let Some(limit) = machine.somaxconn else {
        return Finding::unmeasured(
            "somaxconn",
            "let the member read /proc/sys/net/core/somaxconn, on Linux",
        );
    };
    Finding::new(
        "somaxconn",
        warning_if(limit < u64::from(LISTEN_BACKLOG)),
        format!("net.core.somaxconn is {limit}, and a burst of reconnects needs {LISTEN_BACKLOG}"),
        &format!(
            "run `sysctl net.core.somaxconn={LISTEN_BACKLOG}`, add it to /etc/sysctl.d, and restart the member"
        ),
    )
}

fn sync_time(machine: &Diagnostics, ttl_ms: u64) -> Finding {
    let (operations, store, how_to_measure) = if machine.uses_database {
        ("commits", "the database", "check the running leader, because only the leader commits")
    } else {
        (
            "syncs",
            "the data folder",
            "check the member once it serves, or use --config as the data folder's owner",
        )
    };
    let Some(sync_ms) = machine.sync_ms else { return Finding::unmeasured("sync_time", how_to_measure) };
    let (allowed, ttl_needed) =
        (ttl_ms / SYNCS_PER_TTL_WARNING, sync_ms.saturating_mul(SYNCS_PER_TTL_WARNING));
    Finding::new(
        "sync_time",
        warning_if(sync_ms > allowed).max(critical_if(sync_ms > ttl_ms / SYNCS_PER_TTL_CRITICAL)),
        format!(
            "99 % of {operations} take at most {}, and a ttl of {} allows {}",
            Span(sync_ms),
            Span(ttl_ms),
            Span(allowed)
        ),
        &format!("move {store} to a faster or less busy disk, or use ttls of at least {}", Span(ttl_needed)),
    )
}

fn timeouts(timing: &MemberTiming, ttl_ms: u64) -> Finding {
    let peers = timing.round_trips.iter().map(|peer| (format!("member {}", peer.member), peer.round_trip_ms));
    let targets =
        peers.chain(timing.database_round_trip_ms.map(|millis| ("the database".to_owned(), millis)));
    let round_trips: Vec<_> =
        targets.map(|(target, millis)| format!("{} to {target}", Span(millis))).collect();
    let mut message = format!(
        "the election timeout is {}, and a write counts as stalled after {}",
        Span(timing.election_timeout_ms),
        Span(timing.stall_timeout_ms)
    );
    if !round_trips.is_empty() {
        message += &format!("; a round trip takes {}", round_trips.join(", "));
    }
    let ttl_needed = timing.election_timeout_ms.saturating_mul(ELECTION_TIMEOUTS_PER_TTL);
    let remedy = format!(
        "a ttl of {} may not outlast a failover: use ttls above {}, or lower the round trips or, if it is \
         set, election.timeout_min",
        Span(ttl_ms),
        Span(ttl_needed)
    );
    // A single member has no failover.
    Finding::new("timeouts", warning_if(!round_trips.is_empty() && ttl_ms < ttl_needed), message, &remedy)
}

fn disk_space(disk: Option<&DiskUsage>) -> Finding {
    let Some(disk) = disk else {
        return Finding::unmeasured("disk_space", "check that the data folder is mounted and readable");
    };
    // `tenure status` also warns if less than a tenth of the disk is free.
    let wanted = LOG_BYTES.saturating_add(disk.snapshot_bytes.saturating_mul(2)).max(disk.size_bytes / 10);
    Finding::new(
        "disk_space",
        warning_if(disk.free_bytes < wanted).max(critical_if(disk.free_bytes < FREE_BYTES_CRITICAL)),
        format!("{} MiB are free; the minimum is {} MiB", disk.free_bytes >> 20, wanted >> 20),
        "enlarge the disk or delete other files, but none in the data folder",
    )
}

fn database_schema(state: &DatabaseState, is_store: bool) -> Finding {
    let role = if is_store { "store" } else { "mirror" };
    let (severity, message) = match &state.error {
        None => (Severity::Ok, format!("the {role} can be used")),
        // No lease depends on a mirror.
        Some(error) => {
            (critical_if(is_store).max(Severity::Warning), format!("the {role} cannot be used: {error}"))
        }
    };
    Finding::new("database", severity, message, state.remedy.as_deref().unwrap_or_default())
}

fn clock_rate(machine: &Diagnostics) -> Finding {
    let Some(slew) = machine.clock_slew_ppm else {
        return Finding::unmeasured("clock_rate", "repeat the check when the machine is less busy");
    };
    let limit = RHO_PER_MILLE * 1_000;
    Finding::new(
        "clock_rate",
        warning_if(slew > limit),
        format!("the rates of the two monotonic clocks differ by {slew} ppm, and the limit is {limit} ppm"),
        "limit the time daemon's slew rate (chrony: maxslewrate 1000), or check the kernel's clock source",
    )
}

fn clock_offset(peer: &PeerState) -> Option<Finding> {
    let offset = peer.clock_offset_ms?.unsigned_abs();
    Some(Finding::new(
        "clock_offset",
        warning_if(offset > CLOCK_OFFSET_MS_MAX),
        format!(
            "the wall clock of member {} differs by {}s, and the limit is {}",
            peer.id,
            offset / 1_000,
            Span(CLOCK_OFFSET_MS_MAX)
        ),
        "run NTP on both machines, because certificates and tokens expire by the wall clock",
    ))
}

fn bindings(peer: &PeerState) -> Option<Finding> {
    let message = format!("member {} has other auth.bindings", peer.id);
    let remedy = "give all members the same list, and restart them one at a time";
    peer.has_other_bindings.then(|| Finding::new("bindings", Severity::Warning, message, remedy))
}

fn certificate(state: &CertificateState) -> Finding {
    let (what, remedy) = if state.kind == "ca" {
        ("CA", "replace it, beginning with `tenure ca add`")
    } else {
        ("certificate", "create a new one with `tenure init --renew --node N --from DIR`")
    };
    let notice = state.notice_ms.unwrap_or(CERTIFICATE_DAYS_MIN * DAY_MS);
    let (severity, condition) = match state.expires_in_ms {
        Some(..0) => (Severity::Critical, "has expired".to_owned()),
        Some(left) => (warning_if(left < notice), format!("expires in {}d", left / DAY_MS)),
        None => {
            (Severity::Critical, format!("cannot be used ({})", state.error.as_deref().unwrap_or_default()))
        }
    };
    Finding::new("certificate", severity, format!("the {} port's {what} {condition}", state.port), remedy)
}

fn connections(peer: &PeerState) -> [Finding; 2] {
    let other = format!("member {} at {}", peer.id, peer.address);
    let finding = |check, route: String, result: &Reachability, remedy| {
        let (severity, outcome, remedy) = match result {
            Reachability::Reachable => (Severity::Ok, "works".to_owned(), remedy),
            Reachability::Unreachable(cause) => (Severity::Critical, format!("fails ({cause})"), remedy),
            Reachability::Untested(cause) => (
                Severity::Unknown,
                format!("was not tested ({cause})"),
                "repeat the check with --endpoints, once both members run and the cause is gone",
            ),
        };
        Finding::new(check, severity, format!("the connection {route} {outcome}"), remedy)
    };
    [
        finding(
            "peer_outbound",
            format!("to {other}"),
            &peer.outbound,
            "start that member, and open its peer port in the firewall. If it has moved, use `tenure members \
             set-address`, or without a leader the setting peer.addresses",
        ),
        finding(
            "peer_inbound",
            format!("from {other}"),
            &peer.inbound,
            "open this member's peer port in the firewall, and compare peer.listen with `tenure members list`",
        ),
    ]
}
