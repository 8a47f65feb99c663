//! The top-level help, which lists the commands in groups, and the summary of `tenure run`. clap has
//! only one heading for commands, and its summary lists every flag.

use std::ffi::OsString;

use clap::Command;

/// Each heading, and its commands in the order in which they are shown.
const GROUPS: [(&str, &[&str]); 9] = [
    ("Locks, leaders and jobs", &["run", "crontab", "jobs", "schedule"]),
    ("Hold a lease step by step", &["claim", "acquire", "extend", "release", "transfer", "wait"]),
    ("Read leases", &["get", "list", "count", "queue", "watch", "history", "check", "activity"]),
    ("Manage leases and clients", &["revoke", "pin", "unpin", "namespace", "token", "login", "whoami"]),
    ("Set up a cluster", &["serve", "dev-cluster", "test-server", "init", "join", "config", "sql"]),
    ("Operate a cluster", &["status", "problems", "doctor", "members", "ca", "backup", "restore", "recover"]),
    ("Juju", &["juju", "report"]),
    ("Help", &["help", "version", "man", "completions"]),
    ("Load tools", &["claimer", "plot", "compare"]),
];

const EXAMPLE: &str = "Start here:
  A server  tenure serve --dev
  A lock    tenure run deploy -- ./deploy.sh
  A leader  tenure run --standby app/leader -- ./serve
  A job     tenure run --cron @daily --zone UTC --repeat backup -- ./backup.sh";

/// The last lines, which stay on the screen after the long list.
const FOOTER: &str = "Connection flags such as --endpoints and -n may come before the command.
`ls` is short for `list`. For a lock, a leader or a job, see `tenure run -h`.";

/// `tenure run -h`. With the next prompt, it fits in 24 lines of 80 columns.
pub(crate) const RUN_SUMMARY: &str = "\
Acquire a lease and run a command while holding it

Usage: tenure run [OPTIONS] <NAME> -- <COMMAND>...

A lock: one machine runs the command at a time, and the others wait their turn
  $ tenure run deploy -- ./deploy.sh
A leader: one machine runs the service, and another takes over if it stops
  $ tenure run --standby app/leader -- ./serve
A job: start this on every machine, and one of them runs it each night
  $ tenure run --cron '0 3 * * *' --zone UTC --repeat backup -- ./backup.sh

Common options:
  -c <LINE>           Run a shell line with pipes, in place of -- <COMMAND>
  --timeout <TIME>    Stop waiting for the lease after this time; 0 tries once
  --ttl <TTL>         How long a dead holder keeps the lease [default: 15s]
  --max-time <TIME>   Terminate the command after this time
  --repeat            Stay for each time of --cron; omit it in a crontab
  --attempts <N>      Try each time of --cron up to N times
  --endpoints <LIST>  The members, as HOST:PORT,... [default: 127.0.0.1:7400]

The command gets a fencing token in TENURE_TOKEN, and is terminated if the lease
is lost. `tenure run --help` has all options and the exit codes.
";

/// Whether a request for help is `tenure run -h`, on a system that has the command.
pub(crate) fn wants_run_summary(args: &[OsString]) -> bool {
    let has_run = cfg!(all(target_os = "linux", not(feature = "portable")));
    let is_long = args.iter().take_while(|arg| *arg != "--").any(|arg| arg == "--help");
    has_run && !is_long && args.get(1).is_some_and(|command| command == "run")
}

/// Whether the command line asks for the top-level help.
pub(crate) fn is_requested(args: &[OsString]) -> bool {
    match args.get(1..).unwrap_or_default() {
        [] => true,
        [only] if only == "help" => true,
        [first, ..] => first == "-h" || first == "--help",
    }
}

/// `tenure` with a help text that has the example and the groups.
pub(crate) fn grouped(tenure: Command) -> Command {
    let mut built = tenure.clone();
    built.build();
    let groups = GROUPS.map(|(heading, names)| {
        let entry = |name: &&'static str| {
            let about = built.find_subcommand(name).and_then(Command::get_about);
            Command::new(*name).about(about.cloned().unwrap_or_default())
        };
        let group = Command::new("").disable_help_subcommand(true).subcommands(names.iter().map(entry));
        format!("{heading}:\n{}", group.help_template("{subcommands}").render_help())
    });
    tenure.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{EXAMPLE}\n\n{}\nOptions:\n{{options}}\n\n{FOOTER}",
        groups.join("\n")
    ))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_command_is_in_one_group() {
        let mut tenure = crate::Cli::command();
        tenure.build();
        let mut defined: Vec<_> = tenure.get_subcommands().map(Command::get_name).collect();
        let mut listed = GROUPS.map(|(_, names)| names).concat();
        defined.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, defined, "add the command to GROUPS");
    }
}
