//! What a call does, and to what: the inputs of authorization and of the audit log.

use std::fmt;

use lease::Quoted;

macro_rules! operations {
    ($($(#[$doc:meta])* $name:ident = $words:literal;)*) => {
        /// An operation that needs authorization.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Operation { $($(#[$doc])* $name,)* }

        impl Operation {
            /// All operations, so that tests cannot miss one.
            #[cfg(test)]
            pub(crate) const ALL: &[Operation] = &[$(Operation::$name,)*];

            /// The operation's name in error messages and the audit log.
            pub(crate) const fn as_str(self) -> &'static str {
                match self { $(Operation::$name => $words,)* }
            }
        }
    };
}

operations! {
    /// Claim a lease, or queue for it.
    Claim = "claim";
    /// Extend a grant.
    Extend = "extend";
    /// End a grant, with its holder's instance.
    Release = "release";
    /// End a grant without an instance, or with a well-known instance.
    ReleaseAny = "release";
    /// Transfer a grant to another holder.
    Transfer = "transfer";
    /// Transfer a grant with a well-known instance.
    TransferAny = "transfer";
    /// End a grant at its deadline.
    Revoke = "revoke";
    /// End a grant or a cooldown at once.
    RevokeNow = "revoke";
    /// End a cooldown that a release started.
    EndCooldown = "revoke";
    /// Keep a lease from expiring.
    Pin = "pin";
    /// Remove a pin.
    Unpin = "unpin";
    /// Delete the reports of a job.
    ForgetJob = "forget the job";
    /// Hide a problem of a job, a lease or an application.
    Dismiss = "dismiss a problem";
    /// Set the schedule of a job.
    RegisterJob = "register the job";
    /// Request a run of a job.
    RunJob = "run the job";
    /// Stop the starts of a job.
    PauseJob = "pause the job";
    /// End the pause of a job.
    ResumeJob = "resume the job";
    /// Wait until a lease is free.
    Wait = "wait";
    /// Read one lease.
    Get = "get";
    /// Check a fencing token.
    Check = "check";
    /// List leases.
    List = "list";
    /// Count leases.
    Count = "count";
    /// Read how grants ended.
    History = "history";
    /// Stream changes.
    Watch = "watch";
    /// Read or watch the keys of a namespace, or look up its etcd leases.
    ReadKeys = "read keys";
    /// Write the keys of a namespace, or grant, keep alive or revoke its etcd leases.
    WriteKeys = "write keys";
    /// List the members.
    Members = "see members";
    /// Change the members.
    ChangeMembers = "change members";
    /// Download the whole state.
    Backup = "back up";
    /// List namespace settings.
    Namespaces = "see namespaces";
    /// Change namespace settings. This is cluster-wide, so that a namespace's operators cannot
    /// raise their own quotas.
    ChangeNamespaces = "change namespaces";
    /// List client tokens.
    Tokens = "see tokens";
    /// Create, revoke or forget client tokens.
    ChangeTokens = "change tokens";
}

/// The target of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope<'a> {
    /// The cluster.
    Cluster,
    /// One namespace, or all if `None`.
    Namespace(Option<&'a str>),
    /// The leases with a prefix. The call must leave out those that the caller may not see
    /// ([`Principal::roots`](super::Principal::roots)).
    Prefix {
        /// One namespace, or all if `None`.
        namespace: Option<&'a str>,
        /// Empty for all names.
        prefix: &'a str,
    },
    /// One lease.
    Lease {
        /// Its namespace.
        namespace: &'a str,
        /// Its name.
        name: &'a str,
        /// The holder or successor, if the call names one.
        holder: Option<&'a str>,
    },
}

impl Operation {
    /// Whether the operation counts as a change for auditing.
    pub(crate) fn changes(self) -> bool {
        !self.is_read() && !self.is_read_of_the_cluster() && self != Operation::ReadKeys
    }

    /// Whether this is a change that people make, unlike the frequent ones of holders and schedulers.
    pub(super) fn is_administrative(self) -> bool {
        use Operation::{PauseJob, ResumeJob, RunJob, WriteKeys};
        matches!(self, RunJob | PauseJob | ResumeJob)
            || (self.changes() && !self.is_holders() && self != WriteKeys)
    }

    /// Whether this is an operation of a holder.
    pub(super) fn is_holders(self) -> bool {
        use Operation::{Claim, Extend, Release, ReleaseAny, Transfer, TransferAny};
        matches!(self, Claim | Extend | Release | ReleaseAny | Transfer | TransferAny) || self.steers_job()
    }

    /// Whether this operation changes when a job runs. It needs the right to claim the job's lease.
    pub(super) fn steers_job(self) -> bool {
        matches!(
            self,
            Operation::RegisterJob | Operation::RunJob | Operation::PauseJob | Operation::ResumeJob
        )
    }

    /// Whether this operation overrules a holder.
    pub(super) fn manages(self) -> bool {
        use Operation::{Dismiss, EndCooldown, ForgetJob, Pin, Revoke, RevokeNow, Unpin};
        matches!(self, Revoke | RevokeNow | EndCooldown | Pin | Unpin | ForgetJob | Dismiss)
    }

    /// Whether this operation reads leases.
    pub(super) fn is_read(self) -> bool {
        use Operation::{Check, Count, Get, History, List, Wait, Watch};
        matches!(self, Wait | Get | Check | History | Watch | List | Count)
    }

    /// Whether this is an operation on a keyspace.
    pub(super) fn is_of_keys(self) -> bool {
        matches!(self, Operation::ReadKeys | Operation::WriteKeys)
    }

    pub(super) fn is_read_of_the_cluster(self) -> bool {
        matches!(self, Operation::Members | Operation::Namespaces | Operation::Tokens)
    }

    pub(super) fn is_of_the_cluster(self) -> bool {
        use Operation::{Backup, ChangeMembers, ChangeNamespaces, ChangeTokens};
        self.is_read_of_the_cluster()
            || matches!(self, ChangeMembers | Backup | ChangeNamespaces | ChangeTokens)
    }
}

impl<'a> Scope<'a> {
    /// The namespace, if the scope lies within one.
    pub(super) fn namespace(self) -> Option<&'a str> {
        match self {
            Scope::Cluster => None,
            Scope::Namespace(namespace) | Scope::Prefix { namespace, .. } => namespace,
            Scope::Lease { namespace, .. } => Some(namespace),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Display for Scope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scope::Cluster => f.write_str("the cluster"),
            Scope::Namespace(None) | Scope::Prefix { namespace: None, .. } => f.write_str("every namespace"),
            Scope::Namespace(Some(namespace)) | Scope::Prefix { namespace: Some(namespace), .. } => {
                write!(f, "namespace {}", Quoted(namespace))
            }
            Scope::Lease { namespace, name, .. } => write!(f, "{} {}", Quoted(namespace), Quoted(name)),
        }
    }
}
