//! The SQL that creates a schema. Servers run it, and `tenure sql` prints it.
//!
//! Each script is one transaction. It skips what exists, so it locks no table of a running cluster.

use postgres_protocol::escape::{escape_identifier, escape_literal};

use crate::parameters::{InvalidUrl, Parameters};
use crate::url::SCHEMA_DEFAULT;

const BEGIN: &str = include_str!("../sql/begin.sql");
const TABLES: &str = include_str!("../sql/tables.sql");
const FENCE: &str = include_str!("../sql/fence.sql");

/// Checks the name of a schema.
///
/// # Errors
/// `schema` is not a lowercase SQL identifier.
pub fn check_name(schema: &str) -> Result<(), InvalidUrl> {
    Parameters::default().set("schema", schema)
}

/// The script that creates all tables and the function `fence`. `schema` must pass [`check_name`].
pub fn sql(schema: &str) -> String {
    sql_with(schema, "")
}

/// The script that creates only the function `fence` and its table.
pub fn fence_sql(schema: &str) -> String {
    qualify(&format!("{BEGIN}{FENCE}COMMIT;\n"), schema)
}

/// The whole script, with more `statements` in its transaction.
pub(crate) fn sql_with(schema: &str, statements: &str) -> String {
    qualify(&format!("{BEGIN}{TABLES}{FENCE}{statements}COMMIT;\n"), schema)
}

/// Rewrites SQL for the schema `tenure` to use `schema`. The name is quoted because it may be a
/// keyword. `sql` must not contain data, which would be rewritten too.
pub(crate) fn qualify(sql: &str, schema: &str) -> String {
    if schema == SCHEMA_DEFAULT {
        return sql.to_owned();
    }
    let identifier = escape_identifier(schema);
    sql.replace("'tenure'", &escape_literal(schema))
        .replace("tenure.", &format!("{identifier}."))
        .replace("SCHEMA tenure", &format!("SCHEMA {identifier}"))
}
