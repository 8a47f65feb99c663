//! `tenure acquire`: claims a lease, and waits in its queue if it is held.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire;
use clap::Args;
use command::connect::NamespaceArgs;
use command::exit::{Exit, Failure, quoted};
use command::output::JsonFlag;
use command::parse::{self, millis};
use command::signals::run_interruptible;
use command::wait_notice::{
    describe_holder, describe_queue, explain_pool_timeout, explain_timeout, lease_to_read, with_notice,
};
use nix::sys::signal::Signal;
use tenure_client::Session;

use super::claim_args::{self, ClaimArgs, ClaimIdentity, send_manual};
use super::hold::{print_grant, send_claim};

/// The deadline of a call without `--timeout`.
const NO_TIMEOUT: Duration = Duration::from_secs(100 * 365 * 24 * 60 * 60);

/// The server enforces the timeout. The client waits this much longer for its response.
const SLACK: Duration = Duration::from_secs(2);

/// Claim a lease, waiting in its queue if it is held.
///
/// Waiters are served in order of arrival. This command does not keep the lease alive: use
/// `tenure extend` afterwards, or `tenure run` instead.
#[derive(Debug, Args)]
pub(crate) struct Acquire {
    /// The lease's name, or with --slots the pool's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// Take any one of the leases NAME/0 to NAME/(N-1). The output has the slot's name, which
    /// `extend` and `release` need.
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = parse::slots())]
    slots: Option<u32>,
    #[command(flatten)]
    request: ClaimArgs,
    /// How long to wait in the queue, outages included; 0 tries once [default: no limit]. On
    /// timeout the exit code is 1 if the lease is still held, or 3 if the cluster is unavailable.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse::wait_timeout())]
    timeout: Option<Duration>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn acquire(args: &Acquire) -> Result<Exit, Failure> {
    args.cluster.check_namespace()?;
    let reply = run_interruptible(acquire_and_confirm(args), |signal| Err(interrupted(&args.name, signal)))?;
    print_grant(reply, args.json, "acquired")
}

async fn acquire_and_confirm(args: &Acquire) -> Result<Reply, Failure> {
    let request = &args.request;
    let (namespace, names) = (args.cluster.namespace.as_str(), std::slice::from_ref(&args.name));
    if args.timeout == Some(Duration::ZERO) && args.slots.is_none() {
        return send_claim(request, names, &args.cluster).await;
    }
    let (session, spent) = args.cluster.connect_reporting_outages(args.timeout).await?;
    let timeout = args.timeout.map(|timeout| timeout.saturating_sub(spent));
    let holder = request.holder(&args.cluster, &session).await?;
    let identity = request.identity(&session, holder);
    // Without `--instance`, the session uses its own instance.
    let acquire = wire::Acquire {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        slots: args.slots,
        holder: identity.holder.clone(),
        instance: request.instance,
        seq: request.seq,
        ttl_ms: Some(millis(request.ttl)),
        value: request.value.clone(),
        timeout_ms: timeout.map(millis),
        standby: None,
        direct: None,
        manual: true,
    };
    let deadline = match timeout {
        Some(Duration::ZERO) => args.cluster.patience,
        Some(timeout) => timeout + SLACK,
        None => NO_TIMEOUT,
    };
    let call = send_manual(&session, Call::Acquire(acquire), deadline);
    let watched = [lease_to_read(&args.name, args.slots)];
    let text = |lease: &wire::Lease| match args.slots {
        Some(_) => describe_queue(lease, args.slots),
        None => format!("waiting in the queue for {}\n{}", quoted(&args.name), describe_holder(lease)),
    };
    let (reply, _) =
        with_notice(call, (&session, namespace, &watched), args.slots, Some(&identity.holder), text).await;
    let reply = match reply {
        // With `--instance`, the session does not confirm the grant automatically. Confirm it here,
        // before the confirmation timeout.
        Ok(Reply::Granted(grant)) if !grant.confirmed => confirm(args, &session, &identity, &grant).await,
        reply => reply,
    };
    let reply = reply.map_err(|error| match (args.slots, request.instance) {
        // The user cannot retry with the same instance, because the session generated it for this
        // call.
        (Some(_), None) => Failure::of_call(error, ". Retry it; a slot from this attempt expires by itself"),
        _ => claim_args::with_retry_advice(error, &args.cluster, names, &identity),
    });
    match (reply, args.slots) {
        (Ok(reply), _) => Ok(reply),
        (Err(failure), Some(slots)) => Err(explain_pool_timeout(failure, namespace, &args.name, slots)),
        (Err(failure), None) => {
            Err(explain_timeout(failure, (&session, namespace, &args.name), "acquired within --timeout")
                .await)
        }
    }
}

/// Confirms a grant from the queue: with a claim if there is a value to set, otherwise with an
/// extend.
async fn confirm(
    args: &Acquire,
    session: &Session,
    identity: &ClaimIdentity,
    grant: &wire::Grant,
) -> Result<Reply, tenure_client::Error> {
    let request = &args.request;
    let call = if request.value.is_some() {
        Call::Claim(request.claim(&grant.namespace, &grant.name, &identity.holder))
    } else {
        Call::Extend(wire::Extend {
            namespace: grant.namespace.clone(),
            name: grant.name.clone(),
            token: grant.token,
            instance: Some(identity.instance),
            ttl_ms: Some(millis(request.ttl)),
            ..wire::Extend::default()
        })
    };
    Ok(match send_manual(session, call, args.cluster.patience).await? {
        Reply::Granted(confirmed) => Reply::Granted(wire::Grant { slot: grant.slot, ..confirmed }),
        reply => reply,
    })
}

fn interrupted(name: &str, signal: Signal) -> Failure {
    let name = quoted(name);
    let message = format!(
        "a signal interrupted the wait for {name}. This command has left the queue; a grant made at \
         the last moment expires by itself"
    );
    Failure::interrupted(signal, message)
}
