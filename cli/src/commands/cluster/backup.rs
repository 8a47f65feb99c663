//! `tenure backup`: downloads the state of a cluster, or verifies a backup file.
//!
//! ```text
//!   GET /v1/backup ──▶ temporary file ──▶ verify ─┬─▶ sync, rename to FILE (never overwrites)
//!                                                 └─▶ stdout, if FILE is -
//! ```

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use command::connect::{ClusterArgs, runtime};
use command::exit::{Exit, Failure, quoted};
use command::output::{JsonFlag, print, say};
use member::setup::restore::read_backup;
use serde::Serialize;
use tempfile::NamedTempFile;

/// The download fails if the member sends nothing for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

const TITLES: &[&str] = &["FILE", "CLUSTER", "REVISION", "HELD", "BYTES"];

/// Save the state of a cluster to a file, for `tenure restore`.
///
/// The backup is a consistent snapshot from a running member, and includes every change
/// acknowledged so far. FILE appears only after the backup has been verified, and an existing file
/// is never overwritten. Keep the backup secret: its contents are enough to extend any lease.
///
/// Columns: FILE; CLUSTER (id); REVISION (of the state); HELD (number of held leases); BYTES (file
/// size). Piped output is tab-separated, without a header. If FILE is -, the backup goes to stdout
/// and the columns go to stderr.
#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// The file to write, or - for stdout.
    file: PathBuf,
    /// Verify FILE and print its summary, without contacting a cluster.
    #[arg(long, visible_alias = "verify")]
    check: bool,
    /// Afterwards, delete all but the newest N of this cluster's backups in FILE's folder. Only
    /// valid backups with FILE's extension count, and no automatic ones. Default: delete nothing.
    #[arg(long, value_name = "N", conflicts_with = "check", value_parser = clap::value_parser!(u32).range(1..))]
    keep: Option<u32>,
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// The summary of a backup, for `--json`.
#[derive(Debug, Serialize)]
struct BackupSummary {
    file: String,
    cluster: String,
    member: String,
    voters: Vec<String>,
    index: String,
    revision: String,
    held: u64,
    bytes: u64,
}

pub(crate) fn backup(args: &Backup) -> Result<Exit, Failure> {
    let to_stdout = args.file.as_os_str() == "-";
    match (args.check, to_stdout) {
        (true, true) => {
            Err(Failure::usage("--check needs a seekable file and cannot read stdin; give the file's path"))
        }
        (true, false) => {
            let backup = read_backup(&args.file)?;
            print_summary(args, &summarize(&args.file, &backup))?;
            Ok(Exit::Done)
        }
        (false, true) if args.keep.is_some() => {
            Err(Failure::usage("--keep needs a folder; give a file's path instead of -"))
        }
        (false, true) => save_to_stdout(args),
        (false, false) => save_to_file(args),
    }
}

fn save_to_file(args: &Backup) -> Result<Exit, Failure> {
    // Fail before the download. The final rename checks again, atomically.
    if args.file.symlink_metadata().is_ok() {
        return Err(already_exists(&args.file));
    }
    let folder = match args.file.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    let write_error = |error: &io::Error| write_error(&args.file, error);
    let temporary = tempfile::Builder::new().prefix(".tenure-backup-").suffix(".tmp").tempfile_in(folder);
    let mut temporary = temporary.map_err(|error| write_error(&error))?;
    download(args, temporary.as_file_mut())?;
    let backup = read_backup(temporary.path())?;
    temporary.as_file().sync_all().map_err(|error| write_error(&error))?;
    persist(temporary, &args.file)?;
    File::open(folder).and_then(|folder| folder.sync_all()).map_err(|error| write_error(&error))?;
    print_summary(args, &summarize(&args.file, &backup))?;
    if let Some(keep) = args.keep {
        let cluster = backup.cluster();
        // Only one backup is in memory at a time.
        drop(backup);
        prune(folder, &args.file, cluster, keep).map_err(|error| {
            Failure::unavailable(format!("the backup is saved, but older ones cannot be deleted: {error}"))
        })?;
    }
    Ok(Exit::Done)
}

/// Deletes the cluster's oldest backups. `new` always stays, whatever the dates of the others.
fn prune(folder: &Path, new: &Path, cluster: u128, keep: u32) -> io::Result<()> {
    let mut others = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        if path.extension() == new.extension()
            && path.file_name() != new.file_name()
            && !entry.file_name().to_string_lossy().starts_with(&format!("tenure-{cluster:032x}-"))
            && entry.file_type()?.is_file()
            && read_backup(&path).is_ok_and(|backup| backup.cluster() == cluster)
        {
            others.push((entry.metadata()?.modified()?, path));
        }
    }
    others.sort();
    for (_, path) in others.iter().rev().skip(keep as usize - 1) {
        fs::remove_file(path)?;
        say(format!("deleted {}", quoted(&path.display().to_string())));
    }
    Ok(())
}

fn persist(temporary: NamedTempFile, file: &Path) -> Result<(), Failure> {
    match temporary.persist_noclobber(file) {
        Ok(_) => Ok(()),
        Err(error) if error.error.kind() == io::ErrorKind::AlreadyExists => Err(already_exists(file)),
        Err(error) => Err(write_error(file, &error.error)),
    }
}

/// Goes through a temporary file, so that only a verified backup reaches the pipe.
fn save_to_stdout(args: &Backup) -> Result<Exit, Failure> {
    let write_error = |error: io::Error| write_error(&std::env::temp_dir(), &error);
    let mut temporary = NamedTempFile::new().map_err(write_error)?;
    download(args, temporary.as_file_mut())?;
    let backup = read_backup(temporary.path())?;
    temporary.as_file_mut().rewind().map_err(write_error)?;
    let mut out = io::stdout().lock();
    io::copy(&mut temporary.as_file().take(backup.bytes()), &mut out).and_then(|_| out.flush())?;
    say(row(&summarize(Path::new("-"), &backup)).join("\t"));
    Ok(Exit::Done)
}

/// Downloads a backup into a file.
fn download(args: &Backup, into: &mut File) -> Result<(), Failure> {
    runtime()?.block_on(async {
        let mut fetched = args.cluster.fetch("/v1/backup").await?;
        let broken = |error: tenure_client::DownloadError| Failure::unavailable(error.to_string());
        while let Some(piece) = fetched.piece(IDLE_TIMEOUT).await.map_err(broken)? {
            into.write_all(&piece).map_err(|error| write_error(&args.file, &error))?;
        }
        Ok(())
    })
}

fn already_exists(file: &Path) -> Failure {
    let file = quoted(&file.display().to_string());
    Failure::usage(format!("{file} already exists; nothing was changed. Choose another name"))
}

fn write_error(file: &Path, error: &io::Error) -> Failure {
    let file = quoted(&file.display().to_string());
    let message =
        format!("cannot write the backup to {file}: {error}; choose a writable folder with enough space");
    match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied | io::ErrorKind::NotADirectory => {
            Failure::usage(message)
        }
        _ => Failure::unavailable(message),
    }
}

fn summarize(file: &Path, backup: &replica::Backup) -> BackupSummary {
    BackupSummary {
        file: file.display().to_string(),
        cluster: format!("{:032x}", backup.cluster()),
        member: backup.member().to_string(),
        voters: backup.voters().iter().map(ToString::to_string).collect(),
        index: backup.index().to_string(),
        revision: backup.revision().0.to_string(),
        held: backup.held(),
        bytes: backup.bytes(),
    }
}

fn row(summary: &BackupSummary) -> Vec<String> {
    let (file, cluster, revision) = (summary.file.clone(), summary.cluster.clone(), summary.revision.clone());
    vec![file, cluster, revision, summary.held.to_string(), summary.bytes.to_string()]
}

fn print_summary(args: &Backup, summary: &BackupSummary) -> io::Result<()> {
    print(args.json.format(), TITLES, &[row(summary)], summary)
}
