//! `tenure token`: manages bearer tokens.
//!
//! The secret is generated here and printed once. The cluster stores only its hash.

mod create;
mod endpoints;

use std::time::Duration;

use api::calls::{Call, Reply};
use api::rules::Quoted;
use api::wire::{ChangeTokens, CreateToken, TokenChange, TokenView, Tokens};
use clap::{Args, Subcommand};
use command::connect::{AdminArgs, unexpected_reply};
use command::exit::{Exit, Failure, escaped};
use command::output::{Format, ago, cell, format_millis, print, say, utc};
use command::parse;
use command::scope::Scope;

/// The values of `--role`.
const ROLES: [&str; 7] = ["app", "unit", "app-admin", "reader", "operator", "auditor", "backup"];

/// Create, list, rotate and revoke the bearer tokens of clients.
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
        /// Let the token reach all namespaces. If TENURE_NAMESPACE or the access file selects a
        /// namespace, you must give either this flag or --namespace.
        #[arg(long, conflicts_with = "namespace")]
        all_namespaces: bool,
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
        /// If the file has a valid token with these rights, succeed without a change, and leave stdout empty.
        #[arg(long)]
        if_needed: bool,
        #[command(flatten)]
        out: create::OutputArgs,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Create a token with the same name and rights as another. The old token stays valid.
    ///
    /// Replace the clients' token files, and then revoke the old token. Running clients read their
    /// file again, and keep their leases and their places in queues.
    Rotate {
        /// The old token's id from `tenure token list`: 16 hexadecimal digits.
        id: String,
        /// How long the new token is valid [default: the old token's whole lifetime].
        #[arg(long, value_name = "TIME", value_parser = parse::bearer_token_lifetime())]
        expires: Option<Duration>,
        #[command(flatten)]
        scope: Scope,
        #[command(flatten)]
        out: create::OutputArgs,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// List the tokens, without their secrets.
    ///
    /// Columns: ID; PRINCIPAL; ROLE; NAMESPACE and LEASE (a dash if not set; commas separate several); GOOD (the remaining
    /// validity, or always, expired or revoked). A terminal also gets CREATED, and USED (the last use
    /// that a running member remembers, or the number of open sessions and requests).
    #[command(alias = "ls")]
    List {
        /// Print CREATED and USED in piped output too.
        #[arg(long)]
        wide: bool,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Invalidate a token and close its sessions, within a second. It stays in the list.
    Revoke {
        /// The token's id from `tenure token list`: 16 hexadecimal digits.
        id: String,
        #[command(flatten)]
        scope: Scope,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Invalidate a token and remove it from the list.
    Forget {
        /// The token's id from `tenure token list`: 16 hexadecimal digits.
        id: String,
        #[command(flatten)]
        scope: Scope,
        #[command(flatten)]
        admin: AdminArgs,
    },
}

pub(crate) fn token(args: &Token) -> Result<Exit, Failure> {
    match &args.command {
        Command::List { wide, admin } => show_list(&call_tokens(admin, None)?, admin.json.format(), *wide),
        Command::Revoke { id, scope, admin } => {
            check_scope(id, scope, admin)?;
            call_tokens(admin, Some(TokenChange::Revoke { id: id.clone() }))?;
            say(format!("revoked token {id}"));
            Ok(Exit::Done)
        }
        Command::Forget { id, scope, admin } => {
            check_scope(id, scope, admin)?;
            call_tokens(admin, Some(TokenChange::Forget { id: id.clone() }))?;
            say(format!("removed token {id}; it is no longer valid"));
            Ok(Exit::Done)
        }
        Command::Create {
            principal,
            role,
            namespace,
            all_namespaces,
            lease,
            expires,
            claims_per_second,
            if_needed,
            out,
            admin,
        } => {
            check_new_scope(role, &Scope { namespace: namespace.clone(), all_namespaces: *all_namespaces })?;
            if lease.len() > 1 && role != "app" {
                return Err(Failure::usage(format!(
                    "--lease is given {} times, but only the role app may have several; give it once",
                    lease.len()
                )));
            }
            let rights = CreateToken {
                principal: principal.clone(),
                role: role.clone(),
                namespace: namespace.clone(),
                lease: lease.first().filter(|_| lease.len() == 1).cloned(),
                leases: (lease.len() > 1).then(|| lease.clone()),
                valid_for_ms: expires.map(|lifetime| lifetime.as_millis() as u64),
                claims_per_second: *claims_per_second,
                ..CreateToken::default()
            };
            if *if_needed && create::exists(&rights, out, admin)? {
                return Ok(Exit::Done);
            }
            create::create(rights, out, admin)
        }
        Command::Rotate { id, expires, scope, out, admin } => {
            check_scope(id, scope, admin)?;
            create::rotate(find(id, admin)?, *expires, out, admin)
        }
    }
}

/// Fails if a new token lacks the namespace that its role needs, or that the environment selects.
fn check_new_scope(role: &str, scope: &Scope) -> Result<(), Failure> {
    if scope.namespace.is_some() {
        return Ok(());
    }
    let remedy = match role {
        "app" | "unit" | "app-admin" => {
            let example = scope.limit().map_or("default".to_owned(), |limit| escaped(&limit.namespace));
            return Err(Failure::usage(format!(
                "the role {role} needs a namespace; give --namespace, such as --namespace {example}"
            )));
        }
        "backup" => "a backup has all namespaces, so give --all-namespaces",
        _ => "give --namespace to restrict the token, or --all-namespaces",
    };
    scope.limit().map_or(Ok(()), |limit| limit.check("a token without --namespace", None, remedy))
}

/// Fails if the token `id` reaches beyond the selected namespace.
fn check_scope(id: &str, scope: &Scope, admin: &AdminArgs) -> Result<(), Failure> {
    let Some(limit) = scope.limit() else { return Ok(()) };
    let TokenView { id, principal, namespace, .. } = find(id, admin)?;
    let subject = format!("token {id} of {}", Quoted(&principal));
    limit.check(&subject, namespace.as_deref(), "if you mean this token, give --all-namespaces")
}

fn find(id: &str, admin: &AdminArgs) -> Result<TokenView, Failure> {
    let tokens = call_tokens(admin, None)?.tokens;
    tokens.into_iter().find(|token| token.id.eq_ignore_ascii_case(id.trim())).ok_or_else(|| {
        let message = format!(
            "no token has the id {}: use the 16 hexadecimal digits that `tenure token list` shows",
            Quoted(&input::secret::hidden(id))
        );
        Failure::new(Exit::Refused, "not_found", message)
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

const TITLES: &[&str] = &["ID", "PRINCIPAL", "ROLE", "NAMESPACE", "LEASE", "GOOD", "CREATED", "USED"];

fn show_list(tokens: &Tokens, format: Format, wide: bool) -> Result<Exit, Failure> {
    // Scripts rely on six columns, in the order of the ids.
    let wide = wide || format == Format::Table;
    let mut sorted: Vec<_> = tokens.tokens.iter().collect();
    if wide {
        sorted.sort_by_key(|token| (&token.principal, token.created_at_ms));
    }
    let rows: Vec<_> = sorted.into_iter().map(|token| row(token, wide)).collect();
    print(format, TITLES, &rows, tokens)?;
    if wide && !tokens.silent_members.is_empty() {
        say(format!(
            "warning: USED leaves out the members that did not respond: {}",
            tokens.silent_members.join(", ")
        ));
    }
    Ok(Exit::Done)
}

fn row(token: &TokenView, wide: bool) -> Vec<String> {
    let leases = token.leases.as_ref().map(|leases| leases.join(",")).or_else(|| token.lease.clone());
    let validity = match (token.revoked, token.expires_in_ms) {
        (true, _) => "revoked".to_owned(),
        (false, Some(0)) => "expired".to_owned(),
        (false, Some(millis)) => format_millis(millis),
        (false, None) => "always".to_owned(),
    };
    let mut row = vec![
        token.id.clone(),
        token.principal.clone(),
        token.role.clone(),
        cell(token.namespace.clone()),
        cell(leases),
        validity,
    ];
    if wide {
        row.push(cell(token.created_at_ms.map(utc)));
        row.push(match token.open {
            Some(open @ 1..) => format!("now ({open} open)"),
            _ => cell(token.idle_ms.map(|idle_ms| ago(0, idle_ms))),
        });
    }
    row
}
