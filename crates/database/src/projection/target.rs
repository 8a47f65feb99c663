//! The statements on `leaseholders` and `leaseholders_at`.
//!
//! Each is a simple query with its settings in front. PostgreSQL runs such a message as one
//! transaction, and does not wait for the client while it holds a lock.

use std::str::FromStr;
use std::time::Duration;

use lease::Token;
use postgres_protocol::escape::escape_literal;
use tokio_postgres::{SimpleQueryMessage, SimpleQueryRow};

use super::changes::{Changes, Charset, RowKey, to_json};
use crate::about::{Owner, Purpose};
use crate::connect::within;
use crate::error::{Error, ErrorKind};
use crate::keys::Keys;
use crate::schema::qualify;
use crate::session::Session;
use crate::setup::{IfEmpty, prepare};
use crate::url::Url;

/// A connection that is silent for this long is replaced.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Commits do not wait for the disk or a standby: a lost commit also loses its cursor, and the next
/// write notices that.
const SETTINGS: &str = "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL synchronous_commit = off;
    SET LOCAL lock_timeout = '2s'; SET LOCAL statement_timeout = '8s';";

/// Applies the rows of `input` if `moved` has a row. Equal rows are skipped before the insert,
/// which would lock them and so write to their pages.
const APPLY: &str = "changes AS (
        SELECT namespace, name, holder, token, value,
            now() - age * interval '1 ms' AS granted_at, ttl * interval '1 ms' AS ttl
        FROM moved, input, json_to_recordset(input.list)
            AS c(namespace text, name text, holder text, token bigint, value text, age bigint, ttl bigint)),
    deleted AS (DELETE FROM tenure.leaseholders h USING changes c
        WHERE c.holder IS NULL AND h.namespace = c.namespace AND h.name = c.name),
    written AS (INSERT INTO tenure.leaseholders AS stored (namespace, name, holder, token, value, granted_at, ttl)
        SELECT * FROM changes c WHERE c.holder IS NOT NULL AND (
            SELECT (h.holder, h.token, h.value, h.ttl) IS NOT DISTINCT FROM (c.holder, c.token, c.value, c.ttl)
            FROM tenure.leaseholders h WHERE h.namespace = c.namespace AND h.name = c.name) IS NOT TRUE
        ON CONFLICT (namespace, name) DO UPDATE
        SET holder = excluded.holder, token = excluded.token, value = excluded.value, ttl = excluded.ttl,
            granted_at = CASE stored.token WHEN excluded.token THEN stored.granted_at ELSE excluded.granted_at END)
    SELECT 1 FROM moved";

/// The row of `leaseholders_at`. Every write changes it, so it identifies the table's contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cursor {
    /// The last event that the table includes. During a comparison, a unique negative number.
    pub(super) revision: i64,
    /// The writer's term.
    pub(super) term: u64,
}

/// The schema that a projection writes to.
pub(super) struct Target {
    url: Url,
    owner: Owner,
    session: Session,
}

impl Target {
    pub(super) fn new(url: Url, owner: Owner) -> Target {
        Target { session: Session::new(&url, owner), url, owner }
    }

    /// Checks the schema; for a mirror, creates the schema if necessary. Then sets the cursor,
    /// which makes the writes of an earlier leader fail.
    pub(super) async fn take_over(&self, cursor: Cursor) -> Result<Charset, Error> {
        // A new term may follow a failover of the database.
        self.session.reconnect();
        if self.owner.purpose == Purpose::Mirror {
            prepare(&self.url, Purpose::Mirror, Some(self.owner.cluster), IfEmpty::Create).await?;
        }
        let sql = format!(
            "INSERT INTO tenure.leaseholders_at (revision, term) SELECT {}, {} WHERE {}
             ON CONFLICT (one) DO UPDATE SET revision = excluded.revision, term = excluded.term
             RETURNING current_setting('server_encoding')",
            cursor.revision,
            cursor.term,
            self.owner_condition()
        );
        match self.query(self.qualify(&sql)).await?.first().and_then(|row| row.get(0)) {
            Some("UTF8" | "SQL_ASCII") => Ok(Charset::Unicode),
            Some(_) => Ok(Charset::Ascii),
            None => Err(Error::new(
                ErrorKind::OtherCluster,
                format!("schema {} no longer belongs to this cluster", self.url.schema()),
            )),
        }
    }

    /// Whether the table is still at `cursor`.
    pub(super) async fn is_at(&self, cursor: Cursor) -> Result<bool, Error> {
        let sql = format!("SELECT 1 FROM tenure.leaseholders_at WHERE {}", self.cursor_condition(cursor));
        Ok(!self.query(self.qualify(&sql)).await?.is_empty())
    }

    /// Atomically applies `changes` and moves the cursor. Does nothing and returns false if the
    /// table is not at `from`.
    pub(super) async fn write(
        &self,
        from: Cursor,
        revision: i64,
        changes: &Changes,
        charset: Charset,
    ) -> Result<bool, Error> {
        let condition = self.cursor_condition(from);
        let statement = self.qualify(&format!(
            "moved AS (UPDATE tenure.leaseholders_at SET revision = {revision} WHERE {condition} RETURNING 1), {APPLY}"
        ));
        let list = escape_literal(&to_json(changes, charset));
        Ok(!self.query(format!("WITH input AS (SELECT {list}::json AS list), {statement}")).await?.is_empty())
    }

    /// Reads up to `limit` rows after `after`, in the order of the database's collation.
    pub(super) async fn rows(
        &self,
        after: Option<&RowKey>,
        limit: usize,
    ) -> Result<Vec<(RowKey, Token)>, Error> {
        let mut sql = self.qualify("SELECT namespace, name, token FROM tenure.leaseholders");
        if let Some((namespace, name)) = after {
            sql += &format!(
                " WHERE (namespace, name) > ({}, {})",
                escape_literal(namespace),
                escape_literal(name)
            );
        }
        let rows = self.query(format!("{sql} ORDER BY namespace, name LIMIT {limit}")).await?;
        let token = |row| column::<i64>(row, 2).map(|token| Token::from_u64(token.cast_unsigned()));
        rows.iter().map(|row| Ok(((column(row, 0)?, column(row, 1)?), token(row)?))).collect()
    }

    /// A schema can get another owner, or lose its keys, while a connection stays open.
    fn owner_condition(&self) -> String {
        let (cluster, purpose) = (self.owner.cluster, self.owner.purpose.as_str());
        format!(
            "EXISTS (SELECT FROM tenure.about WHERE cluster = '{cluster:032x}' AND purpose = '{purpose}')
             AND {} AND {}",
            Keys::PROJECTION.condition,
            self.owner.purpose.keys().condition
        )
    }

    fn cursor_condition(&self, Cursor { revision, term }: Cursor) -> String {
        format!("revision = {revision} AND term = {term} AND {}", self.owner_condition())
    }

    fn qualify(&self, sql: &str) -> String {
        qualify(sql, self.url.schema())
    }

    async fn query(&self, sql: String) -> Result<Vec<SimpleQueryRow>, Error> {
        let sql = format!("{SETTINGS} {sql}");
        let call = self.session.run(|connection| async move { Ok(connection.simple_query(&sql).await?) });
        let rows = within(SILENCE_MAX, call).await?.into_iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row),
            _ => None,
        });
        Ok(rows.collect())
    }
}

fn column<T: FromStr>(row: &SimpleQueryRow, index: usize) -> Result<T, Error> {
    let value = row.try_get(index)?.and_then(|text| text.parse().ok());
    value.ok_or_else(|| Error::new(ErrorKind::Statement, "the columns of leaseholders were altered"))
}
