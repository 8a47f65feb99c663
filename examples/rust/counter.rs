//! A critical section on PostgreSQL. If a holder is paused between its read and its write, the
//! fencing token makes the database reject the write, so no update is lost.
//!
//! ```sh
//! tenure serve --dev &
//! export DATABASE_URL=postgres://me@127.0.0.1/test
//! tenure sql --fence-only | cat - examples/counter.sql | psql "$DATABASE_URL"
//! cargo run -p tenure-client --example counter -- alice
//! ```

use std::time::Duration;

use tenure_client::{Acquire, Options, Session};
use tokio::time::sleep;
use tokio_postgres::{Client, NoTls};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let holder = std::env::args().nth(1).ok_or("usage: counter HOLDER")?;
    let session = Session::connect(Options::from_env()?).await?;
    let url = std::env::var("DATABASE_URL").map_err(|_| "set DATABASE_URL")?;
    let (database, connection) = tokio_postgres::connect(&url, NoTls).await?;
    tokio::spawn(connection);
    let acquire = Acquire { ttl: Duration::from_secs(5), ..Acquire::new("counter", &holder) };
    loop {
        let guard = session.hold_queued(acquire.clone()).await?;
        match increment(&database, &holder, guard.token().try_into()?).await {
            Err(error) if error.code().is_some_and(|state| state.code() == "TN001") => {
                println!("{holder} was fenced off by a newer holder");
            }
            result => result?,
        }
        // Dropping the guard releases the lease.
    }
}

async fn increment(database: &Client, holder: &str, token: i64) -> Result<(), tokio_postgres::Error> {
    let value: i64 = database.query_one("SELECT read_counter($1)", &[&token]).await?.get(0);
    println!("{holder} read {value} with token {token}");
    sleep(Duration::from_millis(500)).await;
    database.execute("SELECT write_counter($1, $2)", &[&token, &(value + 1)]).await?;
    println!("{holder} wrote {} with token {token}", value + 1);
    Ok(())
}
