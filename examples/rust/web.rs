//! A replica of a web service with a leader, a lock in a request, and a scheduled job.
//!
//! ```sh
//! tenure serve --dev &
//! export DATABASE_URL=postgres://me@127.0.0.1/test
//! psql "$DATABASE_URL" -f examples/web.sql
//! PORT=8080 cargo run -p tenure-client --example web
//! ```

use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use tenure_client::{Acquire, Options, ScheduledRun, Session, Term, lease_name};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Semaphore;
use tokio_postgres::NoTls;
use tokio_postgres::types::ToSql;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Outcome {
    let session = Session::open(Options::from_env()?)?;
    let election = session.election("billing/leader");
    let job = session
        .schedule("billing/report", "* * * * *", "UTC")
        .attempts(4)
        .retry_after(Duration::from_secs(5))
        .finish_within(Duration::from_secs(20));
    let routes = Router::new()
        .route("/charge/{account}", post(handle_charge).with_state(session.clone()))
        .route("/healthz", get(healthz).with_state(session.clone()));
    let port = std::env::var("PORT").unwrap_or("8080".into());
    let listener = TcpListener::bind(format!("127.0.0.1:{port}")).await?;
    tokio::try_join!(
        election.lead(sigterm()?, sweep),
        async { Ok(job.run(sigterm()?, report).await?) },
        async { Ok(axum::serve(listener, routes).with_graceful_shutdown(sigterm()?).await?) },
    )?;
    session.close().await;
    Ok(())
}

fn sigterm() -> Outcome<impl Future<Output = ()>> {
    let mut signals = signal(SignalKind::terminate())?;
    Ok(async move {
        signals.recv().await;
    })
}

async fn sweep(term: Term) -> Outcome {
    loop {
        execute("INSERT INTO sweeps VALUES ($1)", &[&i64::try_from(term.token())?]).await?;
        if tokio::time::timeout(Duration::from_secs(1), term.cancelled()).await.is_ok() {
            return Ok(());
        }
    }
}

async fn report(run: ScheduledRun) -> Outcome {
    execute("INSERT INTO reports VALUES ($1, $2)", &[&run.key(), &i64::try_from(run.token())?]).await
}

async fn charge(session: Session, account: String) -> Outcome {
    let holder = session.default_holder().await?;
    let acquire = Acquire::new(lease_name("billing", &["account", &account]), holder);
    let acquire = Acquire { timeout: Some(Duration::from_secs(30)), ..acquire };
    session.with_lock(acquire, |term| debit(&account, term)).await
}

async fn debit(account: &str, term: Term) -> Outcome {
    execute("INSERT INTO charges VALUES ($1, $2)", &[&account, &i64::try_from(term.token())?]).await
}

async fn handle_charge(State(session): State<Session>, Path(account): Path<String>) -> StatusCode {
    // axum drops a handler if its caller hangs up. A task keeps the lock until the statement ends.
    let task = tokio::spawn(charge(session, account.clone()));
    if let Err(error) = task.await.unwrap_or_else(|panic| Err(panic.into())) {
        eprintln!("the charge of {account} failed: {error}");
        return StatusCode::SERVICE_UNAVAILABLE;
    }
    StatusCode::OK
}

async fn healthz(State(session): State<Session>) -> StatusCode {
    if session.health().healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

async fn execute(statement: &str, values: &[&(dyn ToSql + Sync)]) -> Outcome {
    static CONNECTIONS: Semaphore = Semaphore::const_new(10);
    let _permit = CONNECTIONS.acquire().await?;
    // The driver's `Display` leaves out the cause.
    let with_cause = |error| format!("{error:?}");
    let url = std::env::var("DATABASE_URL")?;
    let (database, connection) = tokio_postgres::connect(&url, NoTls).await.map_err(with_cause)?;
    tokio::spawn(connection);
    database.execute(statement, values).await.map_err(with_cause)?;
    Ok(())
}
