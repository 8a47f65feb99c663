//! `tenure juju export`: lists all leases and converts the Juju leases to a snapshot. Prints the
//! snapshot, or writes it with a `meta.json` into a controller's snapshot folder.
//!
//! The snapshot is written page by page. Only the pins stay in memory, because they come last.

#![allow(clippy::disallowed_types, reason = "Juju names a snapshot by the time at which it was made")]

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use api::wire::{Lease, List};
use command::connect::{AdminArgs, ClusterArgs};
use command::exit::{Exit, Failure, quoted};
use command::output::{PipeState, print, write_out, write_stream};
use juju::snapshot::{Meta, Snapshot, SnapshotStream, StateDigest};
use serde::Serialize;

use crate::pages::for_each_page;

/// Ends the output of a failed export. It is invalid YAML, so that no reader takes the leases so
/// far for a whole snapshot.
const INCOMPLETE: &str = "[ the export failed here: this snapshot is incomplete\n";

/// The output of `--snapshots`.
#[derive(Debug, Serialize)]
struct ExportResult {
    folder: String,
}

pub(super) fn export(snapshots: Option<&Path>, admin: &AdminArgs) -> Result<Exit, Failure> {
    let Some(folder) = snapshots else { return print_state(&admin.cluster).map(|()| Exit::Done) };
    // Check the folder before contacting the cluster, to fail early.
    let written = write(folder, &newest(folder)?, &admin.cluster)?;
    let written = ExportResult { folder: written.display().to_string() };
    print(admin.json.format(), &["FOLDER"], &[vec![written.folder.clone()]], &written)?;
    Ok(Exit::Done)
}

/// Reads the leases, and passes the snapshot's text to `write` in pieces.
fn stream(
    cluster: &ClusterArgs,
    mut write: impl FnMut(&str) -> Result<PipeState, Failure>,
) -> Result<(), Failure> {
    let mut snapshot = SnapshotStream::new(Snapshot::empty());
    for_each_page(cluster, List::default(), async |_, leases| {
        leases.iter().for_each(|lease| take(&mut snapshot.pending, lease));
        write(&snapshot.take_entries())
    })?;
    write(&snapshot.finish()).map(|_| ())
}

fn print_state(cluster: &ClusterArgs) -> Result<(), Failure> {
    let mut is_started = false;
    let result = stream(cluster, |text| {
        is_started |= !text.is_empty();
        Ok(write_stream(text)?)
    });
    if result.is_err() && is_started {
        // Ignore a write error: the first failure is reported.
        let _ = write_out(INCOMPLETE.as_bytes());
    }
    result
}

fn shown(path: &Path) -> String {
    quoted(&path.display().to_string())
}

/// The metadata of the newest snapshot in a controller's folder.
fn newest(folder: &Path) -> Result<Meta, Failure> {
    let entries = fs::read_dir(folder).map_err(|error| {
        Failure::usage(format!(
            "{} cannot be read: {error}; give a controller's raft/snapshots folder",
            shown(folder)
        ))
    })?;
    let metas = entries.flatten().filter_map(|entry| {
        let text = fs::read_to_string(entry.path().join("meta.json")).ok()?;
        Meta::read(&text).ok()
    });
    metas.max_by_key(Meta::position).ok_or_else(|| {
        Failure::usage(format!(
            "{} has no snapshot with a valid meta.json; give the raft/snapshots \
             folder of a controller that has taken a snapshot; nothing was written",
            shown(folder)
        ))
    })
}

/// Writes a snapshot into a `.tmp` folder, which Juju ignores, and renames it when it is complete.
fn write(folder: &Path, newest: &Meta, cluster: &ClusterArgs) -> Result<PathBuf, Failure> {
    let failed = |error: io::Error| {
        Failure::unavailable(format!("no snapshot was made in {}: {error}", shown(folder)))
    };
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let millis = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
    let mut digest = StateDigest::default();
    // The id does not depend on the state.
    let id = newest.after(&digest, millis).id().to_owned();
    let (whole, begun) = (folder.join(&id), folder.join(format!("{id}.tmp")));
    fs::create_dir(&begun).map_err(failed)?;
    let written = File::create_new(begun.join("state.bin")).map_err(failed).and_then(|mut state| {
        stream(cluster, |text| {
            digest.update(text.as_bytes());
            state.write_all(text.as_bytes()).map(|()| PipeState::Open).map_err(failed)
        })?;
        state.sync_all().and_then(|()| complete(&begun, &newest.after(&digest, millis))).map_err(failed)?;
        fs::rename(&begun, &whole).and_then(|()| File::open(folder)?.sync_all()).map_err(failed)
    });
    if written.is_err() {
        // Leftovers are harmless, because Juju ignores them.
        let _ = fs::remove_dir_all(&begun);
    }
    written.map(|()| whole)
}

/// Adds the `meta.json` to a snapshot's folder.
fn complete(snapshot: &Path, meta: &Meta) -> io::Result<()> {
    let mut file = File::create_new(snapshot.join("meta.json"))?;
    file.write_all(meta.to_string().as_bytes())?;
    file.sync_all()
}

fn take(snapshot: &mut Snapshot, lease: &Lease) {
    let millis = Duration::from_millis;
    let held = lease.held.as_ref();
    let held = held.map(|held| (held.holder.as_str(), millis(held.ttl_ms), millis(held.remaining_ms)));
    let pins = lease.pins.iter().map(|pin| pin.entity.clone()).collect();
    snapshot.export(&lease.namespace, &lease.name, held, pins);
}
