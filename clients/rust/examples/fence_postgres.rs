//! Changes to PostgreSQL that only a lease's newest holder can make, whatever was paused, delayed
//! or cut off.
//!
//! ```sh
//! tenure serve --dev &
//! tenure sql --fence-only | psql test
//! cargo run -p tenure-client --example fence_postgres -- 'host=/var/run/postgresql user=me dbname=test' alice
//! ```
//!
//! Each transaction shows its token to the function `tenure.fence` **before its first read**. From
//! then on, every lower token is rejected. A token that comes only with the write is too late: a
//! holder that was paused after its read could overwrite what the next holder has written
//! meanwhile.
//!
//! Start it twice, stop the first with SIGSTOP, let the second take over, and wake the first: its
//! transaction is rejected, and no increment is lost. docs/guide/fencing.md explains the rule.

use std::time::Duration;

use tenure_client::{Acquire, Options, Session};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, NoTls};

const LEASE: &str = "example/writer";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(database), Some(holder)) = (arguments.next(), arguments.next()) else {
        return Err("give a PostgreSQL connection string, and a name that no other process has".into());
    };
    let session = Session::connect(Options::from_env()?).await?;
    let mut database = open(&database.parse()?).await?;

    let acquire = Acquire { ttl: Duration::from_secs(5), ..Acquire::new(LEASE, &holder) };
    let guard = session.hold(acquire).await?;
    for _ in 1..=10 {
        // The check saves a round trip. It does not protect the table: the token does.
        if !guard.is_held() {
            break;
        }
        let count = increment(&mut database, guard.token()).await?;
        println!("{holder}: wrote {count} under token {}", guard.token());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    guard.release().await?;
    Ok(())
}

/// Connects, and creates a table to protect.
pub(crate) async fn open(config: &Config) -> Result<Client, tokio_postgres::Error> {
    let (database, connection) = config.connect(NoTls).await?;
    tokio::spawn(connection);
    let table = "SELECT pg_advisory_lock(1);
        CREATE TABLE IF NOT EXISTS counter (one boolean PRIMARY KEY DEFAULT true CHECK (one), count bigint NOT NULL);
        INSERT INTO counter VALUES (true, 0) ON CONFLICT DO NOTHING;
        SELECT pg_advisory_unlock(1)";
    database.batch_execute(table).await?;
    Ok(database)
}

/// Adds one to the counter as the holder of `token`, and returns the new count. Rejected with
/// SQLSTATE TN001 if a higher token was shown.
pub(crate) async fn increment(database: &mut Client, token: u64) -> Result<i64, Box<dyn std::error::Error>> {
    // PostgreSQL's bigint has 63 bits. Tokens need the 64th in the last third of this century.
    let token = i64::try_from(token)?;
    loop {
        match try_increment(database, token).await {
            // Under REPEATABLE READ or SERIALIZABLE, another transaction came first: nothing was
            // done.
            Err(error) if error.code() == Some(&SqlState::T_R_SERIALIZATION_FAILURE) => {}
            result => return Ok(result?),
        }
    }
}

async fn try_increment(database: &mut Client, token: i64) -> Result<i64, tokio_postgres::Error> {
    let transaction = database.transaction().await?;
    // First, and in a statement of its own: what follows reads what earlier holders have committed.
    transaction.execute("SELECT tenure.fence($1, $2)", &[&LEASE, &token]).await?;
    let count: i64 = transaction.query_one("SELECT count FROM counter", &[]).await?.get(0);
    let count = count + 1;
    transaction.execute("UPDATE counter SET count = $1", &[&count]).await?;
    transaction.commit().await?;
    Ok(count)
}
