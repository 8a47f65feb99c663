//! Decides from the members' programs how far the cluster version may rise. This module is pure.

use std::time::Duration;

use lease::{CLUSTER_VERSION_KNOWN, CLUSTER_VERSION_SERVED, RENAME_SINCE};
use replica::MemberView;

use crate::metrics::{QueryError, SelfReport};

/// What a member runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Program {
    /// The member did not respond.
    Unknown,
    /// It supports no cluster version that this program serves.
    TooOld,
    /// It supports the cluster versions up to `supports`.
    Current { supports: u32, uptime: Duration, postpones: bool },
}

impl Program {
    pub(super) fn of(response: Result<SelfReport, QueryError>) -> Program {
        match response {
            Ok(it) if it.supports >= CLUSTER_VERSION_SERVED => Program::Current {
                supports: it.supports,
                uptime: Duration::from_millis(it.report.uptime_ms),
                postpones: it.postpones_upgrade,
            },
            Ok(_) | Err(QueryError::Unsupported) => Program::TooOld,
            Err(QueryError::Unreachable(_)) => Program::Unknown,
        }
    }
}

/// All members, with their programs.
pub(super) struct Survey {
    pub(super) members: Vec<(MemberView, Program)>,
    pub(super) leader: Option<u64>,
}

impl Survey {
    fn find(&self, is_wanted: impl Fn(Program) -> bool) -> Option<u64> {
        self.members.iter().find(|(_, program)| is_wanted(*program)).map(|(view, _)| view.id)
    }

    /// A running member beside which this program cannot work.
    pub(super) fn too_old(&self) -> Option<u64> {
        self.find(|program| program == Program::TooOld)
    }

    /// Whether every member has run a program with the newest version for `after`, and none postpones.
    pub(super) fn all_accept_upgrade(&self, after: Duration) -> bool {
        self.members.iter().all(|(_, program)| {
            matches!(*program, Program::Current { supports, uptime, postpones: false }
                if supports >= CLUSTER_VERSION_KNOWN && uptime >= after)
        })
    }

    /// Whether a member runs the previous release, or postpones the upgrade.
    pub(super) fn has_objection(&self) -> bool {
        self.members.iter().any(|(_, program)| match *program {
            Program::Unknown => false,
            Program::TooOld => true,
            Program::Current { supports, postpones, .. } => postpones || supports < CLUSTER_VERSION_KNOWN,
        })
    }

    /// The cluster version to which a migration raises `version`, or why it must wait.
    ///
    /// `upgrade.postpone` does not delay a rename, because no member would serve meanwhile.
    pub(super) fn target(&self, version: u32, must_rename: bool) -> Result<u32, String> {
        let needed = if must_rename { RENAME_SINCE } else { CLUSTER_VERSION_SERVED };
        if version >= needed {
            return Ok(version);
        }
        // A member exits at a version that it does not support. That must not cost the quorum.
        let voters = || self.members.iter().filter(|(view, _)| view.is_voter);
        let known = || voters().filter(|(_, program)| *program != Program::Unknown);
        if 2 * known().count() <= voters().count() || !known().any(|(view, _)| Some(view.id) == self.leader) {
            return Err(
                "the leader and a majority of the voters must respond at their peer addresses".to_owned()
            );
        }
        if self.all_accept_upgrade(Duration::ZERO) {
            return Ok(CLUSTER_VERSION_KNOWN);
        }
        match self.find(|it| matches!(it, Program::Current { supports, .. } if supports < needed)) {
            None => Ok(needed),
            // This member may lead, and does that correctly only at a version that it serves.
            Some(_) if version < CLUSTER_VERSION_SERVED => Ok(CLUSTER_VERSION_SERVED),
            Some(id) => Err(format!(
                "some leases have names in an old Unicode spelling, and need cluster version {needed}, which \
                 member {id} does not support. Upgrade that member now, although this one is not ready. That \
                 rules out a rollback, also with upgrade.postpone"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);
    const NEW: Program = Program::Current { supports: 14, uptime: MINUTE, postpones: false };
    const POSTPONES: Program = Program::Current { supports: 14, uptime: MINUTE, postpones: true };
    const PREVIOUS: Program = Program::Current { supports: 13, uptime: MINUTE, postpones: false };
    const DOWN: Program = Program::Unknown;

    /// Member 1 leads.
    fn survey(programs: [Program; 3]) -> Survey {
        let view = |id| MemberView {
            id,
            address: String::new(),
            is_voter: true,
            leads: id == 1,
            drains: false,
            lacks: None,
            heard_ago: None,
        };
        Survey { members: (1..).map(view).zip(programs).collect(), leader: Some(1) }
    }

    #[test]
    fn migration_stops_no_running_member() {
        // The target from version 11, without and with renames.
        for (programs, targets) in [
            ([NEW, NEW, NEW], [Some(14), Some(14)]),
            ([NEW, NEW, DOWN], [Some(13), Some(14)]),
            ([PREVIOUS, PREVIOUS, NEW], [Some(13), Some(13)]),
            ([NEW, NEW, POSTPONES], [Some(13), Some(14)]),
            ([NEW, DOWN, DOWN], [None, None]),
            ([DOWN, NEW, NEW], [None, None]),
        ] {
            assert_eq!(
                [false, true].map(|renames| survey(programs).target(11, renames).ok()),
                targets,
                "{programs:?}"
            );
        }
        assert_eq!(survey([NEW; 3]).target(13, false), Ok(13), "an ordinary upgrade keeps its rollback");
        assert!(survey([NEW, NEW, PREVIOUS]).target(13, true).unwrap_err().contains("member 3"));
    }

    #[test]
    fn upgrade_waits_for_every_member() {
        assert!(survey([NEW; 3]).all_accept_upgrade(MINUTE));
        assert!(!survey([NEW; 3]).all_accept_upgrade(2 * MINUTE));
        for other in [POSTPONES, PREVIOUS, DOWN, Program::TooOld] {
            assert!(!survey([NEW, NEW, other]).all_accept_upgrade(MINUTE), "{other:?}");
        }
    }
}
