//! The flags that tell `restore` and `recover` where to create the new cluster's first member.
//!
//! ```text
//!   --data DIR      a data folder only
//!   --config FILE   the data folder of a cluster that `tenure init` created, with new CAs
//!   --store URL     a schema in a PostgreSQL database; only for `restore`
//!   otherwise       a complete member folder, copied from a member of the old cluster,
//!                   so that clients keep their CA and certificates
//! ```

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use command::exit::Failure;
use command::output::say;
use command::shell::quoted_path;
use database::Url;
use member::config::{Config, Flags};
use member::setup::restore::{CaKeyPresence, DatabaseTarget, NewCluster, Replacement, RestoreTarget};

use super::serve;

/// The name of the configuration file in a member's folder.
const SETTINGS: &str = "tenure.toml";

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("where").args(["data", "config", "folder"])))]
pub(crate) struct Destination {
    /// Create only a data folder, at DIR. DIR must be empty or not exist.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Take the data folder, ids and certificates from this configuration file. Create the file
    /// with `tenure init`, as for a new cluster.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Create the new member's complete folder at DIR [default: the old member's folder with the
    /// suffix -recovered or -restored].
    #[arg(long, value_name = "DIR")]
    pub(super) folder: Option<PathBuf>,
    /// The address at which other members will reach the new one [default: its address in the old
    /// cluster, if known].
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) address: Option<String>,
    /// Allow a data folder on a file system that is volatile or cannot guarantee syncs.
    #[arg(long)]
    pub(super) allow_volatile_data: bool,
}

impl Destination {
    /// Resolves the flags. `member` is the id of the first member, if given. `old` is a pair: an
    /// old member's configuration file, and the suffix for the new folder's default name.
    pub(crate) fn beginning(
        &self,
        member: Option<u64>,
        old: Option<(&Path, &str)>,
    ) -> Result<RestoreTarget, Failure> {
        let (address, allow_volatile_data) = (self.address.clone(), self.allow_volatile_data);
        if let Some(config) = &self.config {
            let flags = Flags { config: Some(config.clone()), allow_volatile_data, ..Flags::default() };
            return Ok(RestoreTarget { address, ..RestoreTarget::configured(&serve::load(&flags)?)? });
        }
        let (data, whole) = match (&self.data, old) {
            (Some(data), _) => (data.clone(), None),
            (None, Some(old)) => (PathBuf::new(), Some(self.replacement(old))),
            (None, None) => {
                return Err(Failure::usage(
                    "the new cluster needs a folder: give the folder of an old member (the one with \
                     its tenure.toml; for a restore, with --from), or use --data DIR to create only a data folder. \
                     To restore a managed cluster, give --host",
                ));
            }
        };
        Ok(RestoreTarget { data, cluster: None, member, address, whole, allow_volatile_data })
    }

    /// Resolves the flags for a new cluster on PostgreSQL. The database comes from `url` or from
    /// `--config`.
    pub(crate) fn database(
        &self,
        url: Option<Url>,
        old: Option<(&Path, &str)>,
    ) -> Result<Option<DatabaseTarget>, Failure> {
        let config = self.config.as_deref().map(load).transpose()?;
        let cluster = config.as_ref().and_then(|config| config.cluster);
        let Some(url) = url.or_else(|| config?.store) else { return Ok(None) };
        self.check_no_address()?;
        if self.folder.is_some() && old.is_none() {
            return Err(Failure::usage("--folder needs --from, the folder of an old member"));
        }
        Ok(Some(DatabaseTarget { url, cluster, whole: old.map(|old| self.replacement(old)) }))
    }

    pub(super) fn check_no_address(&self) -> Result<(), Failure> {
        if self.address.is_some() {
            return Err(Failure::usage("--address does not apply to the PostgreSQL store: omit it"));
        }
        Ok(())
    }

    fn replacement(&self, (old, suffix): (&Path, &str)) -> Replacement {
        let folder = self.folder.clone().unwrap_or_else(|| default_folder(old, suffix));
        Replacement { old: old.to_owned(), folder }
    }

    /// The command line that starts the new cluster.
    pub(crate) fn start_command(&self, beginning: &RestoreTarget) -> String {
        self.start_command_with_config(beginning.whole.as_ref())
            .unwrap_or_else(|| format!("tenure serve --data {}", quoted_path(&beginning.data)))
    }

    /// The command line that starts the new cluster, if it has a configuration file.
    pub(crate) fn start_command_with_config(&self, whole: Option<&Replacement>) -> Option<String> {
        let config = self.config.clone().or_else(|| Some(whole?.folder.join(SETTINGS)))?;
        Some(format!("tenure serve --config {}", quoted_path(&config)))
    }

    /// Prints the steps that remain before other members can join.
    pub(crate) fn print_next_steps(&self, beginning: &RestoreTarget, made: &NewCluster) {
        if beginning.whole.is_none() && self.config.is_none() {
            say("the member also needs its settings for TLS and authentication, or --dev");
        }
        if made.address.is_none() {
            let member = made.member;
            say(format!(
                "once the member is running, set its peer address: `tenure members set-address \
                 {member} HOST:PORT`"
            ));
        }
        if let Some(Replacement { folder, .. }) = &beginning.whole {
            let further = format!("tenure init --node N --join --host HOST --from {}", quoted_path(folder));
            match made.has_ca {
                _ if is_managed(folder) => say("add more members with `tenure members invite --voters 3`"),
                CaKeyPresence::Yes => say(format!("create folders for more members with `{further}`")),
                CaKeyPresence::No => say(format!(
                    "adding members requires the key of the client CA, which this member does not \
                     have: copy ca/client.key to {}, then run `{further}`",
                    quoted_path(&folder.join("ca/client.key"))
                )),
                CaKeyPresence::NotNeeded => {}
            }
        } else if self.config.is_none() {
            say("to let other members join, add --peer-listen ADDRESS:PORT to the first start; later \
                 starts remember it");
        }
    }
}

/// Whether a member's folder has managed certificates.
pub(crate) fn is_managed(folder: &Path) -> bool {
    load(&folder.join(SETTINGS)).is_ok_and(|config| config.managed.is_some())
}

/// Finds a member's configuration file. `path` is the member's folder, its data folder, or the file
/// itself.
pub(crate) fn find_config(path: &Path) -> Option<PathBuf> {
    if path.is_file() {
        return Some(path.to_owned());
    }
    let inside = path.join(SETTINGS);
    if inside.is_file() {
        return Some(inside);
    }
    let path = path.canonicalize().ok()?;
    let above = path.parent()?.join(SETTINGS);
    let data = data_folder(&above).ok()?.canonicalize().ok()?;
    (data == path).then_some(above)
}

/// The data folder that a configuration names.
pub(crate) fn data_folder(settings: &Path) -> Result<PathBuf, Failure> {
    Ok(load(settings)?.data)
}

/// Whether a configuration is valid, and names the PostgreSQL store.
pub(crate) fn uses_database(settings: &Path) -> bool {
    load(settings).is_ok_and(|config| config.store.is_some())
}

pub(super) fn load(settings: &Path) -> Result<Config, Failure> {
    serve::load(&Flags { config: Some(settings.to_owned()), ..Flags::default() })
}

/// The default folder of the new member: the old member's folder with a suffix.
fn default_folder(settings: &Path, suffix: &str) -> PathBuf {
    let mut own = if settings.file_name().is_some_and(|name| name == SETTINGS) {
        settings.parent().unwrap_or(Path::new("")).to_owned()
    } else {
        settings.with_extension("")
    };
    // Paths such as `.` and `..` have no file name until they are resolved.
    if own.file_name().is_none() {
        own = Path::new(".").join(own).canonicalize().unwrap_or_default();
    }
    let mut name = own.file_name().unwrap_or_default().to_owned();
    name.push(format!("-{suffix}"));
    own.with_file_name(name)
}
