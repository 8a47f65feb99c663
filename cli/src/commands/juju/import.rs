//! `tenure juju import`: creates the pins, and then claims the leases in bulk. Pins come first, so
//! that a short lease cannot expire before it is pinned.
//!
//! The cluster assigns new tokens. Each claim uses the current revision plus one as its sequence
//! number. That number exceeds all earlier sequence numbers: the Juju front end increments a
//! sequence number only when a grant ends, and each end also increments the revision.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use api::calls::{Call, Reply};
use api::wire::{Claim, Count, Pin, Step};
use command::connect::{AdminArgs, runtime, unexpected_reply};
use command::exit::{Exit, Failure, escaped, quoted};
use command::output::{print, say};
use command::scope::Scope;
use juju::JUJU_INSTANCE;
use juju::snapshot::{Import, LeaseImport, SNAPSHOT_BYTES_MAX, Snapshot};
use serde::Serialize;
use tenure_client::Session;

/// Claims per frame.
const FRAME: usize = 1_000;
/// The reason stored with imported pins. Juju stores none.
const WHY: &str = "imported from Juju";
const TITLES: &[&str] = &["CLAIMED", "PINS", "OVER", "REFUSED"];

/// The counts that an import prints.
#[derive(Debug, Default, Serialize)]
struct ImportCounts {
    claimed: usize,
    pins: usize,
    over: usize,
    refused: usize,
}

pub(super) fn import(file: &Path, scope: &Scope, admin: &AdminArgs) -> Result<Exit, Failure> {
    let import = read(file)?.import();
    if let Some(limit) = scope.limit() {
        for lease in &import.wanted {
            let subject = format!("the snapshot's lease {}", quoted(&lease.name));
            limit.check(&subject, Some(&lease.namespace), "give --all-namespaces to import it")?;
        }
    }
    let done = runtime()?.block_on(async {
        let session = admin.cluster.connect().await?;
        execute(&session, admin, &import).await
    });
    let done = done.map_err(|mut failure| {
        failure
            .message
            .push_str("; part of the snapshot may have been imported; it is safe to import it again");
        failure
    })?;
    let row = [done.claimed, done.pins, done.over, done.refused].map(|count| count.to_string());
    print(admin.json.format(), TITLES, &[row.to_vec()], &done)?;
    Ok(if done.refused == 0 { Exit::Done } else { Exit::Refused })
}

fn read(file: &Path) -> Result<Snapshot, Failure> {
    let shown = quoted(&file.display().to_string());
    let bytes = if file.as_os_str() == "-" {
        bounded(io::stdin().lock())
    } else {
        File::open(file).and_then(bounded)
    };
    let unreadable = |error: &dyn std::fmt::Display| {
        Failure::usage(format!("{shown} cannot be read: {error}; give the state.bin of a snapshot"))
    };
    let bytes = bytes.map_err(|error| unreadable(&error))?;
    let text = input::text::read(&bytes).map_err(|error| unreadable(&error))?;
    Snapshot::read(text).map_err(|error| {
        Failure::usage(format!(
            "{shown}: {error}; expected the state.bin of a Juju snapshot (YAML, version 1); nothing \
             was imported"
        ))
    })
}

fn bounded(from: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    // Read one extra byte to detect a file that exceeds the limit.
    from.take(SNAPSHOT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

async fn execute(session: &Session, admin: &AdminArgs, import: &Import) -> Result<ImportCounts, Failure> {
    let mut done = ImportCounts { over: import.over, ..ImportCounts::default() };
    let patience = admin.cluster.patience;
    for wanted in &import.wanted {
        for entity in &wanted.pins {
            let pinned = session.execute(Call::Pin(pin(wanted, entity)), patience).await;
            done.pins += usize::from(settle(wanted, pinned.map_err(Failure::from), &mut done.refused)?);
        }
    }
    let revision = match session.execute(Call::Count(Count::default()), patience).await? {
        Reply::Counted(counted) => counted.revision,
        _ => return Err(unexpected_reply()),
    };
    let held: Vec<&LeaseImport> = import.wanted.iter().filter(|wanted| wanted.held.is_some()).collect();
    for frame in held.chunks(FRAME) {
        let steps = frame.iter().filter_map(|wanted| claim(wanted, revision + 1)).map(Step::Claim).collect();
        let Reply::Bulk(replies) = session.execute(Call::Bulk(steps), patience).await? else {
            return Err(unexpected_reply());
        };
        if replies.len() != frame.len() {
            return Err(unexpected_reply());
        }
        for (wanted, reply) in frame.iter().zip(replies) {
            done.claimed += usize::from(settle(wanted, Ok(reply), &mut done.refused)?);
        }
    }
    Ok(done)
}

/// Returns whether a step succeeded. Counts and prints a refusal. Any other error ends the import.
fn settle(wanted: &LeaseImport, reply: Result<Reply, Failure>, refused: &mut usize) -> Result<bool, Failure> {
    let failure = match reply {
        Ok(Reply::Error(problem)) => Failure::from(problem),
        Ok(_) => return Ok(true),
        Err(failure) => failure,
    };
    if failure.exit != Exit::Refused || failure.code == "forbidden" {
        return Err(failure);
    }
    *refused += 1;
    say(format!("{} of {}: {}", quoted(&wanted.name), wanted.namespace, escaped(&failure.message)));
    Ok(false)
}

fn pin(wanted: &LeaseImport, entity: &str) -> Pin {
    Pin {
        namespace: wanted.namespace.clone(),
        name: wanted.name.clone(),
        entity: entity.to_owned(),
        why: WHY.to_owned(),
        deadline_ms: None,
    }
}

fn claim(wanted: &LeaseImport, seq: u64) -> Option<Claim> {
    let (holder, remaining) = wanted.held.clone()?;
    Some(Claim {
        namespace: wanted.namespace.clone(),
        name: wanted.name.clone(),
        holder,
        instance: Some(JUJU_INSTANCE),
        seq: Some(seq),
        ttl_ms: u64::try_from(remaining.as_millis()).ok(),
        ..Claim::default()
    })
}
