//! `tenure namespace`: lists and changes the limits of namespaces.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::rules::RELEASE_COOLDOWN_MAX;
use api::wire::{ChangeNamespaces, NamespaceChange, Namespaces};
use clap::{Args, Subcommand};
use command::connect::{AdminArgs, unexpected_reply};
use command::exit::{Exit, Failure};
use command::output::{JsonFlag, format_millis, print};
use command::parse;

/// List and change the limits of namespaces.
#[derive(Debug, Args)]
pub(crate) struct Namespace {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the namespaces with non-default limits.
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Change a namespace's limits. Omitted limits keep their values. Existing grants keep their
    /// ttl. A waiter with a ttl outside the new limits is refused.
    Set {
        /// The namespace to change.
        #[arg(value_parser = parse::namespace())]
        namespace: String,
        /// The minimum ttl.
        #[arg(long, value_name = "TIME", value_parser = parse::ttl())]
        ttl_min: Option<Duration>,
        /// The maximum ttl.
        #[arg(long, value_name = "TIME", value_parser = parse::ttl())]
        ttl_max: Option<Duration>,
        /// How long an expired lease stays reserved for its last holder, up to 1h.
        #[arg(long, value_name = "TIME", value_parser = parse::cooldown())]
        cooldown: Option<Duration>,
        /// The longest cooldown that a release may start, as a finished job does. From 0 to the
        /// default, 8784h (366 days).
        #[arg(long, value_name = "TIME", value_parser = parse::release_cooldown_max())]
        release_cooldown_max: Option<Duration>,
        /// The maximum number of leases, including free leases with a pin or cooldown.
        #[arg(long, value_name = "N")]
        leases_max: Option<u64>,
        /// The number of ended grants to keep in the history, up to 10000.
        #[arg(long, value_name = "N")]
        history_max: Option<u32>,
        /// Reset omitted limits to their defaults.
        #[arg(long)]
        defaults: bool,
        #[command(flatten)]
        admin: AdminArgs,
    },
}

pub(crate) fn namespace(args: &Namespace) -> Result<Exit, Failure> {
    let millis = |time: &Option<Duration>| time.map(|time| time.as_millis() as u64);
    let (admin, change) = match &args.command {
        Command::List { admin } => (admin, None),
        Command::Set {
            namespace,
            ttl_min,
            ttl_max,
            cooldown,
            release_cooldown_max,
            leases_max,
            history_max,
            defaults,
            admin,
        } => {
            let change = NamespaceChange {
                namespace: namespace.clone(),
                from_defaults: *defaults,
                ttl_ms_min: millis(ttl_min),
                ttl_ms_max: millis(ttl_max),
                cooldown_ms: millis(cooldown),
                leases_max: *leases_max,
                history_max: *history_max,
                release_cooldown_ms_max: millis(release_cooldown_max),
            };
            (admin, Some(change))
        }
    };
    let call = Call::Namespaces(ChangeNamespaces { change, deadline_ms: None });
    let answer = admin.cluster.call_with_remedy(call, ". Check with `tenure namespace list`")?;
    let Reply::Namespaces(namespaces) = answer else { return Err(unexpected_reply()) };
    show(&namespaces, admin.json)
}

fn show(namespaces: &Namespaces, json: JsonFlag) -> Result<Exit, Failure> {
    let mut titles = vec!["NAMESPACE", "TTL MIN", "TTL MAX", "COOLDOWN", "LEASES MAX", "HISTORY MAX"];
    // Scripts read six columns, so the seventh appears only where an operator uses it.
    if namespaces.namespaces.iter().any(|it| it.release_cooldown_ms_max.is_some()) {
        titles.push("RELEASE COOLDOWN MAX");
    }
    let rows: Vec<Vec<String>> = namespaces
        .namespaces
        .iter()
        .map(|it| {
            [
                it.namespace.clone(),
                format_millis(it.ttl_ms_min),
                format_millis(it.ttl_ms_max),
                format_millis(it.cooldown_ms),
                it.leases_max.to_string(),
                it.history_max.to_string(),
                format_millis(it.release_cooldown_ms_max.unwrap_or(RELEASE_COOLDOWN_MAX.as_millis())),
            ][..titles.len()]
                .to_vec()
        })
        .collect();
    print(json.format(), &titles, &rows, namespaces)?;
    Ok(Exit::Done)
}
