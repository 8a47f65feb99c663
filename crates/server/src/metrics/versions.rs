//! Reports an unfinished upgrade. This module is pure.

use std::collections::BTreeMap;

use api::wire::{HealthReason, Severity};

use super::report::{SelfReport, reason};
use crate::problems::ProblemCode;

/// The program that a member runs.
#[derive(Clone, Debug)]
pub(super) struct Program {
    version: String,
    /// The highest cluster version that it supports.
    supports: u32,
    postpones_upgrade: bool,
}

impl Program {
    pub(super) fn of(own: &SelfReport) -> Program {
        Program {
            version: own.report.version.clone(),
            supports: own.supports,
            postpones_upgrade: own.postpones_upgrade,
        }
    }
}

/// The next step of an upgrade, if there is one. The program of an unreachable member is `None`.
/// `cluster_version` is `None` if the local copy may be out of date.
pub(super) fn unfinished_upgrade(
    members: &[(u64, Option<Program>)],
    cluster_version: Option<u32>,
) -> Option<HealthReason> {
    let mut groups: BTreeMap<(u32, &str), Vec<String>> = BTreeMap::new();
    for (id, program) in members {
        if let Some(program) = program {
            groups.entry((program.supports, &program.version)).or_default().push(id.to_string());
        }
    }
    if groups.len() > 1 {
        let groups = groups.iter().map(|((supports, version), ids)| {
            format!("{version} (up to cluster version {supports}) on {}", ids.join(", "))
        });
        let message = format!(
            "the members run different versions: {}. Finish the upgrade, or roll it back",
            groups.collect::<Vec<_>>().join("; ")
        );
        return Some(reason(Severity::Warning, ProblemCode::MixedVersions, message));
    }
    let (supports, current) = (groups.keys().next()?.0, cluster_version?);
    (current < supports && members.iter().all(|(_, program)| program.is_some())).then(|| {
        let postponing = members.iter().find(|(_, program)| program.as_ref().is_some_and(|it| it.postpones_upgrade));
        let next = match postponing {
            Some((id, _)) => format!("member {id} has upgrade.postpone, so only `tenure members upgrade` raises it"),
            None => "it rises once they have all run for five minutes, unless you set upgrade.postpone".to_owned(),
        };
        let message = format!(
            "the cluster version is {current}, and all members support {supports}: {next}. That enables the new features, and rules out a rollback"
        );
        reason(Severity::Ok, ProblemCode::UpgradePending, message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_stage_of_an_upgrade_has_its_reason() {
        let program = |version: &str, supports| {
            Some(Program { version: version.to_owned(), supports, postpones_upgrade: false })
        };
        let new = program("0.2.0", 14);
        let cases = [
            (program("0.1.5", 13), 13, Some("mixed_versions")),
            (program("0.2.1", 14), 14, Some("mixed_versions")),
            (None, 13, None),
            (new.clone(), 13, Some("upgrade_pending")),
            (new.clone(), 14, None),
        ];
        for (other, cluster_version, expected) in cases {
            let members = [(1, new.clone()), (2, other)];
            let found = unfinished_upgrade(&members, Some(cluster_version));
            assert_eq!(found.map(|reason| reason.code).as_deref(), expected, "{members:?}");
        }
    }
}
