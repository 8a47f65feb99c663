//! `identity.toml`: the cluster and member that own a data folder. It is written when the folder is
//! created, again before the member first votes, and if the member is caught with lost data.

use std::path::{Path, PathBuf};
use std::{fs, io};

use os::files;
use serde::{Deserialize, Serialize};

use super::{DataError, first_start, mark, names_in};
use crate::config::Config;

/// The file's name.
pub(super) const FILE: &str = "identity.toml";
/// Its temporary name while it is written.
pub(super) const TEMP_FILE: &str = "identity.toml.tmp";
/// The newest supported format. It adds the field `joined`.
const FORMAT: i64 = 2;
/// The format for members that did not join.
const FORMAT_NOT_JOINED: i64 = 1;
/// The comment at the top of the file. It is part of the stored format.
const HEADER: &str = "# Who this member is: made by tenure. Do not edit it, copy it to another member, or put an older one back.\n";

/// A member's identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster's id.
    pub cluster: u128,
    /// The member's id in the cluster.
    pub member: u64,
    /// The bootstrap mark: the member may have voted, and therefore must have a log.
    pub(crate) begun: bool,
    /// Whether the member was created to join an existing cluster. If so, it never bootstraps one.
    pub joined: bool,
    /// Whether the cluster has found that this folder lacks acknowledged data. If so, it never starts.
    pub(crate) lost: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct IdentityFile {
    format: i64,
    cluster: String,
    member: u64,
    begun: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    joined: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    lost: bool,
}

#[derive(Deserialize)]
struct Format {
    format: i64,
}

/// Reads the folder's identity and checks it against `config`, or creates one in an empty folder.
pub(super) fn open(root: &Path, config: &Config) -> Result<Identity, DataError> {
    let path = root.join(FILE);
    match fs::read_to_string(&path) {
        Ok(text) => {
            let found = parse(&path, &text)?;
            check(path, found, config)
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            if has_log(root)? {
                return Err(DataError::MissingIdentity { path });
            }
            first_start::check(root, config)?;
            let cluster = config.cluster.unwrap_or_else(rand::random);
            let identity = Identity {
                cluster,
                member: config.member.unwrap_or(1),
                begun: false,
                joined: false,
                lost: false,
            };
            write(root, &identity)?;
            Ok(identity)
        }
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            Err(DataError::Unreadable { path, cause: "it is not UTF-8".to_owned() })
        }
        Err(error) => Err(DataError::io("reading", &path, error)),
    }
}

/// Reads the identity of a folder that has one.
pub(super) fn read(root: &Path) -> Result<Identity, DataError> {
    let path = root.join(FILE);
    let text = fs::read_to_string(&path).map_err(|error| DataError::io("reading", &path, error))?;
    parse(&path, &text)
}

/// The folder's identity, if it is readable. Errors are reported later, when the folder is opened.
pub(crate) fn identity_of(root: &Path) -> Option<Identity> {
    read(root).ok()
}

/// Whether the folder was created to join a cluster.
pub fn has_joined(root: &Path) -> bool {
    identity_of(root).is_some_and(|identity| identity.joined)
}

/// The entries allowed in a folder without an identity: leftovers of an interrupted start or
/// command.
const ALLOWED: [&str; 6] = ["lock", "log", "snapshots", TEMP_FILE, mark::FILE, mark::TEMP_FILE];

/// Rejects a folder that has unrelated files and no identity. Its path is probably a mistake.
pub(super) fn check_no_unrelated_files(root: &Path) -> Result<(), DataError> {
    if root.join(FILE).exists() {
        return Ok(());
    }
    let mut names = names_in(root)?;
    names.retain(|name| !ALLOWED.contains(&name.as_str()));
    if names.is_empty() { Ok(()) } else { Err(DataError::UnrelatedFiles { path: root.to_owned(), names }) }
}

/// Writes the identity atomically.
pub(super) fn write(root: &Path, identity: &Identity) -> Result<(), DataError> {
    let path = root.join(FILE);
    let text = text_of(identity)
        .map_err(|error| DataError::Unreadable { path: path.clone(), cause: error.to_string() })?;
    files::replace(&path, &format!("{HEADER}{text}")).map_err(|error| DataError::io("writing", &path, error))
}

/// The identity file that `tenure init` writes for an initial voter, or `tenure join` for a member
/// that has `joined`. It permits the first start.
pub(crate) fn first_identity(cluster: u128, member: u64, joined: bool) -> Result<String, toml::ser::Error> {
    Ok(format!("{HEADER}{}", text_of(&Identity { cluster, member, begun: false, joined, lost: false })?))
}

/// The text of the identity's file.
#[cfg_attr(not(feature = "testing"), allow(unreachable_pub))]
pub fn text_of(identity: &Identity) -> Result<String, toml::ser::Error> {
    toml::to_string(&IdentityFile {
        format: if identity.joined { FORMAT } else { FORMAT_NOT_JOINED },
        cluster: format!("{:032x}", identity.cluster),
        member: identity.member,
        begun: identity.begun,
        joined: identity.joined,
        lost: identity.lost,
    })
}

/// Parses the identity's file. `path` is for errors.
#[cfg_attr(not(feature = "testing"), allow(unreachable_pub))]
pub fn parse(path: &Path, text: &str) -> Result<Identity, DataError> {
    let unreadable =
        |cause: &str| DataError::Unreadable { path: path.to_owned(), cause: cause.trim().to_owned() };
    // Read only the format first, because a newer one may have other fields.
    let Format { format } = toml::from_str(text).map_err(|error| unreadable(error.message()))?;
    if format > FORMAT {
        return Err(DataError::NewerFormat { path: path.to_owned(), found: format, supported: FORMAT });
    }
    let text: IdentityFile = toml::from_str(text).map_err(|error| unreadable(error.message()))?;
    // `from_str_radix` alone would accept a sign.
    let digits = text.cluster.bytes().filter(u8::is_ascii_hexdigit).count();
    let cluster =
        u128::from_str_radix(&text.cluster, 16).ok().filter(|_| (digits, text.cluster.len()) == (32, 32));
    let cluster = cluster.ok_or_else(|| unreadable("cluster is not 32 hexadecimal digits"))?;
    if format < FORMAT_NOT_JOINED || text.member == 0 {
        return Err(unreadable("format and member must be at least 1"));
    }
    // Detects a file truncated after `begun`, which would let a joined member bootstrap its own
    // cluster.
    if text.joined == (format == FORMAT) {
        Ok(Identity { cluster, member: text.member, begun: text.begun, joined: text.joined, lost: text.lost })
    } else {
        Err(unreadable("the fields format and joined disagree on whether the member joined a cluster"))
    }
}

fn check(path: PathBuf, found: Identity, config: &Config) -> Result<Identity, DataError> {
    let wanted = (config.cluster.unwrap_or(found.cluster), config.member.unwrap_or(found.member));
    match (found.cluster, found.member) {
        _ if found.lost => Err(DataError::Lost { path, member: found.member }),
        ids if ids == wanted => Ok(found),
        ids => Err(DataError::Foreign { path, found: ids, wanted }),
    }
}

fn has_log(root: &Path) -> Result<bool, DataError> {
    Ok(has_files(&root.join("log"))? || has_files(&root.join("snapshots"))?)
}

fn has_files(folder: &Path) -> Result<bool, DataError> {
    match fs::read_dir(folder) {
        Ok(mut files) => Ok(files.next().is_some()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(DataError::io("reading", folder, error)),
    }
}
