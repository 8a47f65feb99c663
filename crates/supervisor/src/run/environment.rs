//! The variables that `tenure run` sets for its command.

use tenure_client::Grant;

use super::args::Run;
use super::nesting::{EnclosingGrant, HELD};
use super::report::{LeaseRecord, Report};
use super::tree::ProcessId;
use crate::child_variables;

/// The variables to set, or to remove if the value is `None`. `marker` is that of an occurrence.
pub(crate) fn variables(
    args: &Run,
    cluster: &str,
    report: &Report,
    marker: Option<&Grant>,
    guardian: ProcessId,
) -> Vec<(String, Option<String>)> {
    let (leases, first) = (&report.leases, report.leases.first());
    // Only the search for nested runs needs the marker, and it does not compare holders.
    let marker = marker.map(|marker| LeaseRecord::of(marker, ""));
    let variables = [
        ("TENURE_TOKEN", first.map(|lease| lease.token.to_string())),
        ("TENURE_LEASE", first.map(|lease| lease.name.clone())),
        ("TENURE_HOLDER", first.map(|lease| lease.holder.clone())),
        ("TENURE_SLOT", first.and_then(|lease| lease.slot).map(|slot| slot.to_string())),
        ("TENURE_OCCURRENCE", report.occurrence.clone()),
        ("TENURE_SCHEDULED_AT", report.scheduled_at_ms.map(command::output::utc)),
        ("TENURE_TOKENS", Some(lines(leases.iter().map(|lease| lease.token)))),
        ("TENURE_LEASES", Some(lines(leases.iter().map(|lease| &lease.name)))),
        (HELD, Some(lines(grants(args, cluster, leases.iter().chain(&marker), guardian)))),
    ];
    let namespace = first.map_or(&args.cluster.namespace, |lease| &lease.namespace);
    let connection = child_variables::of(&args.cluster, namespace);
    variables.into_iter().chain(connection).map(|(name, value)| (name.to_owned(), value)).collect()
}

/// All grants under which the command runs.
fn grants<'a>(
    args: &Run,
    cluster: &str,
    leases: impl Iterator<Item = &'a LeaseRecord>,
    guardian: ProcessId,
) -> Vec<EnclosingGrant> {
    let mut grants = EnclosingGrant::all();
    if args.pid_namespace {
        // A PID namespace hides the outer guardians from the command. Name this run's guardian
        // instead: the outer guardians stop it before their grants end.
        for grant in &mut grants {
            grant.guardian = guardian;
        }
    }
    grants.extend(leases.filter(|lease| !lease.reused).map(|lease| EnclosingGrant {
        cluster: cluster.to_owned(),
        namespace: lease.namespace.clone(),
        name: lease.name.clone(),
        token: lease.token,
        guardian,
        is_scheduled: args.cron.is_some(),
    }));
    grants
}

fn lines(values: impl IntoIterator<Item = impl ToString>) -> String {
    values.into_iter().map(|value| value.to_string()).collect::<Vec<_>>().join("\n")
}
