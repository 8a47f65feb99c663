//! `tenure juju export`: lists all leases and converts the Juju leases to a snapshot. Prints the
//! snapshot, or writes it with a `meta.json` into a controller's snapshot folder.

#![allow(clippy::disallowed_types, reason = "Juju names a snapshot by the time at which it was made")]

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use api::wire::{Lease, List};
use juju::snapshot::{Meta, Snapshot};
use serde::Serialize;
use tenure_client::Session;

use crate::connect::{AdminArgs, runtime};
use crate::exit::{Exit, Failure, quoted};
use crate::output::{print, write_out};

/// Leases per page, which is the server's limit.
const PAGE: u64 = api::rules::PAGE_LEASES_MAX as u64;

/// The output of `--snapshots`.
#[derive(Debug, Serialize)]
struct ExportResult {
    folder: String,
}

pub(super) fn export(snapshots: Option<&Path>, admin: &AdminArgs) -> Result<Exit, Failure> {
    // Check the folder before contacting the cluster, to fail early.
    let newest = snapshots.map(|folder| Ok::<_, Failure>((folder, newest(folder)?))).transpose()?;
    let mut snapshot = Snapshot::empty();
    runtime()?.block_on(async {
        let session = admin.cluster.connect().await?;
        let mut after = None;
        loop {
            let page = page(&session, after).await?;
            page.leases.iter().for_each(|lease| take(&mut snapshot, lease));
            after = page.next;
            if after.is_none() {
                return Ok::<_, Failure>(());
            }
        }
    })?;
    let state = snapshot.to_string();
    match newest {
        None => write_out(state.as_bytes())?,
        Some((folder, newest)) => {
            let written = write(folder, &newest, state.as_bytes()).map_err(|error| {
                Failure::unavailable(format!("no snapshot was made in {}: {error}", shown(folder)))
            })?;
            let written = ExportResult { folder: written.display().to_string() };
            print(admin.json.format(), &["FOLDER"], &[vec![written.folder.clone()]], &written)?;
        }
    }
    Ok(Exit::Done)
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
fn write(folder: &Path, newest: &Meta, state: &[u8]) -> io::Result<PathBuf> {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let meta = newest.after(state, u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
    let (whole, begun) = (folder.join(meta.id()), folder.join(format!("{}.tmp", meta.id())));
    fs::create_dir(&begun)?;
    let text = meta.to_string();
    let written =
        [("state.bin", state), ("meta.json", text.as_bytes())].into_iter().try_for_each(|(name, bytes)| {
            let mut file = File::create_new(begun.join(name))?;
            file.write_all(bytes)?;
            file.sync_all()
        });
    let written =
        written.and_then(|()| fs::rename(&begun, &whole)).and_then(|()| File::open(folder)?.sync_all());
    if written.is_err() {
        // Leftovers are harmless, because Juju ignores them.
        let _ = fs::remove_dir_all(&begun);
    }
    written.map(|()| whole)
}

async fn page(session: &Session, after: Option<String>) -> Result<api::wire::Page, Failure> {
    let call = List { limit: Some(PAGE), after, ..List::default() };
    Ok(session.list(call).await?)
}

fn take(snapshot: &mut Snapshot, lease: &Lease) {
    let millis = Duration::from_millis;
    let held = lease.held.as_ref();
    let held = held.map(|held| (held.holder.as_str(), millis(held.ttl_ms), millis(held.remaining_ms)));
    let pins = lease.pins.iter().map(|pin| pin.entity.clone()).collect();
    snapshot.export(&lease.namespace, &lease.name, held, pins);
}
