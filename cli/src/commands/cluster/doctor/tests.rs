use api::wire::Severity::{self, Critical, Unknown, Warning};
use api::wire::{DiskUsage, MemberTiming};
use server::{CertificateState, Diagnostics, PeerState, Reachability};

use super::checks::evaluate;

/// The findings that are not ok, after a change to a machine that is exactly at every threshold.
fn problems(change: impl FnOnce(&mut Diagnostics)) -> Vec<(&'static str, Severity)> {
    let mut machine = Diagnostics {
        open_files_max: Some(1_000),
        open_files_needed: 1_000,
        somaxconn: Some(4_096),
        sync_ms: Some(150),
        timing: Some(MemberTiming {
            database_round_trip_ms: Some(1),
            election_timeout_ms: 1_000,
            ..MemberTiming::default()
        }),
        disk: Some(DiskUsage { free_bytes: 512 << 20, size_bytes: 5 << 30, ..DiskUsage::default() }),
        clock_slew_ppm: Some(10_000),
        certificates: vec![CertificateState {
            port: "peer".into(),
            kind: "leaf".into(),
            expires_in_ms: Some(86_400_000),
            notice_ms: Some(86_400_000),
            error: None,
        }],
        peers: vec![PeerState {
            has_other_bindings: false,
            id: "2".into(),
            address: "b.example:7401".into(),
            outbound: Reachability::Reachable,
            inbound: Reachability::Reachable,
            clock_offset_ms: Some(5_000),
        }],
        ..Diagnostics::default()
    };
    change(&mut machine);
    let with_remedy = evaluate(&machine, 3_000).into_iter().filter(|finding| finding.remedy.is_some());
    with_remedy.map(|finding| (finding.check, finding.severity)).collect()
}

#[test]
fn each_threshold_has_its_finding() {
    assert_eq!(problems(|_| {}), []);
    assert_eq!(problems(|it| it.open_files_needed += 1), [("open_files", Warning)]);
    assert_eq!(problems(|it| it.somaxconn = Some(4_095)), [("somaxconn", Warning)]);
    assert_eq!(problems(|it| it.sync_ms = Some(151)), [("sync_time", Warning)]);
    assert_eq!(problems(|it| it.sync_ms = Some(1_001)), [("sync_time", Critical)]);
    assert_eq!(problems(|it| it.disk.as_mut().unwrap().snapshot_bytes = 1), [("disk_space", Warning)]);
    assert_eq!(problems(|it| it.disk.as_mut().unwrap().size_bytes += 10), [("disk_space", Warning)]);
    assert_eq!(problems(|it| it.disk.as_mut().unwrap().free_bytes = 127 << 20), [("disk_space", Critical)]);
    assert_eq!(problems(|it| it.timing.as_mut().unwrap().election_timeout_ms += 1), [("timeouts", Warning)]);
    assert_eq!(problems(|it| it.clock_slew_ppm = Some(10_001)), [("clock_rate", Warning)]);
    assert_eq!(problems(|it| it.peers[0].clock_offset_ms = Some(-6_000)), [("clock_offset", Warning)]);
    assert_eq!(problems(|it| it.certificates[0].notice_ms = None), [("certificate", Warning)]);
    assert_eq!(problems(|it| it.certificates[0].expires_in_ms = Some(0)), [("certificate", Warning)]);
    assert_eq!(problems(|it| it.certificates[0].expires_in_ms = Some(-1)), [("certificate", Critical)]);
}

#[test]
fn missing_measurement_is_not_ok() {
    assert_eq!(problems(|it| it.sync_ms = None), [("sync_time", Unknown)]);
    assert_eq!(problems(|it| it.disk = None), [("disk_space", Unknown)]);
    assert_eq!(problems(|it| (it.disk, it.uses_database) = (None, true)), []);
}
