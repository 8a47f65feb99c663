//! The codes of the status. Each one is a series of `tenure_problem`, and a test demands its alert.

use api::wire::{HealthReason, Severity};

macro_rules! codes {
    ($($variant:ident = $text:literal,)*) => {
        #[derive(Clone, Copy)]
        pub(super) enum Reason {
            $($variant,)*
        }

        impl Reason {
            pub(super) const ALL: &[Reason] = &[$(Reason::$variant,)*];

            pub(super) fn code(self) -> &'static str {
                match self {
                    $(Reason::$variant => $text,)*
                }
            }
        }
    };
}

codes! {
    AddressesOverridden = "addresses_overridden",
    AuditLinesLost = "audit_lines_lost",
    BackupFailed = "backup_failed",
    BackupOverdue = "backup_overdue",
    BackupsStopped = "backups_stopped",
    Behind = "behind",
    BindingsDiffer = "bindings_differ",
    CertificateExpired = "certificate_expired",
    CertificateExpiring = "certificate_expiring",
    ClusterNameDiffers = "cluster_name_differs",
    ConnectionsHigh = "connections_high",
    DiskFull = "disk_full",
    DiskLow = "disk_low",
    DiskStalled = "disk_stalled",
    Draining = "draining",
    DuplicateMember = "duplicate_member",
    JwtKeysStale = "jwt_keys_stale",
    Lagging = "lagging",
    LimitHigh = "limit_high",
    MemberUnhealthy = "member_unhealthy",
    MixedVersions = "mixed_versions",
    NoLeader = "no_leader",
    OldCa = "old_ca",
    Overloaded = "overloaded",
    RenewalFailed = "renewal_failed",
    Stopping = "stopping",
    TokenExpiring = "token_expiring",
    Unreachable = "unreachable",
    UpgradePending = "upgrade_pending",
    VotersIgnored = "voters_ignored",
    VotersMissing = "voters_missing",
}

pub(super) fn reason(severity: Severity, reason: Reason, message: impl Into<String>) -> HealthReason {
    HealthReason { code: reason.code().to_owned(), severity, message: message.into() }
}
