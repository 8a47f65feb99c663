//! The `tenure` binary.
//!
//! [`commands`] has the commands, and the crate `command` has what they share with `tenure run`.
//!
//! ```text
//!   help, leading_flags   the groups of `--help`; connection flags before the command
//!   selection, pages      --prefix and --all-namespaces; long lists, a page at a time
//!   system                what differs between Linux (linux.rs) and macOS (portable.rs)
//! ```

mod commands;
mod help;
mod leading_flags;
mod pages;
mod selection;
#[cfg(all(target_os = "linux", not(feature = "portable")))]
#[path = "linux.rs"]
mod system;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
#[path = "portable.rs"]
mod system;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use command::exit::{Exit, Failure};
use command::usage::{self, ParseOutcome};
use command::{access_file, signals};

use crate::commands::access::{namespace, token, whoami};
use crate::commands::cluster::{activity, backup, ca, doctor, members, problems, status};
use crate::commands::leases::{acquire, admin, hold, queue, read, wait, watch};
use crate::commands::setup::{
    config, dev_cluster, init, join, recover, restore, serve, sidecar, sql, test_server,
};
use crate::commands::{docs, jobs, juju};

/// A lease service for locks, leader election and scheduled jobs.
///
/// Exit codes: 0 done, 1 refused, 2 usage error, 3 unavailable (nothing was done), 4 unknown (the
/// request may have taken effect), 130 interrupted by Ctrl-C, 143 by SIGTERM.
#[derive(Debug, Parser)]
#[command(name = "tenure", version, arg_required_else_help = true, subcommand_required = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Serve(serve::Serve),
    DevCluster(dev_cluster::DevCluster),
    TestServer(test_server::TestServer),
    Init(init::Init),
    Ca(ca::Ca),
    Config(config::Config),
    Join(join::Join),
    Claim(hold::Claim),
    Extend(hold::Extend),
    Release(hold::Release),
    Acquire(acquire::Acquire),
    Wait(wait::Wait),
    Transfer(admin::Transfer),
    Revoke(admin::Revoke),
    Pin(admin::Pin),
    Unpin(admin::Unpin),
    Get(read::Get),
    #[command(alias = "ls")]
    List(read::List),
    Count(read::Count),
    Queue(queue::Queue),
    Activity(activity::Activity),
    Problems(problems::Problems),
    Jobs(jobs::Jobs),
    Schedule(jobs::schedule::Schedule),
    Status(status::Status),
    Doctor(doctor::Doctor),
    Members(members::Members),
    Token(token::Token),
    Login(sidecar::Login),
    Whoami(whoami::Whoami),
    Namespace(namespace::Namespace),
    Run(Box<system::Run>),
    Crontab(Box<system::Crontab>),
    Watch(watch::Watch),
    History(watch::History),
    Check(watch::Check),
    Backup(backup::Backup),
    Restore(restore::Restore),
    Recover(recover::Recover),
    Sql(sql::Sql),
    Juju(juju::Juju),
    Report(juju::report::Report),
    #[command(flatten)]
    Load(system::Load),
    Completions(docs::Completions),
    Man(docs::Man),
    /// Print the version of this program.
    Version,
}

fn main() -> ExitCode {
    let mut args: Vec<OsString> = std::env::args_os().collect();
    if let Some(code) = system::run_internal(&args) {
        return code;
    }
    signals::unblock();
    leading_flags::move_behind_command::<Cli>(&mut args);
    let wants_json = usage::wants_json(&args);
    access_file::wait::<Cli>(&args);
    let is_help = help::is_requested(&args);
    let definition = || if is_help { help::grouped(Cli::command()) } else { Cli::command() };
    let is_run_summary = help::wants_run_summary(&args);
    let outcome = match usage::read(args, definition) {
        ParseOutcome::Show(_) if is_run_summary => ParseOutcome::Show(help::RUN_SUMMARY.to_owned()),
        outcome => outcome,
    };
    tenure_client::leave_warnings_to_command();
    outcome.finish(wants_json, |cli: Cli| cli.command.run())
}

impl Command {
    fn run(&self) -> Result<Exit, Failure> {
        match self {
            Command::Serve(args) => serve::serve(args),
            Command::DevCluster(args) => dev_cluster::dev_cluster(args),
            Command::TestServer(args) => test_server::test_server(args),
            Command::Init(args) => init::init(args),
            Command::Ca(args) => ca::ca(args),
            Command::Config(args) => config::config(args),
            Command::Join(args) => join::join(args),
            Command::Claim(args) => hold::claim(args),
            Command::Extend(args) => hold::extend(args),
            Command::Release(args) => hold::release(args),
            Command::Acquire(args) => acquire::acquire(args),
            Command::Wait(args) => wait::wait(args),
            Command::Transfer(args) => admin::transfer(args),
            Command::Revoke(args) => admin::revoke(args),
            Command::Pin(args) => admin::pin(args),
            Command::Unpin(args) => admin::unpin(args),
            Command::Get(args) => read::get(args),
            Command::List(args) => read::list(args),
            Command::Count(args) => read::count(args),
            Command::Queue(args) => queue::queue(args),
            Command::Activity(args) => activity::activity(args),
            Command::Problems(args) => problems::problems(args),
            Command::Jobs(args) => jobs::jobs(args),
            Command::Schedule(args) => jobs::schedule::schedule(args),
            Command::Status(args) => status::status(args),
            Command::Doctor(args) => doctor::doctor(args),
            Command::Members(args) => members::members(args),
            Command::Token(args) => token::token(args),
            Command::Login(args) => sidecar::login(args),
            Command::Whoami(args) => whoami::whoami(args),
            Command::Namespace(args) => namespace::namespace(args),
            Command::Run(args) => system::run(args),
            Command::Crontab(args) => system::crontab(args),
            Command::Watch(args) => watch::watch(args),
            Command::History(args) => watch::history(args),
            Command::Check(args) => watch::check(args),
            Command::Backup(args) => backup::backup(args),
            Command::Restore(args) => restore::restore(args),
            Command::Recover(args) => recover::recover(args),
            Command::Sql(args) => sql::sql(args),
            Command::Juju(args) => juju::juju(args),
            Command::Report(args) => juju::report::report(args),
            Command::Load(command) => command.run(),
            Command::Completions(args) => docs::completions(args),
            Command::Man(args) => docs::man(args),
            Command::Version => docs::version(),
        }
    }
}
