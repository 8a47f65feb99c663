//! `tenure transfer`, `revoke`, `pin` and `unpin`.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{self, Code, Lease, List};
use clap::Args;
use command::connect::{NamespaceArgs, host, runtime, unexpected_reply};
use command::exit::{Exit, Failure, quoted};
use command::output::{JsonFlag, LeaseReply, PipeState, format_millis, print_done, say};
use command::parse::{self, millis};
use futures_util::future::try_join_all;
use serde::Serialize;
use serde_json::{Value, json};
use tenure_client::{Error, Session};

use crate::pages::for_each_page;

const ENTITY_REMEDY: &str = "give the pin's owner with --entity, or omit the flag to use the host name";

/// Transfer a lease to one of its waiters.
///
/// The current holder must stop acting on the lease before you run this command.
#[derive(Debug, Args)]
pub(crate) struct Transfer {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The grant's token, as printed by `claim`.
    #[arg(long, allow_hyphen_values = true, value_parser = parse::token())]
    token: u64,
    /// The --instance that was given to `claim` or `acquire` (1 or higher).
    #[arg(long, allow_negative_numbers = true, value_parser = parse::instance())]
    instance: u64,
    /// The new holder. The first waiter with this name gets the lease.
    #[arg(long, value_name = "HOLDER", value_parser = parse::identity_name("give the new holder with --to"))]
    to: String,
    /// Transfer even if the new holder is not waiting. It must then claim the lease within 2s.
    #[arg(long)]
    force: bool,
    /// The ttl of the new grant [default: the waiter's ttl; without a waiter, the current ttl].
    #[arg(long, allow_hyphen_values = true, value_parser = parse::ttl())]
    ttl: Option<Duration>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Revoke a grant: it can no longer be extended, and ends at its deadline.
///
/// With --now, this command also ends the cooldown that follows a finished job, a restore or an
/// expiry. The role app may use --now only to repeat a finished job.
#[derive(Debug, Args)]
pub(crate) struct Revoke {
    /// The lease's name.
    #[arg(value_parser = parse::name(), required_unless_present = "cooldowns")]
    name: Option<String>,
    /// End all cooldowns that releases started under --prefix, so that those jobs can run again.
    /// Without --now, it fails with their number. Grants and other cooldowns stay.
    #[arg(long, requires = "prefix", conflicts_with_all = ["name", "token", "heir"])]
    cooldowns: bool,
    /// The prefix of the names, for --cooldowns.
    #[arg(long, requires = "cooldowns", conflicts_with = "name", value_parser = parse::any_text())]
    prefix: Option<String>,
    /// The token of the grant to revoke [default: the latest grant].
    #[arg(long, allow_hyphen_values = true, value_parser = parse::token())]
    token: Option<u64>,
    /// The reason, which is shown to the holder and in the history.
    #[arg(long, value_name = "REASON", default_value = "", value_parser = parse::reason())]
    why: String,
    /// End the grant or cooldown at once. The holder may keep acting for up to one ttl, so only the
    /// fencing token protects the resource.
    #[arg(long)]
    now: bool,
    /// The successor: the holder that gets the lease when the grant ends.
    #[arg(long, value_name = "HOLDER", value_parser = parse::identity_name("give the successor with --heir, or omit the flag"))]
    heir: Option<String>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Pin a lease, so that it does not expire until it is unpinned.
#[derive(Debug, Args)]
pub(crate) struct Pin {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The pin's owner [default: this machine's host name].
    #[arg(long, value_parser = parse::identity_name(ENTITY_REMEDY))]
    entity: Option<String>,
    /// The reason for the pin.
    #[arg(long, value_name = "REASON", default_value = "", value_parser = parse::reason())]
    why: String,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Remove a pin from a lease.
#[derive(Debug, Args)]
pub(crate) struct Unpin {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The pin's owner [default: this machine's host name].
    #[arg(long, value_parser = parse::identity_name(ENTITY_REMEDY))]
    entity: Option<String>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn transfer(args: &Transfer) -> Result<Exit, Failure> {
    let reply = args.cluster.call(Call::Transfer(wire::Transfer {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        token: args.token,
        instance: args.instance,
        to: args.to.clone(),
        force: args.force,
        ttl_ms: args.ttl.map(millis),
        deadline_ms: None,
    }))?;
    let Reply::Released(released) = reply else { return Err(unexpected_reply()) };
    print_end((&args.cluster.namespace, &args.name), released.token, &released, args.json, "transferred")
}

pub(crate) fn revoke(args: &Revoke) -> Result<Exit, Failure> {
    let Some(name) = args.name.as_deref() else { return end_cooldowns(args) };
    let token = match args.token {
        Some(token) => token,
        None => current_token(args, name)?,
    };
    let reply = args.cluster.call(Call::Revoke(wire::Revoke {
        namespace: args.cluster.namespace.clone(),
        name: name.to_owned(),
        token,
        why: args.why.clone(),
        now: args.now,
        heir: args.heir.clone(),
        heir_ttl_ms: None,
        deadline_ms: None,
    }))?;
    match reply {
        Reply::Released(released) => {
            let revoked = RevokeOutput { ending: false, reply: &released };
            print_end((&args.cluster.namespace, name), released.token, &revoked, args.json, "revoked")
        }
        Reply::Ending(ending) => {
            let row = vec![
                ending.token.to_string(),
                name.to_owned(),
                "ending".to_owned(),
                format_millis(ending.remaining_ms),
            ];
            let summary = format!("lease {name} was revoked, token {}", ending.token);
            let revoked = RevokeOutput { ending: true, reply: &ending };
            let output = LeaseReply { namespace: &args.cluster.namespace, name, reply: &revoked };
            print_done(
                args.json.format(),
                &["TOKEN", "NAME", "STATE", "REMAINING"],
                &[row],
                &output,
                &summary,
            )?;
            Ok(Exit::Done)
        }
        _ => Err(unexpected_reply()),
    }
}

/// The `--json` output of `revoke`. Both possible replies have a token, so `ending` tells them
/// apart.
#[derive(Serialize)]
struct RevokeOutput<'a, T> {
    /// True if the grant lasts until its deadline, false if it has ended.
    ending: bool,
    #[serde(flatten)]
    reply: &'a T,
}

/// Reads the token of the current grant, or of the grant before a cooldown. Revoking by token
/// ensures that a later grant is not hit by accident.
fn current_token(args: &Revoke, name: &str) -> Result<u64, Failure> {
    let get = wire::Get { namespace: args.cluster.namespace.clone(), name: name.to_owned(), stale: false };
    let Reply::Lease(lease) = args.cluster.call(Call::Get(get))? else { return Err(unexpected_reply()) };
    let name = quoted(name);
    let refuse = |message: String| Err(Failure::new(Exit::Refused, "lost", message));
    match (lease.held, lease.cooldown, lease.last_end) {
        (Some(held), ..) => {
            say(format!("revoking the grant of {}, token {}", quoted(&held.holder), held.token));
            Ok(held.token)
        }
        (None, None, _) => refuse(format!("{name} is not held, so there is nothing to revoke")),
        (None, Some(_), _) if !args.now => {
            refuse(format!("{name} is not held, but in cooldown; add --now to end the cooldown"))
        }
        (None, Some(_), _) if args.heir.is_some() => {
            refuse(format!("{name} is in cooldown, so there is no grant to pass on; omit --heir"))
        }
        (None, Some(_), Some(end)) => {
            say(format!(
                "ending the cooldown after the grant of {}, token {}",
                quoted(&end.holder),
                end.token
            ));
            Ok(end.token)
        }
        (None, Some(_), None) => refuse(format!(
            "{name} is in cooldown, but its last grant is no longer in the history; give that grant's \
             token with --token"
        )),
    }
}

pub(crate) fn pin(args: &Pin) -> Result<Exit, Failure> {
    let entity = args.entity.clone().unwrap_or_else(host);
    let reply = args.cluster.call(Call::Pin(wire::Pin {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        entity: entity.clone(),
        why: args.why.clone(),
        deadline_ms: None,
    }))?;
    print_pin(reply, (&args.cluster.namespace, &args.name), entity, args.json, ("pinned", json!({})))
}

pub(crate) fn unpin(args: &Unpin) -> Result<Exit, Failure> {
    let entity = args.entity.clone().unwrap_or_else(host);
    let (reply, before) = runtime()?.block_on(async {
        let session = args.cluster.connect().await?;
        // Read the pins first, because the reply to an unpin does not list them.
        let before = session.get(&args.cluster.namespace, &args.name).await?;
        let unpin = wire::Unpin {
            namespace: args.cluster.namespace.clone(),
            name: args.name.clone(),
            entity: entity.clone(),
            deadline_ms: None,
        };
        let reply = session.execute(Call::Unpin(unpin), args.cluster.patience).await?;
        Ok::<_, Failure>((reply, before.pins.into_iter().map(|pin| pin.entity).collect::<Vec<_>>()))
    })?;
    let (own, others): (Vec<_>, Vec<_>) = before.into_iter().partition(|pin| *pin == entity);
    let was_pinned = !own.is_empty();
    report_pins(&args.name, &entity, was_pinned, &others);
    let more = json!({ "was_pinned": was_pinned, "pins": others });
    print_pin(reply, (&args.cluster.namespace, &args.name), entity, args.json, ("unpinned", more))
}

/// Reports the pins that still prevent expiry, and warns if `entity` had no pin.
fn report_pins(name: &str, entity: &str, was_pinned: bool, others: &[String]) {
    let remaining = others.iter().map(|other| quoted(other)).collect::<Vec<_>>().join(", ");
    let still = if remaining.is_empty() {
        "no pin remains".to_owned()
    } else {
        format!("it is still pinned by {remaining}")
    };
    if !was_pinned {
        say(format!("{} was not pinned by {}; {still}", quoted(name), quoted(entity)));
    } else if !remaining.is_empty() {
        say(format!("{}: {still}", quoted(name)));
    }
}

fn print_end(
    (namespace, name): (&str, &str),
    token: u64,
    reply: &impl Serialize,
    json: JsonFlag,
    state: &str,
) -> Result<Exit, Failure> {
    let row = vec![token.to_string(), name.to_owned(), state.to_owned()];
    let summary = format!("lease {name} was {state}, token {token}");
    let output = LeaseReply { namespace, name, reply };
    print_done(json.format(), &["TOKEN", "NAME", "STATE"], &[row], &output, &summary)?;
    Ok(Exit::Done)
}

fn print_pin(
    reply: Reply,
    (namespace, name): (&str, &str),
    entity: String,
    json: JsonFlag,
    (state, more): (&str, Value),
) -> Result<Exit, Failure> {
    let Reply::Done = reply else { return Err(unexpected_reply()) };
    let summary = format!("lease {name} was {state} by {entity}");
    let mut body = json!({"namespace": namespace, "name": name, "entity": entity, "state": state});
    if let (Value::Object(body), Value::Object(more)) = (&mut body, more) {
        body.extend(more);
    }
    let row = vec![name.to_owned(), entity, state.to_owned()];
    print_done(json.format(), &["NAME", "ENTITY", "STATE"], &[row], &body, &summary)?;
    Ok(Exit::Done)
}

// `tenure revoke --cooldowns`: ends the cooldowns that releases started under a prefix.
//
// Each revoke names the released token, so it cannot end a later grant or cooldown. Only one page
// is in memory or in flight, and an interrupted command can be repeated.

fn end_cooldowns(args: &Revoke) -> Result<Exit, Failure> {
    let namespace = &args.cluster.namespace;
    let prefix = args.prefix.as_deref().unwrap_or_default();
    if prefix.is_empty() && args.now {
        return Err(Failure::usage(
            "--prefix is empty, so every finished job could run again: give a prefix",
        ));
    }
    let scope = format!("under {} in namespace {}", quoted(prefix), quoted(namespace));
    let list = List { namespace: Some(namespace.clone()), prefix: args.prefix.clone(), ..List::default() };
    let mut count = 0;
    let walked = for_each_page(&args.cluster, list, async |session, leases| {
        let revokes: Vec<_> = leases.iter().filter_map(|lease| revoke_of(lease, args)).collect();
        let found = revokes.len();
        if args.now && found > 0 {
            if count == 0 {
                say(format!("warning: ending the cooldowns {scope} lets those jobs run again"));
            }
            try_join_all(revokes.into_iter().map(|revoke| end(session, revoke, args))).await?;
        }
        count += found;
        Ok(PipeState::Open)
    });
    if walked.is_err() && args.now && count > 0 {
        say(format!("at least {count} cooldowns were ended; repeat the command to end the rest"));
    }
    walked?;
    if !args.now {
        return Err(Failure::usage(format!(
            "releases started {count} cooldowns {scope}. Nothing was done; add --now to end them, which \
             lets those jobs run again"
        )));
    }
    let output = json!({"namespace": namespace, "prefix": prefix, "ended": count});
    let summary = format!("{count} cooldowns {scope} were ended");
    print_done(args.json.format(), &["ENDED"], &[vec![count.to_string()]], &output, &summary)?;
    Ok(Exit::Done)
}

/// `None` unless a release started the lease's cooldown. Other cooldowns protect a holder.
fn revoke_of(lease: &Lease, args: &Revoke) -> Option<wire::Revoke> {
    let end = lease.last_end.as_ref().filter(|end| lease.cooldown.is_some() && end.why == "released")?;
    Some(wire::Revoke {
        namespace: lease.namespace.clone(),
        name: lease.name.clone(),
        token: end.token,
        why: args.why.clone(),
        now: true,
        heir: None,
        heir_ttl_ms: None,
        deadline_ms: None,
    })
}

async fn end(session: &Session, revoke: wire::Revoke, args: &Revoke) -> Result<(), Failure> {
    match session.execute(Call::Revoke(revoke), args.cluster.patience).await {
        Ok(_) => Ok(()),
        // The cooldown has ended since it was listed.
        Err(Error::Refused(problem)) if matches!(problem.code, Code::Lost | Code::StaleToken) => Ok(()),
        Err(error) => Err(Failure::of_call(error, "")),
    }
}
