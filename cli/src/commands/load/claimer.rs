//! `tenure claimer`: the flags of the load test, which is implemented in the crate `loadtest`.

mod juju;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use command::access_file;
use command::connect::ENDPOINTS_DEFAULT;
use command::credentials::CredentialArgs;
use command::exit::{Exit, Failure};
use command::output::say;
use command::parse::{self, Endpoints};
use command::usage::is_given;
use loadtest::credential::Credential;
use loadtest::flags::{JsonOutput, first_signal, parse_store, tls_files};
use loadtest::target::Contender;
use loadtest::workload::{Access, Pace, Workload, check_holder, make_holders};
use loadtest::{OutputStream, Run, RunError, Style};
use tenure_client::Endpoint;

/// Run a load test in which holders compete for leases.
///
/// Each holder has its own connection. It claims its lease and extends it every --renewtime, or
/// waits if the lease is held. A final check verifies that no two holders believed they held a
/// lease at the same time, that tokens increased, and that every lease is held. The exit code is 1
/// if the check fails.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Claimer {
    /// Holders in the form app/N, which compete for the lease app [default: --unit, unless --leases
    /// is given].
    #[arg(value_parser = parse::any_text())]
    holders: Vec<String>,
    /// Generate N leases (a0000, a0001, …) with --units holders each.
    #[arg(long, value_name = "N", conflicts_with = "holders")]
    leases: Option<usize>,
    /// Number of holders per lease, with --leases.
    #[arg(long, value_name = "N", default_value_t = 3)]
    units: usize,
    /// The ttl of each claim and extend.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse::ttl())]
    claimtime: Duration,
    /// The delay from each success to the next extend [default: half of --claimtime].
    #[arg(long, value_name = "TIME", value_parser = parse::span())]
    renewtime: Option<Duration>,
    /// How long to wait before starting.
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = parse::span())]
    sleep: Duration,
    /// Spread the initial connections over this period.
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = parse::span())]
    ramp: Duration,
    /// How long to run [default: until Ctrl-C].
    #[arg(long, value_name = "TIME", value_parser = parse::span())]
    duration: Option<Duration>,
    /// Divide all durations above by F. The output shows the original durations, and latencies as
    /// measured.
    #[arg(long, value_name = "F", default_value_t = 1.0, value_parser = scale)]
    scale_time: f64,
    /// The protocol to use. With juju, the server can be Tenure or a Juju controller.
    #[arg(long, value_name = "PROTOCOL", default_value = "tenure")]
    target: TargetArg,
    /// Print short lines, and omit denied claims and waits.
    #[arg(long)]
    quiet: bool,
    /// Comma-separated server addresses: HOST:PORT, or https://HOST:PORT for TLS. Holders are
    /// assigned to them round-robin.
    #[arg(long, env = "TENURE_ENDPOINTS", value_parser = parse::endpoints())]
    endpoints: Option<Endpoints>,
    #[command(flatten)]
    credentials: CredentialArgs,
    /// Comma-separated server hosts, which all listen on --port.
    #[arg(long, visible_alias = "host", value_name = "HOSTS", value_parser = parse::any_text())]
    hosts: Option<String>,
    /// The port of --hosts [default: 7400, or 17070 with --target juju].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// With --target juju: connect to --hosts without TLS, as `tenure serve --dev` requires.
    #[arg(long)]
    no_tls: bool,
    /// The leases' namespace.
    #[arg(short, long, env = "TENURE_NAMESPACE", default_value = access_file::namespace(), value_parser = parse::namespace())]
    namespace: String,
    /// The UUID of the Juju model to log in to. Ignored with --target tenure.
    #[arg(long, default_value = "")]
    uuid: String,
    /// The Juju unit to log in as. It is also the default holder.
    #[arg(long, default_value = "ubuntu-lite/0", value_parser = parse::any_text())]
    unit: String,
    /// The unit's password [default: the token from --token-file or TENURE_CREDENTIAL]. Other
    /// users of this machine can see command lines. A server on another machine gets it only with
    /// --ca. Ignored with --target tenure.
    #[arg(long, default_value = "", hide_default_value = true)]
    password: String,
    /// Split the holders over P processes [default: one per 8,000 holders].
    #[arg(long, value_name = "P")]
    processes: Option<usize>,
    /// Start a server in a temporary folder, and test against it.
    #[arg(long, conflicts_with = "hosts")]
    embedded: bool,
    /// The database for --embedded or --target postgres-rows: a URL, or "postgres" for a temporary
    /// one. An embedded server joins the cluster in the URL's schema, if there is one.
    #[arg(long, value_name = "postgres|URL", conflicts_with = "hosts")]
    store: Option<String>,
    /// Write the figures as JSON to FILE; "-" is stdout, and the lines then go to stderr.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Run as a worker of another claimer: read instructions from stdin and ignore the environment.
    #[arg(long, hide = true)]
    child: bool,
}

/// The protocol of a load test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TargetArg {
    /// Tenure's session protocol.
    Tenure,
    /// The protocol of Juju's agents.
    Juju,
    /// For comparison: one row per lease in the database of --store, without a Tenure server.
    PostgresRows,
}

fn scale(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(scale) if (0.001..=1_000.0).contains(&scale) => Ok(scale),
        _ => Err("expected a number from 0.001 to 1000; for example, 10 runs ten times faster".to_owned()),
    }
}

pub(crate) fn run(args: &Claimer) -> Result<Exit, Failure> {
    if args.child {
        return loadtest::child().map(|()| Exit::Done).map_err(Failure::unavailable);
    }
    args.check_servers()?;
    let mut json = JsonOutput::open(args.json.as_deref())?;
    let run = Run {
        workload: workload(args)?,
        processes: args.processes,
        embedded: args.embedded,
        store: parse_store(args.store.as_deref())?,
        style: if args.quiet { Style::Quiet } else { Style::Verbose },
        lines_to: if json.is_stdout() { OutputStream::Stderr } else { OutputStream::Stdout },
    };
    let signal = first_signal();
    let report = match loadtest::run(run, || signal.get().is_some()) {
        Err(RunError::OutputClosed) => return Ok(Exit::Done),
        result => result?,
    };
    say(&report);
    json.write(&report)?;
    Ok(if report.verdict.is_clean() { Exit::Done } else { Exit::Refused })
}

impl Claimer {
    /// Checks that the flags name one set of servers. TENURE_ENDPOINTS is only a default, so it
    /// does not conflict.
    fn check_servers(&self) -> Result<(), Failure> {
        match (self.target, self.embedded, &self.store) {
            (TargetArg::PostgresRows, false, None) => {
                return Err(Failure::usage(
                    "--target postgres-rows needs a database: add --store URL, or --embedded",
                ));
            }
            (TargetArg::Tenure | TargetArg::Juju, false, Some(_)) => {
                return Err(Failure::usage("--store needs --embedded, or --target postgres-rows"));
            }
            _ => {}
        }
        let places = [
            (self.embedded, "--embedded"),
            (self.hosts.is_some(), "--hosts"),
            (self.store.is_some(), "--store"),
        ];
        match places.into_iter().find(|(is_named, _)| *is_named) {
            Some((_, flag)) if is_given("--endpoints") => {
                Err(Failure::usage(format!("{flag} cannot be used with --endpoints; give one of them")))
            }
            _ => Ok(()),
        }
    }

    /// The endpoints, unless `--embedded` or `--hosts` overrides them.
    fn explicit_endpoints(&self) -> Option<&[Endpoint]> {
        let endpoints = match &self.endpoints {
            Some(Endpoints(endpoints)) => endpoints,
            None => &access_file::get()?.endpoints,
        };
        (!self.embedded && self.hosts.is_none()).then_some(endpoints)
    }
}

fn workload(args: &Claimer) -> Result<Workload, Failure> {
    let holders = match (args.leases, args.holders.as_slice()) {
        (Some(leases), _) => make_holders(leases, args.units)?,
        (None, []) => vec![args.unit.clone()],
        (None, holders) => holders.to_vec(),
    };
    holders.iter().try_for_each(|holder| check_holder(holder))?;
    let pace = Pace {
        claim_time: args.claimtime,
        renew_time: args.renewtime.unwrap_or(args.claimtime / 2),
        sleep: args.sleep,
        ramp: args.ramp,
        duration: args.duration,
        scale: args.scale_time,
    };
    let (endpoints, trust, token, juju) = match args.target {
        TargetArg::Tenure if args.no_tls => {
            return Err(Failure::usage(
                "--no-tls requires --target juju; with --target tenure, only https:// endpoints use TLS",
            ));
        }
        TargetArg::Tenure if args.embedded => (endpoints(args)?, None, None, None),
        TargetArg::Tenure => {
            let endpoints = endpoints(args)?;
            let trust = tls_files(&args.credentials, &endpoints)?;
            let token = args.credentials.secret(&endpoints)?.map(Credential);
            (endpoints, trust, token, None)
        }
        TargetArg::PostgresRows => {
            let access = Access { service: Contender::PostgresRows, ..Access::default() };
            return Ok(Workload { access, holders, pace });
        }
        TargetArg::Juju => {
            let (endpoints, trust, login) = juju::resolve(args)?;
            // Juju's protocol sends the token as the password.
            (endpoints, trust, None, Some(login))
        }
    };
    let endpoints = endpoints.iter().map(ToString::to_string).collect();
    let access =
        Access { endpoints, trust, token, juju, namespace: args.namespace.clone(), ..Access::default() };
    Ok(Workload { access, holders, pace })
}

fn endpoints(args: &Claimer) -> Result<Vec<Endpoint>, Failure> {
    match (args.explicit_endpoints(), &args.hosts) {
        (Some(endpoints), _) => Ok(endpoints.to_vec()),
        (None, None) => parse_hosts(ENDPOINTS_DEFAULT),
        (None, Some(hosts)) => parse_hosts(&at_port(hosts, "", args.port.unwrap_or(api::PORT_DEFAULT))),
    }
}

/// Turns a list of hosts into a list of endpoints.
fn at_port(hosts: &str, scheme: &str, port: u16) -> String {
    let list = hosts.split(',').map(|host| format!("{scheme}{}:{port}", host.trim()));
    list.collect::<Vec<_>>().join(",")
}

fn parse_hosts(list: &str) -> Result<Vec<Endpoint>, Failure> {
    Endpoint::parse_list(list).map_err(|error| Failure::usage(format!("--hosts: {error}")))
}
