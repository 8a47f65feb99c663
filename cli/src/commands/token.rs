//! `tenure token`: manages bearer tokens.
//!
//! The secret is generated here and printed once. The cluster stores only its hash.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use api::wire::{Call, ChangeTokens, CreateToken, Reply, TokenChange, TokenView, Tokens};
use clap::{Args, Subcommand};
use server::Secret;

use crate::connect::{AdminArgs, unexpected_reply};
use crate::exit::{Exit, Failure};
use crate::output::{JsonFlag, format_millis, print, say};
use crate::parse;

/// The values of `--role`.
const ROLES: [&str; 7] = ["app", "unit", "app-admin", "reader", "operator", "auditor", "backup"];

/// Create, list and revoke the bearer tokens of clients.
#[derive(Debug, Args)]
pub(crate) struct Token {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a bearer token and print it. It cannot be shown again.
    ///
    /// An app is a service with replicas. An app named billing can hold and read billing and the
    /// leases below it, such as billing/leader, under any holder name.
    ///
    /// A unit can claim, extend and wait for its own leases, under its own name only. For example,
    /// mysql/0 can claim mysql and mysql/backup.
    ///
    /// An app-admin can read, pin and revoke all leases in its namespace. An app-admin named mysql
    /// can also claim mysql and the leases below it for any unit of mysql.
    ///
    /// A reader can read its namespace, and an auditor can read everything. An operator can do
    /// everything. The backup role can only take backups.
    Create {
        /// The client's name. For a unit, its holder name; for an app or app-admin, its application.
        principal: String,
        /// The client's role.
        #[arg(long, value_parser = ROLES)]
        role: String,
        /// Restrict the token to this namespace. Required for app, unit and app-admin.
        #[arg(short, long, value_parser = parse::namespace())]
        namespace: Option<String>,
        /// Restrict an app or a unit to this lease and those below it. Repeat it to give an app
        /// several [default: its application, such as mysql for mysql/0].
        #[arg(long)]
        lease: Vec<String>,
        /// How long the token is valid [default: until it is revoked].
        #[arg(long, value_name = "TIME", value_parser = parse::bearer_token_lifetime())]
        expires: Option<Duration>,
        /// Allow this token N claims per second at each member, in bursts of up to 5 times N
        /// [default: no limit].
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
        claims_per_second: Option<u32>,
        /// Write the token to this new file, with mode 0600, and print only its id.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// List the tokens, without their secrets.
    ///
    /// Columns: ID; PRINCIPAL; ROLE; NAMESPACE and LEASE (a dash if not set; commas separate several); GOOD (the remaining
    /// validity, or always, expired or revoked).
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Invalidate a token and close its sessions, within a second. It stays in the list.
    Revoke {
        /// The token's id from `tenure token list`: 16 hexadecimal digits.
        id: String,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Invalidate a token and remove it from the list.
    Forget {
        /// The token's id from `tenure token list`: 16 hexadecimal digits.
        id: String,
        #[command(flatten)]
        admin: AdminArgs,
    },
}

/// The `--json` output of `token create`.
#[derive(serde::Serialize)]
struct CreateOutput<'a> {
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<&'a str>,
}

pub(crate) fn token(args: &Token) -> Result<Exit, Failure> {
    match &args.command {
        Command::List { admin } => show(&call_tokens(admin, None)?, admin.json),
        Command::Revoke { id, admin } => {
            call_tokens(admin, Some(TokenChange::Revoke { id: id.clone() }))?;
            say(format!("revoked token {id}"));
            Ok(Exit::Done)
        }
        Command::Forget { id, admin } => {
            call_tokens(admin, Some(TokenChange::Forget { id: id.clone() }))?;
            say(format!("removed token {id}; it is no longer valid"));
            Ok(Exit::Done)
        }
        Command::Create { principal, role, namespace, lease, expires, claims_per_second, out, admin } => {
            if role == "app" && namespace.is_none() {
                return Err(Failure::usage(
                    "the role app needs a namespace; give --namespace, such as --namespace default",
                ));
            }
            if lease.len() > 1 && role != "app" {
                return Err(Failure::usage(format!(
                    "--lease is given {} times, but only the role app may have several; give it once",
                    lease.len()
                )));
            }
            let secret = Secret::draw();
            // Save the secret first, so that a write error does not leave a valid but unusable
            // token.
            out.as_deref().map(|path| save(path, &secret)).transpose()?;
            let create = CreateToken {
                id: secret.id().to_string(),
                hash: secret.hash_hex(),
                principal: principal.clone(),
                role: role.clone(),
                namespace: namespace.clone(),
                lease: lease.first().filter(|_| lease.len() == 1).cloned(),
                leases: (lease.len() > 1).then(|| lease.clone()),
                valid_for_ms: expires.map(|lifetime| lifetime.as_millis() as u64),
                claims_per_second: *claims_per_second,
            };
            let made = call_tokens(admin, Some(TokenChange::Create(create)));
            if let (Err(failure), Some(path)) = (&made, out)
                && failure.exit != Exit::Unknown
            {
                // We just created this file, and its token was never registered.
                let _ = std::fs::remove_file(path);
            }
            made?;
            print_token(&secret, out.as_deref(), admin.json)
        }
    }
}

fn print_token(secret: &Secret, out: Option<&Path>, json: JsonFlag) -> Result<Exit, Failure> {
    let text = secret.reveal();
    let id = secret.id().to_string();
    let (title, shown) = if out.is_some() { ("ID", &id) } else { ("TOKEN", &text) };
    let made = CreateOutput { id: id.clone(), token: out.is_none().then_some(text.as_str()) };
    print(json.format(), &[title], &[vec![shown.clone()]], &made)?;
    match out {
        Some(path) => say(format!(
            "wrote the token to {}; use it with --token-file or TENURE_TOKEN_FILE",
            path.display()
        )),
        None => say("this token will not be shown again; save it in a file with mode 0600, and use it with \
             --token-file FILE"),
    }
    say(format!("revoke it with `tenure token revoke {id}`"));
    Ok(Exit::Done)
}

fn save(path: &Path, secret: &Secret) -> Result<(), Failure> {
    let written =
        OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).and_then(|mut file| {
            writeln!(file, "{}", secret.reveal())?;
            file.sync_all()
        });
    written.map_err(|error| {
        Failure::usage(format!(
            "cannot write {}: {error}; choose a new file in an existing folder",
            path.display()
        ))
    })
}

fn call_tokens(admin: &AdminArgs, change: Option<TokenChange>) -> Result<Tokens, Failure> {
    let call = Call::Tokens(ChangeTokens { change, deadline_ms: None });
    let answer = admin.cluster.call_with_remedy(call, ". Check with `tenure token list`")?;
    match answer {
        Reply::Tokens(tokens) => Ok(tokens),
        _ => Err(unexpected_reply()),
    }
}

fn show(tokens: &Tokens, json: JsonFlag) -> Result<Exit, Failure> {
    let dash = |text: &Option<String>| text.clone().unwrap_or_else(|| "-".to_owned());
    let validity = |token: &TokenView| match (token.revoked, token.expires_in_ms) {
        (true, _) => "revoked".to_owned(),
        (false, Some(0)) => "expired".to_owned(),
        (false, Some(millis)) => format_millis(millis),
        (false, None) => "always".to_owned(),
    };
    let rows: Vec<Vec<String>> = tokens
        .tokens
        .iter()
        .map(|it| {
            let leases = it.leases.as_ref().map(|leases| leases.join(",")).or_else(|| it.lease.clone());
            let (namespace, lease) = (dash(&it.namespace), dash(&leases));
            vec![it.id.clone(), it.principal.clone(), it.role.clone(), namespace, lease, validity(it)]
        })
        .collect();
    print(json.format(), &["ID", "PRINCIPAL", "ROLE", "NAMESPACE", "LEASE", "GOOD"], &rows, tokens)?;
    Ok(Exit::Done)
}
