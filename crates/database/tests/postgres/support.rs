//! Helpers that most tests need.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use database::tokio_postgres::SimpleQueryMessage;
use database::{Connection, Error, Postgres, Url};
use loadtest::postgres::temporary::{Options, Server};
use replica::postgres::{Append, AppendOutcome, Database, EntryId, Snapshot};

pub(crate) const WAIT_MAX: Duration = Duration::from_secs(90);

pub(crate) fn url(text: impl AsRef<str>) -> Url {
    Url::parse(text.as_ref()).unwrap()
}

pub(crate) fn lines(text: &str) -> Vec<String> {
    text.lines().map(str::to_owned).collect()
}

pub(crate) fn server_with(settings: &str, hba: &str) -> Server {
    Server::start_with(&Options { settings: lines(settings), hba: lines(hba), ..Options::default() }).unwrap()
}

/// The major version of the server, and so of psql.
pub(crate) fn major_version(server: &Server) -> u32 {
    server.psql("SHOW server_version_num").unwrap().parse::<u32>().unwrap() / 10_000
}

/// Writes a file with this mode, and returns its path.
pub(crate) fn write(folder: &Path, name: &str, text: &str, mode: u32) -> String {
    let path = folder.join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
    path.display().to_string()
}

/// Connects with only these environment variables, and by default without a home folder.
pub(crate) async fn connect(text: &str, variables: &[(&'static str, &str)]) -> Result<Connection, Error> {
    let all = [("HOME", "/nonexistent"), ("PGCONNECT_TIMEOUT", "600")].iter().chain(variables);
    let all: std::collections::BTreeMap<_, _> =
        all.map(|(name, value)| (*name, (*value).to_owned())).collect();
    database::connect_with(&url(text), Box::new(move |name| all.get(name).cloned())).await
}

pub(crate) async fn admin(server: &Server) -> Connection {
    connect(&server.url(), &[]).await.unwrap()
}

pub(crate) async fn open(text: impl AsRef<str>) -> Postgres {
    Postgres::open(&url(text), None).await.unwrap()
}

async fn try_query(connection: &Connection, sql: &str) -> Result<String, Error> {
    let rows = connection.simple_query(sql).await?.into_iter().filter_map(|message| match message {
        SimpleQueryMessage::Row(row) => {
            Some(Vec::from_iter((0..row.len()).map(|at| row.get(at).unwrap_or("NULL"))).join("|"))
        }
        _ => None,
    });
    Ok(Vec::from_iter(rows).join("\n"))
}

/// Returns a line for each row, with `|` between the columns.
pub(crate) async fn query(connection: &Connection, sql: &str) -> String {
    try_query(connection, sql).await.expect(sql)
}

/// Repeats `attempt` until it succeeds.
pub(crate) async fn retry<T, E: std::fmt::Debug>(mut attempt: impl AsyncFnMut() -> Result<T, E>) -> T {
    let start = Instant::now();
    loop {
        match attempt().await {
            Ok(value) => return value,
            Err(error) => assert!(start.elapsed() < WAIT_MAX, "still failing: {error:?}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

pub(crate) async fn wait_for(connection: &Connection, sql: &str, expected: &str) {
    retry(async || match try_query(connection, sql).await {
        Ok(found) if found == expected => Ok(()),
        found => Err(format!("{sql}: expected {expected:?}, found {found:?}")),
    })
    .await;
}

/// Waits until `count` backends have this wait event.
pub(crate) async fn wait_for_backends(connection: &Connection, event: &str, count: usize) {
    let sql = format!("SELECT count(*) FROM pg_stat_activity WHERE wait_event = '{event}'");
    wait_for(connection, &sql, &count.to_string()).await;
}

/// The id of an entry of leader 1 in term 1, or of the log's initial entry.
pub(crate) fn id(index: u64) -> EntryId {
    EntryId { index, term: index.min(1), leader: index.min(1) }
}

/// The append of the entry with [`id`], on the first timeline.
pub(crate) fn entry(index: u64) -> Append {
    Append { after: id(index - 1), term: 1, leader: 1, timeline: 1, body: index.to_be_bytes().into() }
}

pub(crate) async fn commit(store: &Postgres, index: u64) {
    assert_eq!(store.append(entry(index)).await, Ok(AppendOutcome::Committed), "entry {index}");
}

/// Stores the only part of a snapshot, without publishing it.
pub(crate) async fn write_snapshot(store: &Postgres, index: u64) -> Snapshot {
    let snapshot = Snapshot { last: id(index), id: u128::from(index) << 64 | 0xff, parts: 1 };
    store.write_snapshot_part(snapshot.id, 0, vec![0, 255]).await.unwrap();
    snapshot
}
