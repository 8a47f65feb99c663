//! The commands that need only the store's URL: `tenure login` and `tenure init --sidecar`.

use auth::identity::{LOGIN_LIFETIME, log_in};
use clap::Args;
use command::connect::runtime;
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, json_line, say, write_out};
use database::Url;
use member::error::{DatabaseError, ServeError};

use super::serve::store_url;

const VARIABLE: &str = "TENURE_STORE_URL";

/// Print an operator's token for a cluster in PostgreSQL. It lasts an hour.
///
/// The proof is that the store's URL can write the cluster's schema. Every server of the cluster
/// accepts the token. Put it into TENURE_CREDENTIAL, or paste it into the dashboard.
#[derive(Debug, Args)]
pub(crate) struct Login {
    /// The cluster's database [default: TENURE_STORE_URL].
    #[arg(long, value_name = "URL")]
    store: Option<String>,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn login(args: &Login) -> Result<Exit, Failure> {
    let url = given_url(args.store.as_deref())?;
    let token = runtime()?.block_on(log_in(&url)).map_err(failure)?.reveal();
    let text = if args.json.json {
        json_line(&serde_json::json!({"token": token, "expires_in_ms": LOGIN_LIFETIME.as_secs() * 1_000}))?
    } else {
        format!("{token}\n")
    };
    write_out(text.as_bytes())?;
    Ok(Exit::Done)
}

/// Creates a cluster in the database, and no folder.
pub(super) fn init_sidecars(store: Option<&str>) -> Result<Exit, Failure> {
    let url = given_url(store)?;
    let cluster = runtime()?.block_on(database::create_cluster(&url)).map_err(failure)?;
    say(format!(
        "created cluster {cluster:032x} in {}. Beside each application, set {VARIABLE} and run:",
        url.location()
    ));
    write_out(b"  tenure serve --app NAME --access-file FILE\n")?;
    Ok(Exit::Done)
}

fn given_url(flag: Option<&str>) -> Result<Url, Failure> {
    if let Some(text) = flag {
        return store_url(text);
    }
    let text = std::env::var(VARIABLE)
        .map_err(|_| Failure::usage(format!("no database is named: set {VARIABLE}, or give --store URL")))?;
    text.parse().map_err(|error| Failure::usage(format!("{VARIABLE} is invalid: {error}")))
}

fn failure(error: database::Error) -> Failure {
    ServeError::from(DatabaseError::from(error)).into()
}
