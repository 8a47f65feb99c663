//! Errors of `tenure init` and `tenure ca`. The *CA folder* is the folder with the CAs' keys.

use std::io;
use std::path::PathBuf;

use lease::Quoted;

use crate::error::ExitKind;

/// Why a folder or certificate could not be created. Nothing is left behind.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum InitError {
    /// The target folder is not empty.
    #[error("{}", not_empty(&folder.display(), *is_ours))]
    NotEmpty {
        /// The folder.
        folder: PathBuf,
        /// Whether it contains a `tenure.toml`.
        is_ours: bool,
    },
    /// The path exists, but is not a folder.
    #[error("{path} is not a folder: use another path, or move the file away")]
    NoFolder {
        /// The path.
        path: PathBuf,
    },
    /// A file or folder could not be created.
    #[error(
        "{path} cannot be created: {error}; use a folder that this user can write to, on a disk with free \
         space"
    )]
    Io {
        /// Its path.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// `--join` was given for a cluster with `store.url`.
    #[error("the cluster in {folder} uses the PostgreSQL store, whose servers do not join: omit --join")]
    JoinWithDatabase {
        /// The folder of the existing cluster.
        folder: PathBuf,
    },
    /// `--system` was given by another user than root.
    #[error("--system writes to /etc/tenure and /var/lib/tenure: run the command as root")]
    NotRoot,
    /// The service's account does not exist.
    #[error(
        "the user tenure does not exist: install the Debian package, or run `useradd --system \
         --user-group tenure`"
    )]
    NoServiceUser,
    /// The system's locations contain another installation, or a part of one.
    #[error(
        "{path} is from an earlier setup, so nothing was installed: start that member with `systemctl \
         enable --now tenure`, or move the contents of /etc/tenure and /var/lib/tenure away"
    )]
    SystemInUse {
        /// The file or folder.
        path: PathBuf,
    },
    /// A part of the folder given to `--install` cannot be used.
    #[error("{path} cannot be installed: {cause}")]
    NotInstallable {
        /// The file or folder.
        path: PathBuf,
        /// The reason, with the remedy.
        cause: String,
    },
    /// No host was given for the member.
    #[error("the member needs a host name or address for its clients: give --host")]
    NoHost,
    /// An operator's name is not valid in a certificate.
    #[error("the operator's name {} is not valid in a certificate: {why}", Quoted(name))]
    Operator {
        /// The name.
        name: String,
        /// The reason.
        why: String,
    },
    /// A CA cannot be used.
    #[error(
        "{path} cannot be used to issue certificates: {cause}; the first folder from `tenure init` has the \
         keys in ca/. Name it in --from, or copy the key to a managed, recovered or restored member"
    )]
    Authority {
        /// Its certificate or key.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// The two CAs belong to different clusters.
    #[error(
        "ca/client.crt and ca/peer.crt in {folder} belong to different clusters: use the folder with its \
         original files"
    )]
    TwoClusters {
        /// The CA folder.
        folder: PathBuf,
    },
    /// The requested member id already belongs to the member in the CA folder.
    #[error(
        "{folder} is itself the folder of member {member}, and member ids must be unique: choose another \
         --node, or add --renew to renew this member's certificates"
    )]
    DuplicateMember {
        /// The CA folder.
        folder: PathBuf,
        /// The member.
        member: u64,
    },
    /// The CA folder belongs to a single-member cluster.
    #[error(
        "{folder} was created for a single-member cluster, which has no member {member}: create the \
         cluster again with --voters, as in --voters 1=a:7401,2=b:7401,3=c:7401, or add --join to join \
         the running cluster"
    )]
    SingleMember {
        /// The CA folder.
        folder: PathBuf,
        /// The requested member.
        member: u64,
    },
    /// A member is not among the cluster's initial voters.
    #[error(
        "member {member} is not among the initial voters ({voters}): choose one of those, or add --join \
         to join the running cluster"
    )]
    NoVoter {
        /// The member.
        member: u64,
        /// The initial voters.
        voters: String,
    },
    /// The initial voters cannot be read from the CA folder.
    #[error(
        "the cluster's voters cannot be read from {path}: {cause}; set --from to the first folder that \
         `tenure init` created"
    )]
    Voters {
        /// Its configuration.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// A member's hosts cannot be read from its old certificate.
    #[error(
        "the hosts of member {member} cannot be read from {path}: {cause}; copy that member's \
         node/server.crt here (it is not secret) and pass it as --old, or give each --host again"
    )]
    OldHosts {
        /// The member.
        member: u64,
        /// The old certificate.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// A CA rotation is already in progress.
    #[error(
        "a CA rotation is already in progress in {folder}; nothing was done: renew every certificate, then run \
         `tenure ca retire {folder}`"
    )]
    RotationInProgress {
        /// The CA folder.
        folder: PathBuf,
    },
    /// No CA rotation is in progress.
    #[error(
        "no CA rotation is in progress in {folder}; nothing was done: start one with `tenure ca add {folder}`"
    )]
    NoRotation {
        /// The CA folder.
        folder: PathBuf,
    },
    /// The new CAs do not sign yet.
    #[error(
        "the new CAs in {folder} do not sign yet; nothing was done: first run `tenure ca switch {folder}` and renew \
         every certificate"
    )]
    NotSwitched {
        /// The CA folder.
        folder: PathBuf,
    },
    /// A certificate of an old CA is in use.
    #[error(
        "{path} was signed by an old CA; nothing was done: replace it using `tenure init --from {folder}` \
         with --node N --renew or --operator NAME, or remove it if it is unused"
    )]
    StillOld {
        /// The certificate.
        path: PathBuf,
        /// The folder with the CAs.
        folder: PathBuf,
    },
    /// A certificate could not be created.
    #[error("a certificate cannot be created: {cause}")]
    Certificate {
        /// The reason.
        cause: String,
    },
}

impl InitError {
    /// The class of exit code for this error.
    pub fn exit_kind(&self) -> ExitKind {
        match self {
            InitError::NotEmpty { .. }
            | InitError::SystemInUse { .. }
            | InitError::RotationInProgress { .. }
            | InitError::NoRotation { .. }
            | InitError::NotSwitched { .. }
            | InitError::StillOld { .. } => ExitKind::Refused,
            InitError::Io { .. } | InitError::Certificate { .. } => ExitKind::Unavailable,
            _ => ExitKind::Usage,
        }
    }
}

impl From<rcgen::Error> for InitError {
    fn from(error: rcgen::Error) -> InitError {
        InitError::Certificate { cause: error.to_string() }
    }
}

fn not_empty(folder: &std::path::Display<'_>, is_ours: bool) -> String {
    if !is_ours {
        return format!("{folder} is not empty; nothing was changed: use an empty or new folder");
    }
    format!(
        "{folder} is already initialized; nothing was changed: start its member with `tenure serve --config \
         {folder}/tenure.toml`, create another member's folder with `tenure init --node 2 --from {folder}`, \
         or use another folder"
    )
}
