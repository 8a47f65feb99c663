//! `tenure wait`: waits until a lease is free.

use std::time::Duration;

use api::rules::slot_number;
use api::wire::Free;
use clap::Args;
use command::connect::NamespaceArgs;
use command::exit::{Exit, Failure, quoted};
use command::output::{JsonFlag, LeaseReply, print};
use command::parse;
use command::signals::run_interruptible;
use command::wait_notice::{self, describe_pause, explain_timeout};
use nix::sys::signal::Signal;

/// Wait until a lease is free, without claiming it.
///
/// Another client may claim the lease before you do. To queue for it, use `tenure acquire`.
#[derive(Debug, Args)]
pub(crate) struct Wait {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// How long to wait, outages included; 0 checks once [default: no limit]. On timeout the exit
    /// code is 1 if the lease is still held, or 3 if the cluster is unavailable.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse::wait_timeout())]
    timeout: Option<Duration>,
    /// Ignore state older than this revision. Pass the revision from a refused claim.
    #[arg(long, value_name = "REVISION", allow_negative_numbers = true, value_parser = parse::number("a revision"))]
    after: Option<u64>,
    #[command(flatten)]
    cluster: NamespaceArgs,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn wait(args: &Wait) -> Result<Exit, Failure> {
    let free = run_interruptible(until_free(args), |signal| Err(interrupted(&args.name, signal)))?;
    let row = vec![args.name.clone(), "free".to_owned(), free.revision.to_string()];
    let output = LeaseReply { namespace: &args.cluster.namespace, name: &args.name, reply: &free };
    print(args.json.format(), &["NAME", "STATE", "REVISION"], &[row], &output)?;
    Ok(Exit::Done)
}

async fn until_free(args: &Wait) -> Result<Free, Failure> {
    let (session, spent) = args.cluster.connect_reporting_outages(args.timeout).await?;
    let timeout = args.timeout.map(|timeout| timeout.saturating_sub(spent));
    if timeout == Some(Duration::ZERO) {
        return check_free(&session.get(&args.cluster.namespace, &args.name).await?);
    }
    let waiting = |lease: &api::wire::Lease| {
        let text = format!("waiting until {} is free", quoted(&args.name));
        lease.grants_paused_ms.map_or(text.clone(), |left| format!("{text}: {}", describe_pause(left)))
    };
    let free = session.wait(&args.cluster.namespace, &args.name, args.after, timeout);
    let lease = (&session, args.cluster.namespace.as_str(), args.name.as_str());
    let watched = (&session, args.cluster.namespace.as_str(), std::slice::from_ref(&args.name));
    let (free, _) = wait_notice::with_notice(free, watched, None, None, waiting).await;
    match free {
        Ok(free) => Ok(free),
        Err(error) => Err(explain_timeout(error.into(), lease, "free within --timeout").await),
    }
}

/// Fails with `still_held` if the lease cannot be claimed now.
fn check_free(lease: &api::wire::Lease) -> Result<Free, Failure> {
    let is_slot = lease.name.rsplit_once('/').is_some_and(|(_, last)| slot_number(last).is_some());
    if let Some(size) = lease.pool_size.filter(|_| !is_slot) {
        let message =
            format!("lease {} is in use as a pool of {size}; name one of its slots", quoted(&lease.name));
        return Err(api::wire::Problem::new(api::wire::Code::Conflict, message).into());
    }
    if lease.held.is_none() && lease.cooldown.is_none() && lease.grants_paused_ms.is_none() {
        return Ok(Free { revision: lease.revision });
    }
    let message = format!("lease {} is {}", quoted(&lease.name), wait_notice::describe_holder(lease));
    let holder = lease.held.as_ref().map(|held| held.holder.clone());
    Err(api::wire::Problem { holder, ..api::wire::Problem::new(api::wire::Code::StillHeld, message) }.into())
}

fn interrupted(name: &str, signal: Signal) -> Failure {
    let name = quoted(name);
    let message = format!(
        "a signal interrupted the wait for {name}; no cleanup is needed, because `wait` neither holds \
         a lease nor joins its queue"
    );
    Failure::interrupted(signal, message)
}
