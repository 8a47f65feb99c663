//! `tenure dev-cluster`: a local cluster for development, with a process and a data folder per
//! member.
//!
//! ```text
//!   DIR/cluster.json   the members and their ports, chosen at the first start
//!   DIR/1.toml         member 1's configuration, for `tenure serve --dev --config`
//!   DIR/1.log          its log output
//!   DIR/1/             its data
//!   DIR/tls/1/         its certificates and CAs, with --tls
//! ```
//!
//! If a member dies, this process reports it, and restarts it if `--restart` is set. Each member's
//! stdin is a pipe from this process, so the members exit even if this process is killed.

mod certificates;
mod plan;
mod ports;
mod process;

use std::io;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use api::calls::{Call, Reply};
use api::wire::{ChangeMembers, MemberChange};
use clap::Args;
use command::connect::{runtime, unexpected_reply};
use command::exit::{Exit, Failure};
use command::output::{Format, JsonFlag, print, print_line, say};
use command::shell::{current_exe, quoted_path, source_path};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::Pid;
use tenure_client::{Endpoint, Options, Session};
use tokio::signal::unix::{SignalKind, signal};

use plan::{Plan, PlanOptions};
use ports::Member;
use process::MemberProcess;

/// The default of `--data`.
const FOLDER: &str = "tenure-cluster";
/// The timeout for a graceful stop.
const STOP_WITHIN: Duration = Duration::from_secs(10);

/// Run a local cluster for development, with one process per member.
///
/// Prints each member's id, client address, peer address, pid and data folder. Ctrl-C stops all
/// members. The next start resumes with the same data.
#[derive(Debug, Args)]
pub(crate) struct DevCluster {
    /// Number of voters: 1, 3, 5 or 7 [default: unchanged, or 3 for a new cluster]
    #[arg(long, value_name = "N", value_parser = command::parse::members())]
    members: Option<u64>,
    /// Number of additional observers (non-voting members that serve clients), at most 9 [default:
    /// unchanged, or 0 for a new cluster]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=plan::OBSERVERS_MAX))]
    observers: Option<u64>,
    /// The folder for the data of all members; created if missing.
    #[arg(long, value_name = "DIR", default_value = FOLDER)]
    data: PathBuf,
    /// Give a new cluster consecutive ports, starting with PORT [default: 7400 if the ports are
    /// free; any free ports otherwise, and with --json]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    listen_from: Option<u16>,
    /// Create certificates for a new cluster as `tenure init` does, and use TLS for clients and
    /// peers. Tokens are still not checked.
    #[arg(long)]
    tls: bool,
    /// Also serve etcd's v3 API, on a third port of each member.
    #[arg(long)]
    etcd: bool,
    /// Also serve Juju agents, without a rate limit on logins. Member N also gets a TLS port for
    /// them, at 127.0.0.N:17070 if that is free.
    #[arg(long)]
    juju: bool,
    /// With --juju: let any agent claim for any holder, for load tests.
    #[arg(long, requires = "juju")]
    load_test_any_holder: bool,
    /// Restart members that die.
    #[arg(long)]
    restart: bool,
    /// Stop gracefully when stdin closes, so that the cluster does not outlive its parent process.
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
    #[command(flatten)]
    json: JsonFlag,
}

pub(crate) fn dev_cluster(args: &DevCluster) -> Result<Exit, Failure> {
    // macOS discards a SIGCHLD that has no handler, even if it is blocked. tokio never removes this one.
    runtime()?.block_on(async { drop(signal(SignalKind::child())) });
    // Block SIGCHLD before any member can exit. SIGINT and SIGTERM are blocked only after startup,
    // so that they can abort it; the members then exit by themselves.
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGCHLD);
    block(&signals)?;
    let options = PlanOptions {
        members: args.members,
        observers: args.observers,
        listen_from: args.listen_from,
        // A program reads the addresses from the output. It may run many clusters, and stop and
        // restart them, so they must not compete for one port.
        prefers_default_port: !args.until_stdin_ends && args.json.format() != Format::Json,
        tls: args.tls,
        etcd: args.etcd,
        juju: args.juju,
        load_test_any_holder: args.load_test_any_holder,
    };
    let plan = Plan::open(&args.data, options)?;
    let mut cluster = Cluster { args, program: current_exe()?, plan, running: Vec::new() };
    cluster.start()?;
    signals.add(Signal::SIGINT);
    signals.add(Signal::SIGTERM);
    block(&signals)?;
    if args.until_stdin_ends {
        stop_when_stdin_ends();
    }
    cluster.print_instructions()?;
    loop {
        // Check before the first wait too: a member may have exited during startup.
        cluster.check_members()?;
        match signals.wait() {
            Ok(Signal::SIGCHLD) | Err(_) => {}
            Ok(_) => break,
        }
    }
    // A second signal terminates this process at once, and the members with it.
    let _ = signals.thread_unblock();
    cluster.stop();
    Ok(Exit::Done)
}

fn block(signals: &SigSet) -> Result<(), Failure> {
    let held = signals.thread_block();
    held.map_err(|errno| Failure::unavailable(format!("cannot block signals: {errno}")))
}

fn stop_when_stdin_ends() {
    std::thread::spawn(|| {
        let _ = io::copy(&mut io::stdin().lock(), &mut io::sink());
        let _ = kill(Pid::this(), Signal::SIGTERM);
    });
}

struct Cluster<'a> {
    args: &'a DevCluster,
    program: PathBuf,
    plan: Plan,
    running: Vec<MemberProcess>,
}

const TITLES: [&str; 5] = ["MEMBER", "CLIENTS", "PEERS", "PID", "DATA"];

impl Cluster<'_> {
    /// Starts all members and waits until they listen.
    fn start(&mut self) -> Result<(), Failure> {
        for member in self.plan.members() {
            self.running.push(MemberProcess::start(&self.program, &self.plan, member)?);
        }
        self.running.iter_mut().try_for_each(MemberProcess::wait_until_listening)?;
        add_observers(&self.plan)
    }

    fn print_instructions(&self) -> Result<(), Failure> {
        let rows: Vec<_> = self.running.iter().map(|running| running.row(&self.plan)).collect();
        let json: Vec<_> = self.running.iter().map(|running| running.shown(&self.plan)).collect();
        print(self.args.json.format(), &TITLES, &rows, &json)?;
        let observers: Vec<String> = self.plan.observers().map(|member| member.id.to_string()).collect();
        if !observers.is_empty() {
            say(format!("Observers (non-voting members): {}.", observers.join(", ")));
        }
        let tenure = std::env::args().next().unwrap_or_else(|| "tenure".to_owned());
        let endpoints: Vec<String> = self.plan.members().map(|member| self.plan.endpoint(member)).collect();
        if let Some(url) = self.plan.dashboard() {
            say(format!("The dashboard is at {url}"));
        }
        say("In another terminal, claim a lease:");
        if let Some(environment) = self.plan.environment_shown() {
            say(format!("  . {}", source_path(&environment)));
        }
        say(format!("  export TENURE_ENDPOINTS={}", endpoints.join(",")));
        say(format!("  {tenure} claim db/primary --holder me --ttl 10m"));
        if let Some(first) = self.running.first().filter(|_| self.running.len() > 1) {
            say("Kill a member, see that the lease is still held, and restart the member:");
            say(format!("  kill -9 {}", first.pid()));
            say(format!("  {tenure} list"));
            say(format!("  {tenure} {}", first.start_args(&self.plan)));
        }
        if self.args.etcd {
            say("For etcdctl:");
            say(format!("export ETCDCTL_ENDPOINTS={}", self.plan.etcd_urls()));
            if let Some(ca) = self.plan.client_ca() {
                say(format!("export ETCDCTL_CACERT={}", quoted_path(&ca)));
            }
        }
        if let Some(flags) = self.plan.juju_ports.flags() {
            say(format!("For Juju's leadershipclaimer, with TLS: {flags}"));
        }
        say(match self.running.len() {
            1 => "Press Ctrl-C to stop the member.",
            _ => "Press Ctrl-C to stop all members.",
        });
        Ok(())
    }

    /// Reports members that have exited, and restarts them if `--restart` is set.
    fn check_members(&mut self) -> Result<(), Failure> {
        for at in (0..self.running.len()).rev() {
            let Some(status) = self.running[at].exit_status() else { continue };
            let mut ended = self.running.remove(at);
            let (id, pid) = (ended.id(), ended.pid());
            say(format!("member {id} (pid {pid}) exited: {status}; its log is {}", ended.log().display()));
            // A member that failed during startup would fail again.
            if self.args.restart && ended.has_served() {
                self.restart(&ended)?;
            } else {
                let tenure = std::env::args().next().unwrap_or_else(|| "tenure".to_owned());
                say(format!("restart it with: {tenure} {}", ended.start_args(&self.plan)));
            }
        }
        Ok(())
    }

    fn restart(&mut self, ended: &MemberProcess) -> Result<(), Failure> {
        let again = MemberProcess::start(&self.program, &self.plan, ended.member())?;
        // The cluster keeps running even if stdout is closed.
        print_line(self.args.json.format(), &again.row(&self.plan), &again.shown(&self.plan))?;
        self.running.push(again);
        Ok(())
    }

    /// Stops all members, and kills any that exceed the timeout.
    fn stop(mut self) {
        match self.running.as_slice() {
            [] => say("no member is running"),
            [last] => say(format!("stopping member {}", last.id())),
            all => say(format!("stopping {} members", all.len())),
        }
        self.running.iter_mut().for_each(MemberProcess::ask_to_stop);
        let began = Instant::now();
        while began.elapsed() < STOP_WITHIN {
            self.running.retain_mut(|running| running.exit_status().is_none());
            if self.running.is_empty() {
                return;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        for running in &mut self.running {
            say(format!("member {} did not stop within {STOP_WITHIN:?}; killing it", running.id()));
            running.kill();
        }
    }
}

// Adds the observers of a development cluster. Like any new member, they wait until they are
// added.

/// The timeout for electing a leader and adding one member.
const ADDED_WITHIN: Duration = Duration::from_secs(30);

/// Adds the missing observers of `plan`. An observer that an operator has removed stays removed.
fn add_observers(plan: &Plan) -> Result<(), Failure> {
    if plan.observers().next().is_none() {
        return Ok(());
    }
    runtime()?.block_on(async {
        let voters = plan.members().filter(|member| !member.observer);
        let endpoints: Vec<String> = voters.map(|member| plan.endpoint(member)).collect();
        let endpoints = Endpoint::parse_list(&endpoints.join(","))
            .map_err(|error| Failure::unavailable(format!("invalid voter addresses: {error}")))?;
        let options = Options { deadline: ADDED_WITHIN, tls: plan.trust()?, ..Options::new(endpoints) };
        let session = Session::connect(options).await?;
        for Member { id, peers, .. } in plan.observers() {
            let change = MemberChange::Add { id, address: peers.to_string() };
            let deadline_ms = Some(ADDED_WITHIN.as_millis() as u64);
            let call = Call::Members(ChangeMembers { change: Some(change), deadline_ms, stale: false });
            match session.execute(call, ADDED_WITHIN).await.map_err(Failure::from) {
                Ok(Reply::Members(_)) => {}
                Ok(_) => return Err(unexpected_reply()),
                Err(failure) if failure.exit == Exit::Refused => {
                    say(format!("observer {id} was not added: {}", failure.message));
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    })
}
