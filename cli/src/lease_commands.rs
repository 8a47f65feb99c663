//! `tenure claim`, `extend` and `release`.

use std::time::Duration;

use api::{Call, Claim as ClaimCall, Extend as ExtendCall, Grant, Release as ReleaseCall, Reply};
use clap::Args;

use crate::claim_args::ClaimArgs;
use crate::connect::{NamespaceArgs, runtime, unexpected_reply};
use crate::exit::{Exit, Failure};
use crate::output::{JsonFlag, LeaseReply, format_millis, print_done, say};
use crate::parse;
use crate::still_held::with_pins;
use crate::unknown_outcome;

/// Claim a free lease.
///
/// The first column of the output is the fencing token. `extend` and `release` need it. Present it
/// to every resource that the lease protects, before the first read.
#[derive(Debug, Args)]
pub(crate) struct Claim {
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
    /// The instance that claimed the lease (1 or higher). Only operators and app-admins may omit
    /// it.
    #[arg(long, allow_negative_numbers = true, value_parser = parse::instance())]
    instance: Option<u64>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

/// Release a lease so that another holder can claim it, and print the ended grant's token.
#[derive(Debug, Args)]
pub(crate) struct Release {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The grant's token, as printed by `claim`.
    #[arg(long, allow_hyphen_values = true, value_parser = parse::token())]
    token: u64,
    /// The instance that claimed the lease (1 or higher). Only operators and app-admins may omit
    /// it.
    #[arg(long, allow_negative_numbers = true, value_parser = parse::instance())]
    instance: Option<u64>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn claim(args: &Claim) -> Result<Exit, Failure> {
    let request = &args.request;
    let holder = request.holder();
    let reply = runtime()?.block_on(async {
        let session = args.cluster.connect().await?;
        let identity = request.identity(&session, holder);
        // Without `--instance`, the session fills in its own instance and sequence number.
        let claim = ClaimCall {
            namespace: args.cluster.namespace.clone(),
            name: request.name.clone(),
            holder: identity.holder.clone(),
            instance: request.instance,
            seq: request.seq,
            ttl_ms: Some(millis(request.ttl)),
            value: request.value.clone(),
            deadline_ms: None,
        };
        match session.call(Call::Claim(claim), args.cluster.patience).await {
            Ok(reply) => Ok(reply),
            Err(failure) => {
                let failure = unknown_outcome::with_remedy(failure, &args.cluster, &request.name, &identity);
                Err(with_pins(failure, &session, &args.cluster.namespace, &request.name).await)
            }
        }
    })?;
    print_grant(reply, args.json, "claimed")
}

pub(crate) fn extend(args: &Extend) -> Result<Exit, Failure> {
    let reply = args.cluster.call(Call::Extend(ExtendCall {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        token: args.token,
        instance: args.instance,
        ttl_ms: args.ttl.map(millis),
        deadline_ms: None,
    }))?;
    print_grant(reply, args.json, "extended")
}

pub(crate) fn release(args: &Release) -> Result<Exit, Failure> {
    let reply = args.cluster.call(Call::Release(ReleaseCall {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        token: args.token,
        instance: args.instance,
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
    let get = Call::Get(api::Get {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        stale: false,
    });
    if let Ok(Reply::Lease(lease)) = args.cluster.call(get) {
        let present = match &lease.held {
            Some(held) => {
                format!("{} holds it now, under token {}", crate::exit::quoted(&held.holder), held.token)
            }
            None => format!("it is {}", crate::wait_notice::describe_holder(&lease)),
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
    let summary = format!("lease {} was {done}, token {}", grant.name, grant.token);
    print_done(json.format(), &["TOKEN", "NAME", "TTL", "HOLD"], &[row(&grant)], &grant, &summary)?;
    Ok(Exit::Done)
}

fn row(grant: &Grant) -> Vec<String> {
    vec![
        grant.token.to_string(),
        grant.name.clone(),
        format_millis(grant.ttl_ms),
        format_millis(grant.hold_ms),
    ]
}

pub(crate) fn millis(length: Duration) -> u64 {
    u64::try_from(length.as_millis()).unwrap_or(u64::MAX)
}
