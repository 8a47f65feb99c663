//! The released metrics, the generated page, and the thresholds of health.

use std::time::Duration;

use api::wire::{DiskUsage, LimitUsage, Severity};
use auth::tls::Expiry;
use lease::{Role, Ttl};
use replica::{MemberView, Status};

use super::catalog::SECTIONS;
use super::report::DAY_SECONDS;
use super::*;
use crate::problems::ProblemCode;

fn view(id: u64) -> MemberView {
    let (address, heard_ago) = (String::new(), Some(Ttl::ZERO));
    MemberView { id, address, is_voter: true, leads: false, drains: false, lacks: None, heard_ago }
}

/// The reports of a job that started at 1,000 s, and succeeded a minute later.
fn one_job() -> lease::Jobs {
    use lease::batches::Command;
    use lease::{AttemptEnd, AttemptOutcome, Name};
    let mut table = lease::Table::new(0);
    let claim = lease::Claim {
        key: lease::Key {
            namespace: lease::Namespace::parse("n").unwrap(),
            name: Name::parse(r#"a"b\c"#).unwrap(),
        },
        holder: lease::Holder::parse("h").unwrap(),
        instance: lease::Instance(1),
        seq: lease::Seq(1),
        ttl: lease::TTL_DEFAULT,
        value: None,
        options: lease::GrantOptions::default(),
    };
    let end = Some(AttemptEnd { outcome: AttemptOutcome::Succeeded, ran_ms: 60_000, exit_code: None });
    let report = lease::Report {
        occurrence: Name::parse("1").unwrap(),
        started_at_ms: 1_000_000,
        end,
        schedule: None,
    };
    let commands = [
        Command::initialize(lease::CLUSTER_VERSION_KNOWN, None),
        Command::Claim(claim),
        Command::Report { token: table.next_token(), report },
    ];
    let requests = commands.map(|command| lease::batches::Request::new(None, command)).into();
    table.apply_batch(1, &lease::batches::Batch::new(1, lease::Time::ZERO, 0, requests));
    table.jobs().clone()
}

#[test]
fn job_metrics_escape_names() {
    let text = encode(sample());
    for (metric, seconds) in [("success", 1_060), ("start", 1_000)] {
        let labels = r#"{job_namespace="n",job_name="a\"b\\c"}"#;
        let line = format!("tenure_job_last_{metric}_timestamp_seconds{labels} {seconds}");
        assert!(text.lines().any(|it| it == line), "{line} is not in\n{text}");
    }
}

/// An application that has every metric, and an unstable election.
fn one_application() -> activity::ActivityReport {
    let activity = activity::Activity::default();
    let application = activity.rows.of(Some("n".into()), "a\"b\\c".into(), 0);
    application.record_call(activity::CallKind::Claim, true, 0);
    application.record_denial(api::wire::Code::Forbidden, "no", None, 0);
    application.connect("tenure/0.1.4", 0);
    let mut report = activity.report(&Default::default(), 0);
    let (namespace, name, holder, outcome) = ("n".into(), "l".into(), "h".into(), "released".into());
    let last_term =
        activity::Episode { at_ms: 0, took_ms: 0, namespace, name, holder, outcome, previous_holder: None };
    report.unstable_elections.push(activity::UnstableElection {
        application: "a".into(),
        since_ms: 0,
        terms: 4,
        last_term,
        last_error: None,
    });
    report.troubled_shards.push(activity::TroubledShards { unowned: 1, failing: 1, ..Default::default() });
    report
}

#[test]
fn application_metrics_escape_names() {
    let line = r#"tenure_application_idle_seconds{application_namespace="n",application="a\"b\\c"} 0.0"#;
    let text = encode(sample());
    assert!(text.lines().any(|it| it == line), "{line} is not in\n{text}");
}

/// A leader with every labelled metric, exactly at the healthy side of each threshold.
fn sample() -> Sample {
    let leadership = LeadershipTracker::new();
    leadership.observe(true);
    leadership.observe(false);
    let requests = RequestMetrics::default();
    let timing = replica::TimingReport { round_trips: [(2, Duration::ZERO)].into(), ..Default::default() };
    Sample {
        cluster: 7,
        store: Store::Raft,
        cluster_version: lease::CLUSTER_VERSION_KNOWN,
        postpones_upgrade: false,
        now: 0,
        uptime: Duration::ZERO,
        status: Status {
            member: 1,
            leader: Some(1),
            term: 3,
            applied: 1_000_000,
            last: 1_000_002,
            leads: true,
            serving: true,
            held: 16_000,
            reads: 41,
            unsynced_for: Ttl::from_millis(4),
            lease_clock_skipped: Ttl::from_millis(1_500),
            ..Status::default()
        },
        history: leadership.observe(true),
        heard_ago: None,
        replica: replica::metrics::Metrics { timing, ..Default::default() },
        extend: requests.extend.read(),
        claim: requests.claim.read(),
        rejections: requests.rejections(),
        sessions: 0,
        connections: 89,
        connections_limit: 100,
        disk: Some(DiskUsage { free_bytes: 100, size_bytes: 1_000, ..DiskUsage::default() }),
        certificates: vec![Expiry {
            port: "client",
            kind: "leaf",
            until: 30 * DAY_SECONDS,
            lifetime: 365 * DAY_SECONDS,
            is_in_chain: true,
        }],
        own_cas: Vec::new(),
        moved_voter: None,
        overrides_addresses: false,
        job_views: ["over_time", "out_of_attempts"].map(troubled_job).into(),
        endpoint: None,
        cluster_name: None,
        expects_backups: false,
        problems: with_problem(ProblemCode::LeasesLost),
        renewal_error: None,
        voters_wanted: None,
        bindings: String::new(),
        jwt_key_error: None,
        backup: Some(BackupState::new(Duration::from_hours(1))),
        handshakes: [("full", 0), ("resumed", 0)],
        tokens: vec![(Role::Operator, 7 * DAY_SECONDS), (Role::Unit, 1)],
        limits: vec![LimitUsage { name: "waits".to_owned(), used: 80, limit: 100, ..LimitUsage::default() }],
        jobs: one_job(),
        activity: one_application(),
        keyspaces: vec![KeyspaceUsage {
            namespace: lease::Namespace::parse("n").unwrap(),
            keys: 1,
            bytes: 2,
        }],
        key_watches: 0,
        etcd_calls: [(("Range", 0), 1)].into(),
        audit_lines_lost: 0,
        process: Process::default(),
        open_files: None,
        logins: Some(7),
        replication: vec![view(2)],
    }
}

fn with_problem(code: ProblemCode) -> lease::Problems {
    let mut problems = lease::Problems::default();
    problems.apply(&[(code.of("n", "a"), lease::ProblemChange::Start(Default::default()))]);
    problems
}

/// The codes in the overview, of the cluster and of any member.
fn problems(own: &Sample, entries: Vec<Entry>) -> std::collections::BTreeSet<String> {
    let status = overview(own, entries).status;
    status
        .members
        .into_iter()
        .flat_map(|member| member.reasons)
        .chain(status.reasons)
        .map(|it| it.code)
        .collect()
}

fn report(change: impl FnOnce(&mut Sample)) -> SelfReport {
    let mut sample = sample();
    change(&mut sample);
    SelfReport::new(&sample, None)
}

/// The book's page of metrics is generated from docs/metrics.tsv. `UPDATE_GOLDENFILES=1` rewrites it.
#[test]
fn metrics_page_matches_the_catalog() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/metrics.tsv");
    let mut expected = String::new();
    for (heading, metrics) in SECTIONS {
        for metric in *metrics {
            let labels = (metric.read)(&sample()).pop().map(|series| series.labels).unwrap_or_default();
            let labels: Vec<_> = labels.iter().map(|(name, _)| *name).collect();
            let kind = format!("{:?}", metric.kind).to_lowercase();
            expected +=
                &format!("{heading}\t{}\t{kind}\t{}\t{}\n", metric.name, labels.join(", "), metric.help);
        }
    }
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(path, expected).unwrap();
    } else {
        assert!(
            std::fs::read_to_string(path).unwrap() == expected,
            "docs/metrics.tsv is out of date: run `just fix`, and review the change"
        );
    }
}

#[test]
fn each_threshold_has_its_reason() {
    let codes = |change: fn(&mut Sample)| -> Vec<_> {
        report(change).reasons.into_iter().map(|reason| reason.code).collect()
    };
    assert!(codes(|_| {}).is_empty());
    assert_eq!(codes(|it| it.connections += 1), ["connections_high"]);
    assert_eq!(codes(|it| it.disk.as_mut().unwrap().free_bytes -= 1), ["disk_low"]);
    assert_eq!(codes(|it| it.now += 1), ["certificate_expiring"]);
    assert_eq!(codes(|it| it.certificates[0].until = -1), ["certificate_expired"]);
    assert_eq!(codes(|it| it.backup.as_mut().unwrap().newest = Some(-7_201)), ["backup_overdue"]);
    assert_eq!(codes(|it| it.audit_lines_lost = 1), ["audit_lines_lost"]);
    assert_eq!(overview(&sample(), Vec::new()).status.reasons, []);
    assert_eq!(overview(&Sample { now: 1, ..sample() }, Vec::new()).status.reasons[0].code, "token_expiring");
}

/// tests/monitoring/deploy.test.js shows that each row's alert fires.
#[test]
fn every_code_has_a_metric_and_a_row_with_its_delay() {
    let reference = read("docs/reference/problems.md");
    let rows = reference.lines().filter_map(|row| row.strip_prefix("| `")?.split_once("` | "));
    let rows: std::collections::BTreeMap<_, _> = rows.filter(|(_, rest)| rest.contains("`Tenure")).collect();
    assert!(rows.keys().copied().eq(ProblemCode::ALL.iter().map(|it| it.as_str())), "{:?}", rows.keys());
    for &code in ProblemCode::ALL {
        let name = code.as_str();
        let delay = match code.kind().delay.as_secs() {
            0 => "none".to_owned(),
            seconds @ ..60 => format!("{seconds} s"),
            seconds @ ..3_600 => format!("{} min", seconds / 60),
            seconds => format!("{} h", seconds / 3_600),
        };
        assert!(rows[name].contains(&format!(" | {delay} | ")), "{name} has the delay {delay}");
        let series = format!("tenure_problem{{code=\"{name}\"}}");
        assert!(encode(Sample { problems: Default::default(), ..sample() }).contains(&format!("{series} 0")));
        let text = encode(Sample { problems: with_problem(code), ..sample() });
        assert!(text.contains(&format!("{series} 1")), "{name} has no metric");
        assert!(text.contains(&format!("tenure_problem_subject{{code=\"{name}\"")), "{name} has no subject");
    }
}

#[test]
fn ca_is_as_urgent_as_a_certificate_in_its_last_two_weeks() {
    let codes = |kind, days| {
        let expiry = Expiry {
            kind,
            until: days * DAY_SECONDS,
            lifetime: 3_650 * DAY_SECONDS,
            ..sample().certificates[0]
        };
        expiring_certificates(&Sample { certificates: vec![expiry], ..sample() })
            .map(|(code, _)| code)
            .collect::<Vec<_>>()
    };
    assert_eq!(codes("ca", 14), [ProblemCode::CaExpiring]);
    assert_eq!(codes("ca", 13), [ProblemCode::CertificateExpiring]);
    assert_eq!(codes("leaf", 29), [ProblemCode::CertificateExpiring]);
    assert_eq!(codes("leaf", 30), []);
}

/// Helm reads no file outside the chart, and a link would break in a copy of either folder.
#[test]
fn chart_has_the_same_alerts() {
    assert!(read("deploy/helm/tenure/alerts.yml") == read("deploy/prometheus/alerts.yml"), "run `just fix`");
}

fn read(path: &str) -> String {
    std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

#[test]
fn managed_members_must_agree_on_the_clusters_name() {
    let named = |name: Option<&str>| Sample {
        endpoint: Some(String::new()),
        cluster_name: name.map(str::to_owned),
        ..sample()
    };
    for (other, differs) in
        [(named(Some("a")), false), (named(Some("b")), true), (named(None), true), (sample(), false)]
    {
        let found = problems(&named(Some("a")), vec![(view(2), Ok(SelfReport::new(&other, None)))]);
        assert_eq!(found.contains("cluster_name_differs"), differs, "{:?}", other.cluster_name);
    }
}

#[test]
fn any_reachable_writer_continues_the_backups() {
    let own = Sample { expects_backups: true, ..sample() };
    let has_stopped = |other| problems(&own, vec![(view(2), other)]).contains("backups_stopped");
    let without = report(|it| it.backup = None);
    assert!(!has_stopped(Ok(report(|_| {}))));
    assert!(has_stopped(Ok(without)));
    assert!(has_stopped(Err(QueryError::Unreachable(String::new()))));
}

#[test]
fn member_that_lacks_the_cluster_version_is_unreachable() {
    let old = SelfReport { supports: lease::CLUSTER_VERSION_KNOWN - 1, ..report(|_| {}) };
    let found = problems(&sample(), vec![(view(1), Ok(report(|_| {}))), (view(2), Ok(old))]);
    assert!(found.contains("unreachable") && !found.contains("mixed_versions"), "{found:?}");
}

#[test]
fn overview_has_the_fullest_limits_of_all_members() {
    let shown = |used: &[u64]| {
        let entries =
            (2..).zip(used).map(|(id, used)| (view(id), Ok(report(|it| it.limits[0].used = *used))));
        let overview = overview(&sample(), entries.collect());
        (overview.limits.iter().map(|usage| usage.used).collect::<Vec<_>>(), overview.status.health)
    };
    assert_eq!(shown(&[1, 79]), (vec![80], Severity::Ok));
    assert_eq!(shown(&[1, 81]), (vec![81], Severity::Warning));
    assert_eq!(shown(&[81, 82, 110, 83, 84, 85]).0, [110, 85, 84, 83, 82]);
}

#[test]
fn deposed_leader_is_a_lagging_follower() {
    let deposed = report(|it| (it.status.term, it.status.applied) = (2, it.status.applied - 1_001));
    let status = overview(&sample(), vec![(view(2), Ok(deposed)), (view(1), Ok(report(|_| {})))]).status;
    assert_eq!((status.leader, status.health), (Some(1), Severity::Warning));
    let member = &status.members[1];
    assert_eq!((member.role.as_str(), member.lag_entries), ("follower", Some(1_001)));
    assert_eq!(member.reasons[0].code, "lagging");
}

#[test]
fn recording_does_not_allocate() {
    let requests = RequestMetrics::default();
    let allocations = allocation_counter::measure(|| {
        requests.extend.record(Duration::from_millis(3));
        requests.count_rejection(api::wire::Code::Unknown);
    });
    assert_eq!((allocations.count_total, requests.extend.read().count()), (0, 1));
}

fn troubled_job(attention: &str) -> api::calls::JobRecordView {
    let mut view = api::calls::JobRecordView::default();
    view.job.name = attention.to_owned();
    view.job.schedule = Some(api::wire::ScheduleView { next_at_ms: Some(0), ..Default::default() });
    view.paused_by = Some("admin".to_owned());
    view.attention = Some(attention.to_owned());
    view
}
