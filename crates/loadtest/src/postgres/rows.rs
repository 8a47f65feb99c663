//! The comparator `postgres-rows`: leases as a team would implement them directly in PostgreSQL.
//!
//! A lease is one row, and expires by the database's clock. A claim or extend is one prepared
//! statement, one round trip and one transaction. The holders of a process share a connection pool.
//!
//! The SQL avoids the usual costs. A denied claim only reads, so it waits for no disk sync. No
//! index covers `expires_at`, and pages have free space, so an extend is a HOT update.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use database::tokio_postgres::types::ToSql;
use database::tokio_postgres::{Row, Statement};
use database::{Connection, Url};
use futures_util::future::try_join_all;
use tokio::sync::Semaphore;

use super::{Database, Store};
use crate::{RunError, broken};

/// The default number of connections of all holders together. Many concurrent commits share one
/// disk sync, and this number fits into PostgreSQL's default of 100 `max_connections`.
pub const POOL: usize = 64;

const TABLE: &str = "
    CREATE SEQUENCE {schema}.tokens;
    CREATE TABLE {schema}.leases (
        name text COLLATE \"C\" PRIMARY KEY, holder text NOT NULL,
        token bigint NOT NULL, expires_at timestamptz NOT NULL
    ) WITH (fillfactor = 70)";

/// The update draws its token after it has locked the row, so that the tokens of a lease rise.
const CLAIM: &str = "
    INSERT INTO {schema}.leases AS old
    SELECT $1::text, $2::text, nextval('{schema}.tokens'), now() + make_interval(secs => $3)
    WHERE NOT EXISTS (SELECT FROM {schema}.leases WHERE name = $1 AND expires_at > now())
    ON CONFLICT (name) DO UPDATE
    SET holder = excluded.holder, token = nextval('{schema}.tokens'), expires_at = excluded.expires_at
    WHERE old.expires_at <= now() RETURNING token";

const EXTEND: &str = "
    UPDATE {schema}.leases SET expires_at = now() + make_interval(secs => $3)
    WHERE name = $1 AND token = $2 AND expires_at > now() RETURNING token";

const REMAINING: &str = "
    SELECT extract(epoch FROM expires_at - now())::float8 FROM {schema}.leases
    WHERE name = $1 AND expires_at > now()";

const HELD: &str =
    "SELECT name, token FROM {schema}.leases WHERE starts_with(name, $1) AND expires_at > now()";

/// The statements that each connection prepares, in the order of [`Query`].
const QUERIES: [&str; 4] = [CLAIM, EXTEND, REMAINING, HELD];

#[derive(Clone, Copy)]
enum Query {
    Claim,
    Extend,
    Remaining,
    Held,
}

/// Creates the table in a scratch schema.
pub fn create(store: &Store) -> Result<Database, RunError> {
    let database = Database::scratch(store)?;
    database.execute(&TABLE.replace("{schema}", database.url.schema()))?;
    Ok(database)
}

/// Describes the comparator in a report.
pub fn version(database: &Database, pool: usize) -> Result<String, RunError> {
    Ok(format!("rows in {}, pool of {pool}", database.version()?))
}

/// A connection pool for the holders of one thread. Each connection runs one statement at a time.
pub struct Pool {
    url: Url,
    /// One permit for each connection. Callers are served in order.
    permits: Semaphore,
    idle: RefCell<Vec<(Connection, Vec<Statement>)>>,
}

impl Pool {
    /// Opens all connections now, so that no measured call pays for one.
    pub async fn open(url: &Url, size: usize) -> Result<Pool, RunError> {
        let idle = RefCell::new(try_join_all((0..size).map(|_| connect(url))).await?);
        Ok(Pool { url: url.clone(), permits: Semaphore::new(size), idle })
    }

    /// Returns the new token, or `None` if the lease is held.
    pub async fn claim(&self, name: &str, holder: &str, ttl: Duration) -> Result<Option<u64>, RunError> {
        Ok(self.query(Query::Claim, &[&name, &holder, &ttl.as_secs_f64()]).await?.first().map(token))
    }

    /// Returns false if the grant has ended.
    pub async fn extend(&self, name: &str, token: u64, ttl: Duration) -> Result<bool, RunError> {
        Ok(!self.query(Query::Extend, &[&name, &token.cast_signed(), &ttl.as_secs_f64()]).await?.is_empty())
    }

    /// The time until the lease expires, or `None` if it is free.
    pub(crate) async fn remaining(&self, name: &str) -> Result<Option<Duration>, RunError> {
        Ok(self
            .query(Query::Remaining, &[&name])
            .await?
            .first()
            .map(|row| Duration::from_secs_f64(row.get(0))))
    }

    /// Lists the held leases under `prefix`, with their tokens.
    pub async fn list(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        Ok(self
            .query(Query::Held, &[&prefix])
            .await?
            .iter()
            .map(|row| (row.get("name"), token(row)))
            .collect())
    }

    /// A failed or cancelled query closes its connection, and a later query opens a new one.
    async fn query(&self, query: Query, values: &[&(dyn ToSql + Sync)]) -> Result<Vec<Row>, RunError> {
        let _permit = self.permits.acquire().await;
        let idle = self.idle.borrow_mut().pop().filter(|(connection, _)| !connection.is_closed());
        let (connection, statements) = match idle {
            Some(idle) => idle,
            // Boxed, because this large future would otherwise be part of every call.
            None => Box::pin(connect(&self.url)).await?,
        };
        let rows = connection.query(&statements[query as usize], values).await?;
        self.idle.borrow_mut().push((connection, statements));
        Ok(rows)
    }
}

async fn connect(url: &Url) -> Result<(Connection, Vec<Statement>), RunError> {
    let connection = database::connect(url).await.map_err(broken)?;
    let queries = QUERIES.map(|sql| sql.replace("{schema}", url.schema()));
    let statements = try_join_all(queries.iter().map(|sql| connection.prepare(sql))).await?;
    Ok((connection, statements))
}

fn token(row: &Row) -> u64 {
    row.get::<_, i64>("token").cast_unsigned()
}

#[cfg(test)]
mod slow {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn lease_has_one_holder_until_it_expires() {
        if support::skip_without("initdb") {
            return;
        }
        let database = create(&Store::Temporary).unwrap();
        let race = async |pool: &Pool| {
            let claims = try_join_all((0..32).map(|_| pool.claim("a", "holder", HOUR))).await.unwrap();
            let winners: Vec<u64> = claims.into_iter().flatten().collect();
            assert_eq!(winners.len(), 1);
            winners[0]
        };
        crate::on_one_thread(async {
            let pool = Pool::open(&database.url, 8).await?;
            let first = race(&pool).await;
            assert!(pool.remaining("a").await? > Some(HOUR / 2));
            assert!(pool.extend("a", first, Duration::ZERO).await?);
            assert_eq!(pool.remaining("a").await?, None);
            assert!(!pool.extend("a", first, HOUR).await?, "the grant has expired");
            let second = race(&pool).await;
            assert!(second > first);
            assert!(!pool.extend("a", first, HOUR).await?, "the token is stale");
            assert_eq!(pool.list("a").await?, [("a".to_owned(), second)].into());
            Ok(())
        })
        .unwrap();
    }
}
