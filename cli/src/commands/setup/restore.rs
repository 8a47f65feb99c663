//! `tenure restore`: creates a new cluster from a backup, in a data folder or in a database. It
//! needs no running server.

mod machine;

use std::path::{Path, PathBuf};

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, print, say};
use command::parse;
use input::duration::GoDuration;
use member::setup::restore::{self, DatabaseTarget, RestoreTarget, newest_backup, restore_to_database};
use replica::RestoreSummary;
use serde::Serialize;

use super::destination::{Destination, find_config, is_managed, uses_database};
use super::serve::store_url;

const TITLES: &[&str] = &["DATA", "CLUSTER", "MEMBER", "ENDED", "UNCLAIMABLE", "NEXT TOKEN"];

pub(super) const PAUSE_NOTICE: &str = "the new cluster makes no new grant in its first minute, because it may \
     not know every holder. If all earlier holders have stopped, end that with `tenure members resume-grants`";

/// Create a new cluster from a backup.
///
/// First stop all members of the old cluster permanently. A backup of either store can be restored
/// into either store.
///
/// For a managed cluster, give --host. The new member gets the settings that were saved beside the
/// backup, and a new operator's access file, in the folder tenure-restored or with --system. Without
/// --host, it takes over the settings and host names of the old member in --from.
///
/// The new cluster has a new id, and its fencing tokens are higher than all earlier ones. Every
/// grant in the backup ends with the cause "restored". Its holder may still be acting, so the lease
/// cannot be claimed until the grant's full ttl has passed on the new cluster. Leases claimed after
/// the backup are unknown, so the new cluster makes no grant at all in its first minute. Pins, settings and history are kept.
///
/// The keys of etcd's clients are kept too. A grant that has keys is revoked instead of ended: it
/// cannot be kept alive, and ends with its keys after its full ttl.
///
/// Bearer tokens are deleted, because a token revoked after the backup would become valid again.
/// Create new ones with `tenure token create`, or use --keep-tokens.
///
/// Columns: DATA (the folder or the database); CLUSTER (the new id); MEMBER (a dash for a
/// database); ENDED (number of grants); UNCLAIMABLE (number of leases that must wait for their
/// ttl); NEXT TOKEN. Piped output is tab-separated, without a header.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// The backup file, or a folder of automatic backups, of which the newest is used.
    file: PathBuf,
    /// An old member's folder. With it, clients keep their CA and certificates. With --host, it
    /// needs only ca/client.key, and any files for the database.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["data", "config"])]
    from: Option<PathBuf>,
    /// The new cluster's store: postgres://USER@HOST/DATABASE with a schema that no server has
    /// used, or the word raft [default: raft; required if --from uses PostgreSQL].
    #[arg(long, value_name = "URL", conflicts_with_all = ["data", "config", "member"])]
    store: Option<String>,
    #[command(flatten)]
    destination: Destination,
    #[command(flatten)]
    machine: machine::MachineArgs,
    /// The id of the new cluster's first member [default: 1, or the id in --config].
    #[arg(long, value_name = "N", conflicts_with_all = ["config", "from"], value_parser = parse::member())]
    member: Option<u64>,
    /// Make all leases claimable at once, and delete their keys. Use this only if all earlier holders
    /// have stopped. To free a single lease after the restore, use `tenure revoke NAME --now`.
    #[arg(long)]
    discard_grants: bool,
    /// Keep the bearer tokens. If you revoked a token after the backup, you must revoke it again.
    #[arg(long)]
    keep_tokens: bool,
    #[command(flatten)]
    json: JsonFlag,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct RestoreOutput {
    data: String,
    cluster: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    member: Option<String>,
    ended: u64,
    /// The grants that have not ended yet, because they have keys.
    kept: u64,
    unclaimable: u64,
    next_token: String,
    forgotten_tokens: u64,
}

pub(crate) fn restore(args: &Restore) -> Result<Exit, Failure> {
    let mut file = args.file.clone();
    if file.is_dir() {
        let (newest, age) = newest_backup(&file)?;
        say(format!(
            "restoring {}, which is {} old. To start over later, name this file, because the new cluster writes \
             newer backups",
            newest.display(),
            GoDuration::from(age)
        ));
        file = newest;
    }
    if !args.machine.hosts.is_empty() {
        return machine::restore(args, &file);
    }
    if args.from.as_deref().is_some_and(is_managed) {
        say(
            "Without --host, the new member has the host names and the settings in --from, even if they are outdated.",
        );
    }
    let old = args.from.as_ref().map(|from| find_config(from).unwrap_or_else(|| from.join("tenure.toml")));
    let old = old.as_deref().map(|old| (old, "restored"));
    let restored = match args.database(old)? {
        Some(database) => args.fill_database(&file, &database)?,
        None => args.fill_folder(&file, &args.destination.beginning(args.member, old)?)?,
    };
    if restored.forgotten > 0 {
        say(format!(
            "the backup's bearer tokens ({}) were not restored: create new ones with `tenure token \
             create`, or restore again with --keep-tokens. The first operator's token still works, unless it \
             was revoked. In a folder with the CA keys, `tenure init --operator NAME --from DIR` adds an operator",
            restored.forgotten
        ));
        if restored.lacks_first_token_record {
            say(
                "the backup has no record of the first operator's token. If you had removed that token with \
                 `tenure token forget`, check that no member has it as auth.first_token, or it is valid again",
            );
        }
    }
    Ok(Exit::Done)
}

impl Restore {
    /// The database to restore into, or `None` for Raft.
    fn database(&self, old: Option<(&Path, &str)>) -> Result<Option<DatabaseTarget>, Failure> {
        match self.store.as_deref() {
            Some("raft") => Ok(None),
            Some(url) => self.destination.database(Some(store_url(url)?), old),
            None if old.is_some_and(|(old, _)| uses_database(old)) => Err(Failure::usage(
                "the cluster in --from uses PostgreSQL, so name the new cluster's store: --store URL \
                 with a schema that no server has used, or --store raft",
            )),
            None => self.destination.database(None, old),
        }
    }

    fn fill_folder(&self, file: &Path, new: &RestoreTarget) -> Result<RestoreSummary, Failure> {
        let made = restore::restore(&self.options(file, new.clone()))?;
        self.print(made.data.display().to_string(), made.cluster, Some(made.member), made.restored)?;
        say(format!("restored; start the member with `{}`", self.destination.start_command(new)));
        self.destination.print_next_steps(new, &made);
        Ok(made.restored)
    }

    fn fill_database(&self, file: &Path, new: &DatabaseTarget) -> Result<RestoreSummary, Failure> {
        let (cluster, restored) = restore_to_database(&self.options(file, new.clone()))?;
        self.print(new.url.to_string(), cluster, None, restored)?;
        let command = self.destination.start_command_with_config(new.whole.as_ref());
        say(format!(
            "restored; start the servers with {}",
            command
                .map_or("their usual settings and this store".to_owned(), |command| format!("`{command}`"))
        ));
        Ok(restored)
    }

    fn options<Target>(&self, file: &Path, new: Target) -> restore::Restore<Target> {
        let Restore { discard_grants, keep_tokens, .. } = *self;
        restore::Restore { file: file.to_owned(), new, discard_grants, keep_tokens }
    }

    fn print(
        &self,
        data: String,
        cluster: u128,
        member: Option<u64>,
        restored: RestoreSummary,
    ) -> Result<(), Failure> {
        let output = RestoreOutput {
            data,
            cluster: format!("{cluster:032x}"),
            member: member.map(|member| member.to_string()),
            ended: restored.ended,
            kept: restored.kept,
            unclaimable: restored.unclaimable,
            next_token: restored.next_token.as_u64().to_string(),
            forgotten_tokens: restored.forgotten as u64,
        };
        let row = vec![
            output.data.clone(),
            output.cluster.clone(),
            output.member.clone().unwrap_or_else(|| "-".to_owned()),
            output.ended.to_string(),
            output.unclaimable.to_string(),
            output.next_token.clone(),
        ];
        print(self.json.format(), TITLES, &[row], &output)?;
        if !self.discard_grants {
            say(PAUSE_NOTICE);
        }
        if restored.kept > 0 {
            say(format!(
                "grants that have keys ({}) were not ended: their etcd locks stay taken for one full ttl, \
             because the old holders may still act",
                restored.kept
            ));
        }
        Ok(())
    }
}
