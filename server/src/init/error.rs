//! Errors of `tenure init` and `tenure ca`. The *CA folder* is the folder with the CAs' keys.

use std::fmt;
use std::io;
use std::path::PathBuf;

use lease::Quoted;

use crate::error::ExitKind;

/// Why a folder or certificate could not be created. Nothing is left behind.
#[derive(Debug)]
#[non_exhaustive]
pub enum InitError {
    /// The target folder is not empty.
    NotEmpty {
        /// The folder.
        folder: PathBuf,
        /// Whether it contains a `tenure.toml`.
        is_ours: bool,
    },
    /// The path exists, but is not a folder.
    NoFolder {
        /// The path.
        path: PathBuf,
    },
    /// A file or folder could not be created.
    Io {
        /// Its path.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// No host was given for the member.
    NoHost,
    /// An operator's name is not valid in a certificate.
    Operator {
        /// The name.
        name: String,
        /// The reason.
        why: String,
    },
    /// A CA cannot be used.
    Authority {
        /// Its certificate or key.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// The two CAs belong to different clusters.
    TwoClusters {
        /// The CA folder.
        folder: PathBuf,
    },
    /// The requested member id already belongs to the member in the CA folder.
    DuplicateMember {
        /// The CA folder.
        folder: PathBuf,
        /// The member.
        member: u64,
    },
    /// The CA folder belongs to a single-member cluster.
    SingleMember {
        /// The CA folder.
        folder: PathBuf,
        /// The requested member.
        member: u64,
    },
    /// A member is not among the cluster's initial voters.
    NoVoter {
        /// The member.
        member: u64,
        /// The initial voters.
        voters: String,
    },
    /// The initial voters cannot be read from the CA folder.
    Voters {
        /// Its configuration.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// A member's hosts cannot be read from its old certificate.
    OldHosts {
        /// The member.
        member: u64,
        /// The old certificate.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// A CA rotation is already in progress.
    RotationInProgress {
        /// The CA folder.
        folder: PathBuf,
    },
    /// No CA rotation is in progress.
    NoRotation {
        /// The CA folder.
        folder: PathBuf,
    },
    /// The new CAs do not sign yet.
    NotSwitched {
        /// The CA folder.
        folder: PathBuf,
    },
    /// A certificate of an old CA is in use.
    StillOld {
        /// The certificate.
        path: PathBuf,
        /// The folder with the CAs.
        folder: PathBuf,
    },
    /// A certificate could not be created.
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
            | InitError::RotationInProgress { .. }
            | InitError::NoRotation { .. }
            | InitError::NotSwitched { .. }
            | InitError::StillOld { .. } => ExitKind::Refused,
            InitError::Io { .. } | InitError::Certificate { .. } => ExitKind::Unavailable,
            _ => ExitKind::Usage,
        }
    }
}

impl fmt::Display for InitError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InitError::NotEmpty { folder, is_ours: true } => {
                let folder = folder.display();
                write!(
                    f,
                    "{folder} is already initialized; nothing was changed: start its member with \
                     `tenure serve --config {folder}/tenure.toml`, create another member's folder with \
                     `tenure init --node 2 --from {folder}`, or use another folder"
                )
            }
            InitError::NotEmpty { folder, is_ours: false } => write!(
                f,
                "{} is not empty; nothing was changed: use an empty or new folder",
                folder.display()
            ),
            InitError::NoFolder { path } => {
                write!(f, "{} is not a folder: use another path, or move the file away", path.display())
            }
            InitError::Io { path, error } => write!(
                f,
                "{} cannot be created: {error}; use a folder that this user can write to, on a disk \
                 with free space",
                path.display()
            ),
            InitError::NoHost => {
                f.write_str("the member needs a host name or address for its clients: give --host")
            }
            InitError::Operator { name, why } => {
                write!(f, "the operator's name {} is not valid in a certificate: {why}", Quoted(name))
            }
            InitError::Authority { path, cause } => write!(
                f,
                "{} cannot be used to issue certificates: {cause}; set --from to the first folder \
                 that `tenure init` created, which has the keys in ca/. After a recovery or restore, \
                 copy the CA's key from the old cluster's folder instead",
                path.display()
            ),
            InitError::TwoClusters { folder } => write!(
                f,
                "ca/client.crt and ca/peer.crt in {} belong to different clusters: use the folder \
                 with its original files",
                folder.display()
            ),
            InitError::DuplicateMember { folder, member } => write!(
                f,
                "{} is itself the folder of member {member}, and member ids must be unique: choose \
                 another --node, or add --renew to renew this member's certificates",
                folder.display()
            ),
            InitError::SingleMember { folder, member } => write!(
                f,
                "{} was created for a single-member cluster, which has no member {member}: create the \
                 cluster again with --voters, as in --voters 1=a:7401,2=b:7401,3=c:7401, or add --join \
                 to join the running cluster",
                folder.display()
            ),
            InitError::NoVoter { member, voters } => write!(
                f,
                "member {member} is not among the initial voters ({voters}): choose one of those, or \
                 add --join to join the running cluster"
            ),
            InitError::Voters { path, cause } => write!(
                f,
                "the cluster's voters cannot be read from {}: {cause}; set --from to the first folder \
                 that `tenure init` created",
                path.display()
            ),
            InitError::OldHosts { member, path, cause } => write!(
                f,
                "the hosts of member {member} cannot be read from {}: {cause}; copy that member's \
                 node/server.crt here (it is not secret) and pass it as --old, or give each --host \
                 again",
                path.display()
            ),
            InitError::RotationInProgress { folder } => write!(
                f,
                "a CA rotation is already in progress in {0}; nothing was done: renew every \
                 certificate, then run `tenure ca retire {0}`",
                folder.display()
            ),
            InitError::NoRotation { folder } => write!(
                f,
                "no CA rotation is in progress in {0}; nothing was done: start one with `tenure ca \
                 add {0}`",
                folder.display()
            ),
            InitError::NotSwitched { folder } => write!(
                f,
                "the new CAs in {0} do not sign yet; nothing was done: first run `tenure ca switch \
                 {0}` and renew every certificate",
                folder.display()
            ),
            InitError::StillOld { path, folder } => write!(
                f,
                "{} was signed by an old CA; nothing was done: replace it using `tenure init --from \
                 {}` with --node N --renew or --operator NAME, or remove it if it is unused",
                path.display(),
                folder.display()
            ),
            InitError::Certificate { cause } => write!(f, "a certificate cannot be created: {cause}"),
        }
    }
}

impl std::error::Error for InitError {}

impl From<rcgen::Error> for InitError {
    fn from(error: rcgen::Error) -> InitError {
        InitError::Certificate { cause: error.to_string() }
    }
}
