//! `tenure claim`, `extend` and `release`.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{ClaimAll, Extend as ExtendCall, Grant, Release as ReleaseCall};
use clap::Args;
use command::connect::{NamespaceArgs, runtime, unexpected_reply};
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, LeaseReply, format_millis, print_done, say};
use command::parse::{self, check_names, millis};
use command::wait_notice::with_pins;

use super::claim_args::{self, ClaimArgs, send_manual};

const TITLES: &[&str] = &["TOKEN", "NAME", "TTL", "HOLD"];

/// Claim a free lease, or several at once. To wait for a held lease, use `tenure acquire`.
///
/// The first column of the output is the fencing token. `extend` and `release` need it. Present it
/// to every resource that the lease protects, before the first read.
///
/// The other columns are NAME, TTL and HOLD. HOLD is how long you may act as the holder without an
/// extend, counted from the start of this command.
#[derive(Debug, Args)]
pub(crate) struct Claim {
    /// The lease's name. With 2 to 16 names, all leases are claimed or none, and each gets a line
    /// of output with its own token.
    #[arg(value_name = "NAME", required = true, value_parser = parse::name())]
    names: Vec<String>,
    #[command(flatten)]
    request: ClaimArgs,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Extend a grant, so that it lasts at least its ttl from now.
#[derive(Debug, Args)]
pub(crate) struct Extend {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The grant's token, as printed by `claim`.
    #[arg(long, allow_hyphen_values = true, value_parser = parse::token())]
    token: u64,
    /// The new ttl [default: the grant's current ttl].
    #[arg(long, allow_hyphen_values = true, value_parser = parse::ttl())]
    ttl: Option<Duration>,
    /// A new value for readers of the lease, such as the job's progress [default: unchanged].
    #[arg(long, value_parser = parse::value())]
    value: Option<String>,
    /// Fail unless the lease was claimed with this --instance (1 or higher).
    #[arg(long, allow_negative_numbers = true, value_parser = parse::instance())]
    instance: Option<u64>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Release a lease so that another holder can claim it, and print the ended grant's token.
///
/// The grant must come from `tenure claim` or `tenure acquire`, unless you give its --instance. To
/// take a lease from a running program, use `tenure revoke`.
#[derive(Debug, Args)]
pub(crate) struct Release {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The grant's token, as printed by `claim`.
    #[arg(long, allow_hyphen_values = true, value_parser = parse::token())]
    token: u64,
    /// Refuse all claims of the lease for this long, because its job is done. `tenure revoke --now`
    /// ends the cooldown early.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse::release_cooldown())]
    cooldown: Option<Duration>,
    /// Fail unless the lease was claimed with this --instance (1 or higher).
    #[arg(long, allow_negative_numbers = true, value_parser = parse::instance())]
    instance: Option<u64>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn claim(args: &Claim) -> Result<Exit, Failure> {
    args.cluster.check_namespace()?;
    check_names(&args.names)?;
    let reply = runtime()?.block_on(send_claim(&args.request, &args.names, &args.cluster))?;
    let Reply::Grants(grants) = &reply else { return print_grant(reply, args.json, "claimed") };
    let rows: Vec<_> = grants.iter().map(row).collect();
    let summaries: Vec<_> = grants.iter().map(|grant| summary(grant, "claimed")).collect();
    print_done(args.json.format(), TITLES, &rows, &reply, &summaries.join("; "))?;
    Ok(Exit::Done)
}

/// Claims all of `names` or none. There must be at least one name.
pub(crate) async fn send_claim(
    request: &ClaimArgs,
    names: &[String],
    cluster: &NamespaceArgs,
) -> Result<Reply, Failure> {
    let session = cluster.connect().await?;
    let holder = request.holder(cluster, &session).await?;
    let claim = request.claim(&cluster.namespace, &names[0], &holder);
    // Read before the call, so that the call uses the instance that the remedy names.
    let identity = request.identity(&session, holder);
    let call = if names.len() == 1 {
        Call::Claim(claim)
    } else {
        let api::wire::Claim {
            namespace,
            name: _,
            holder,
            instance,
            seq,
            ttl_ms,
            value,
            deadline_ms,
            manual,
        } = claim;
        let names = names.to_vec();
        Call::ClaimAll(ClaimAll {
            namespace,
            names,
            holder,
            instance,
            seq,
            ttl_ms,
            value,
            deadline_ms,
            manual,
        })
    };
    let failure = match send_manual(&session, call, cluster.patience).await {
        Ok(Reply::Blocked(blocked)) => Failure { lease: Some(blocked.name), ..blocked.problem.into() },
        Ok(reply) => return Ok(reply),
        Err(error) => claim_args::with_retry_advice(error, cluster, names, &identity),
    };
    let name = failure.lease.as_ref().unwrap_or(&names[0]).clone();
    Err(with_pins(failure, &session, &cluster.namespace, &name).await)
}

pub(crate) fn extend(args: &Extend) -> Result<Exit, Failure> {
    let reply = args.cluster.call(Call::Extend(ExtendCall {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        token: args.token,
        instance: args.instance,
        ttl_ms: args.ttl.map(millis),
        value: args.value.clone(),
        deadline_ms: None,
        patience_ms: None,
    }))?;
    print_grant(reply, args.json, "extended")
}

pub(crate) fn release(args: &Release) -> Result<Exit, Failure> {
    let reply = args.cluster.call(Call::Release(ReleaseCall {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        token: args.token,
        instance: args.instance,
        cooldown_ms: args.cooldown.map(millis).filter(|millis| *millis > 0),
        deadline_ms: None,
    }));
    match reply.map_err(|failure| with_current_holder(failure, args))? {
        Reply::Released(released) => {
            let row = vec![released.token.to_string(), args.name.clone(), "released".to_owned()];
            let summary = format!("lease {} was released, token {}", args.name, released.token);
            let output =
                LeaseReply { namespace: &args.cluster.namespace, name: &args.name, reply: &released };
            print_done(args.json.format(), &["TOKEN", "NAME", "STATE"], &[row], &output, &summary)?;
            Ok(Exit::Done)
        }
        _ => Err(unexpected_reply()),
    }
}

/// Adds the current holder to the message of a refused release.
fn with_current_holder(mut failure: Failure, args: &Release) -> Failure {
    let knows_holder = failure.problem.as_ref().is_none_or(|problem| problem.holder.is_some());
    if failure.exit != Exit::Refused || knows_holder {
        return failure;
    }
    let get = Call::Get(api::wire::Get {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        stale: false,
    });
    if let Ok(Reply::Lease(lease)) = args.cluster.call(get) {
        let present = match &lease.held {
            Some(held) => {
                format!("{} holds it now, under token {}", command::exit::quoted(&held.holder), held.token)
            }
            None => format!("it is {}", command::wait_notice::describe_holder(&lease)),
        };
        let message = format!("{}; {present}", failure.message);
        failure = failure.with_message(message);
    }
    failure
}

pub(crate) fn print_grant(reply: Reply, json: JsonFlag, done: &str) -> Result<Exit, Failure> {
    let Reply::Granted(grant) = reply else { return Err(unexpected_reply()) };
    if !grant.confirmed {
        say("the grant is not confirmed yet: extend it before you act on it");
    }
    print_done(json.format(), TITLES, &[row(&grant)], &grant, &summary(&grant, done))?;
    Ok(Exit::Done)
}

fn summary(grant: &Grant, done: &str) -> String {
    format!("lease {} was {done}, token {}", grant.name, grant.token)
}

fn row(grant: &Grant) -> Vec<String> {
    vec![
        grant.token.to_string(),
        grant.name.clone(),
        format_millis(grant.ttl_ms),
        format_millis(grant.hold_ms),
    ]
}
