//! The example's recipe on a real PostgreSQL: only the newest holder changes anything, and no
//! change is lost.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    dead_code,
    reason = "a test fails by panicking; the example's main is not run"
)]

#[path = "../examples/fence_postgres.rs"]
mod example;

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio_postgres::error::SqlState;

/// A PostgreSQL server on a socket in a folder of its own, ended with the test.
struct Postgres {
    server: Child,
    folder: tempfile::TempDir,
}

/// Debian installs the server's programs outside `PATH`, in one folder per version.
fn programs() -> PathBuf {
    let versions = std::fs::read_dir("/usr/lib/postgresql").expect("PostgreSQL is installed: ./test does it");
    let newest = versions.map(|version| version.unwrap().path()).max().expect("a version of PostgreSQL");
    newest.join("bin")
}

/// PostgreSQL refuses to run as root: then it runs as the user that Debian's package made.
fn as_its_user(program: PathBuf) -> Command {
    match std::fs::metadata("/proc/self").map(|me| std::os::unix::fs::MetadataExt::uid(&me)) {
        Ok(0) => {
            let mut command = Command::new("setpriv");
            command.args(["--reuid=postgres", "--regid=postgres", "--clear-groups"]).arg(program);
            command
        }
        _ => Command::new(program),
    }
}

impl Postgres {
    fn start() -> Postgres {
        let folder = tempfile::tempdir().unwrap();
        std::fs::set_permissions(folder.path(), std::fs::Permissions::from_mode(0o777)).unwrap();
        let data = folder.path().join("data");
        let mut initdb = as_its_user(programs().join("initdb"));
        initdb.arg("--pgdata").arg(&data).args(["--username=me", "--auth=trust", "--no-sync"]);
        let made = initdb.output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        let mut postgres = as_its_user(programs().join("postgres"));
        // Listen only on a Unix socket in a private folder, so that no port can conflict.
        postgres.arg("-D").arg(&data).arg("-k").arg(folder.path()).args(["-h", "", "-F"]);
        let server = postgres.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        Postgres { server, folder }
    }

    fn config(&self) -> tokio_postgres::Config {
        let mut config = tokio_postgres::Config::new();
        config.host_path(self.folder.path()).user("me").dbname("postgres");
        config
    }

    async fn open(&self) -> tokio_postgres::Client {
        let began = Instant::now();
        loop {
            match example::open(&self.config()).await {
                Ok(client) => return client,
                Err(error) => assert!(began.elapsed() < Duration::from_secs(30), "{error}"),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // A fast shutdown; killed with -9 it would leave shared memory behind.
        let pid = self.server.id().to_string();
        let _ = Command::new("kill").args(["-INT", &pid]).status();
        let _ = self.server.wait();
    }
}

fn refusal<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a str> {
    error.downcast_ref::<tokio_postgres::Error>()?.code().map(SqlState::code)
}

async fn count(database: &tokio_postgres::Client) -> i64 {
    database.query_one("SELECT count FROM counter", &[]).await.unwrap().get(0)
}

/// Ten holders overtake each other until 50 increments have succeeded. Each attempt is a new grant.
async fn contend(postgres: &Postgres, isolation: &str) {
    let tokens = Arc::new(AtomicU64::new(0));
    let mut holders = tokio::task::JoinSet::new();
    for _ in 0..10 {
        let mut database = postgres.open().await;
        let level = format!("SET default_transaction_isolation = '{isolation}'");
        database.batch_execute(&level).await.unwrap();
        let tokens = Arc::clone(&tokens);
        holders.spawn(async move {
            let mut done = 0;
            while done < 5 {
                let token = tokens.fetch_add(1, Ordering::Relaxed) + 1;
                // Between its grant and its first statement, others are granted the lease.
                tokio::task::yield_now().await;
                match example::increment(&mut database, token).await {
                    Ok(_) => done += 1,
                    Err(error) => assert_eq!(refusal(error.as_ref()), Some("TN001"), "{error}"),
                }
            }
        });
    }
    holders.join_all().await;
    assert_eq!(count(&postgres.open().await).await, 50, "{isolation}");
}

#[tokio::test]
async fn fifty_contended_increments_are_all_kept() {
    contend(&Postgres::start(), "read committed").await;
    contend(&Postgres::start(), "repeatable read").await;
}

#[tokio::test]
async fn holder_overtaken_after_its_read_writes_nothing() {
    let postgres = Postgres::start();
    let (mut old, mut new) = (postgres.open().await, postgres.open().await);
    // The old holder reads in one transaction and is paused before it writes in another.
    assert_eq!(example::increment(&mut old, 7).await.unwrap(), 1);
    assert_eq!(example::increment(&mut new, 9).await.unwrap(), 2);
    let error = example::increment(&mut old, 7).await.unwrap_err();
    assert_eq!(refusal(error.as_ref()), Some("TN001"), "{error}");
    assert_eq!(count(&new).await, 2);
}

#[tokio::test]
async fn higher_token_waits_for_the_transaction_under_way() {
    let postgres = Postgres::start();
    let (mut old, mut new) = (postgres.open().await, postgres.open().await);
    let watcher = postgres.open().await;
    let paused = old.transaction().await.unwrap();
    paused.batch_execute("SELECT tenure.fence('example/writer', 7)").await.unwrap();
    let newer =
        tokio::spawn(async move { example::increment(&mut new, 9).await.map_err(|error| error.to_string()) });
    let waits = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
    while watcher.query_one(waits, &[]).await.unwrap().get::<_, i64>(0) == 0 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    paused.batch_execute("UPDATE counter SET count = count + 1").await.unwrap();
    paused.commit().await.unwrap();
    assert_eq!(newer.await.unwrap(), Ok(2), "it reads what the old holder has committed");
}

#[test]
fn documentation_has_the_tested_function() {
    let page = include_str!("../../../docs/fencing.md");
    assert!(page.contains(include_str!("../examples/fence_postgres.sql")), "copy the file into the page");
}
