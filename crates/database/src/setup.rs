//! Prepares a schema for a cluster: creates it if necessary, and checks its owner and the role's
//! privileges.

use std::time::Duration;

use replica::postgres::SCHEMA_VERSION;
use tokio_postgres::types::Type;

use crate::about::{AboutRow, Owner, Purpose};
use crate::connect::{connect, within};
use crate::connection::Connection;
use crate::error::{Error, ErrorKind};
use crate::schema::{qualify, sql_with};
use crate::url::Url;

/// The time limit for all statements of a setup.
pub(crate) const SETUP_TIME_MAX: Duration = Duration::from_secs(30);

/// Empties a schema on which no server has led. Only a leader appends entries with a body. The
/// first check avoids locking the tables of a running cluster.
const RESET: &str = "DO $$ BEGIN
    IF EXISTS (SELECT FROM tenure.log WHERE body <> '') THEN RETURN; END IF;
    LOCK tenure.log IN EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM tenure.log WHERE body <> '') THEN RETURN; END IF;
    DELETE FROM tenure.about; DELETE FROM tenure.snapshots; DELETE FROM tenure.snapshot_parts;
    DELETE FROM tenure.log; INSERT INTO tenure.log VALUES (0, 0, 0, '');
    UPDATE tenure.leaseholders_at SET revision = 0, term = 0;
END $$;";

const MISSING_PRIVILEGES: &str = "SELECT string_agg(privilege, ', ') || ' on ' || name
    FROM unnest($1) name, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) privilege
    WHERE NOT has_table_privilege('tenure.' || name, privilege) GROUP BY name ORDER BY name LIMIT 1";

/// What to do if the schema is missing or has no cluster.
#[derive(Clone, Copy)]
pub(crate) enum IfEmpty<'a> {
    Create,
    /// Fail as [`ErrorKind::NoSchema`], with this remedy.
    Refuse(&'a str),
}

/// Prepares the URL's schema, and returns its owner. Without `cluster`, any cluster is accepted,
/// and a new one gets a random id.
pub(crate) async fn prepare(
    url: &Url,
    purpose: Purpose,
    cluster: Option<u128>,
    if_empty: IfEmpty<'_>,
) -> Result<Owner, Error> {
    let (connection, schema) = (connect(url).await?, url.schema());
    within(SETUP_TIME_MAX, async {
        let names = "SELECT quote_ident(current_user), quote_ident(current_database())";
        let names = connection.query_typed_one(names, &[]).await?;
        let (role, database): (&str, &str) = (names.try_get(0)?, names.try_get(1)?);
        prepare_on(&connection, schema, purpose, cluster, if_empty).await.map_err(|error| match error.kind() {
            ErrorKind::Permission => error.with_remedy(format!(
                "the role should own the schema, best in a database of its own: CREATE DATABASE tenure OWNER {role}. \
                 For a new schema beside others, run in database {database}: \
                 CREATE SCHEMA {schema} AUTHORIZATION {role}. For an existing one, connect as its owner, or run: \
                 GRANT ALL ON SCHEMA {schema} TO {role}; GRANT ALL ON ALL TABLES IN SCHEMA {schema} TO {role}"
            )),
            ErrorKind::NoSchema => error.context(format!("database {database}")),
            _ => error,
        })
    })
    .await
}

async fn prepare_on(
    connection: &Connection,
    schema: &str,
    purpose: Purpose,
    cluster: Option<u128>,
    if_empty: IfEmpty<'_>,
) -> Result<Owner, Error> {
    let new = Owner { cluster: cluster.unwrap_or_else(rand::random), purpose };
    let row = match AboutRow::read(connection, schema, purpose).await {
        Err(error) if error.kind() == ErrorKind::NoSchema => match if_empty {
            IfEmpty::Create => create(connection, schema, new).await?,
            IfEmpty::Refuse(remedy) => {
                let cause = format!("schema {schema} is missing or empty, so it has no cluster");
                return Err(Error::new(ErrorKind::NoSchema, cause).with_remedy(remedy));
            }
        },
        Ok(row) if purpose == Purpose::Restore => {
            row.check_version()?;
            create(connection, schema, new).await?
        }
        row => row?,
    };
    let owner = Owner { cluster: cluster.unwrap_or(row.about.cluster), purpose };
    row.check(owner).map_err(|error| match purpose {
        Purpose::Restore => error.with_remedy(format!(
            "nothing was changed. Restore into another ?schema=, or stop that cluster's servers and run: \
             DROP SCHEMA {schema} CASCADE"
        )),
        Purpose::Store | Purpose::Mirror => error,
    })?;
    check_privileges(connection, schema, purpose).await?;
    Ok(owner)
}

/// Creates what is missing, and records `owner` unless another program came first. It is one
/// message, so a client that stops holds no lock.
async fn create(connection: &Connection, schema: &str, owner: Owner) -> Result<AboutRow, Error> {
    let reset = if owner.purpose == Purpose::Restore { RESET } else { "" };
    let claim = format!(
        "{reset} SET LOCAL synchronous_commit = on;
         INSERT INTO tenure.about (cluster, version, schema_version_min, purpose)
         SELECT '{:032x}', {SCHEMA_VERSION}, {SCHEMA_VERSION}, '{}' WHERE {} ON CONFLICT DO NOTHING;",
        owner.cluster,
        owner.purpose.as_str(),
        owner.purpose.keys().condition
    );
    let created = connection.batch_execute(&sql_with(schema, &claim)).await;
    created.map_err(|error| {
        let error = Error::from(error).context(format!("cannot set up schema {schema}"));
        match error.rollback_code() {
            Some("42P07") => {
                error.with_remedy("another application uses it; choose another ?schema= in the URL")
            }
            _ => error,
        }
    })?;
    AboutRow::read(connection, schema, owner.purpose).await
}

/// Without this check, a missing privilege might first show at a failover or a clean-up.
async fn check_privileges(connection: &Connection, schema: &str, purpose: Purpose) -> Result<(), Error> {
    let mut tables = vec!["leaseholders", "leaseholders_at"];
    if purpose != Purpose::Mirror {
        tables.extend(["log", "servers", "snapshots", "snapshot_parts"]);
    }
    let query = qualify(MISSING_PRIVILEGES, schema);
    let Some(row) = connection.query_typed_opt(&query, &[(&tables, Type::TEXT_ARRAY)]).await? else {
        return Ok(());
    };
    let missing: &str = row.try_get(0)?;
    Err(Error::new(
        ErrorKind::Permission,
        format!("the role lacks the privilege {missing} in schema {schema}"),
    ))
}
