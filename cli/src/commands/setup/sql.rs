//! `tenure sql`: prints the PostgreSQL schema.

use clap::Args;
use command::exit::{Exit, Failure};
use command::output::{json_line, write_out};
use database::{InvalidUrl, SCHEMA_DEFAULT, schema};

/// Print the SQL that creates Tenure's tables and its fencing function in PostgreSQL.
///
/// Servers create their schema themselves. Use this command to review the schema, to create it as
/// another role, or to add the fencing function to an application's database. The script skips what
/// exists already.
#[derive(Debug, Args)]
pub(crate) struct Sql {
    /// The name of the schema, as in ?schema= of the database's URL.
    #[arg(long, value_name = "NAME", default_value = SCHEMA_DEFAULT, value_parser = schema_name)]
    schema: String,
    /// Print only the function fence(resource, token) and its table.
    #[arg(long)]
    fence_only: bool,
    /// Print a JSON object with the fields schema and sql.
    #[arg(long)]
    json: bool,
}

fn schema_name(text: &str) -> Result<String, InvalidUrl> {
    schema::check_name(text).map(|()| text.to_owned())
}

pub(crate) fn sql(args: &Sql) -> Result<Exit, Failure> {
    let mut text = if args.fence_only { schema::fence_sql(&args.schema) } else { schema::sql(&args.schema) };
    if args.json {
        text = json_line(&serde_json::json!({ "schema": args.schema, "sql": text }))?;
    }
    write_out(text.as_bytes())?;
    Ok(Exit::Done)
}
