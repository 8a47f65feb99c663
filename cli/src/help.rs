//! The top-level help, which lists the commands in groups. clap has only one heading for commands.

use std::ffi::OsString;

use clap::Command;

/// Each heading, and its commands in the order in which they are shown.
const GROUPS: [(&str, &[&str]); 8] = [
    ("Hold leases", &["run", "claim", "acquire", "extend", "release", "transfer", "wait"]),
    ("Read leases", &["get", "list", "count", "queue", "jobs", "schedule", "watch", "history", "check"]),
    ("Manage leases and clients", &["revoke", "pin", "unpin", "namespace", "token", "whoami"]),
    ("Set up a cluster", &["serve", "dev-cluster", "test-server", "init", "join", "config", "sql"]),
    ("Operate a cluster", &["status", "doctor", "members", "ca", "backup", "restore", "recover"]),
    ("Juju", &["juju", "report"]),
    ("Help", &["help", "version", "man", "completions"]),
    ("Load tools", &["bench", "claimer", "plot", "compare"]),
];

const EXAMPLE: &str = "Example:
  $ tenure serve --dev &                       # a server on this machine
  $ tenure run nightly-backup -- ./backup.sh   # runs on one machine at a time

Connection flags such as --endpoints and -n may come before the command. `ls` is short for `list`.";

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
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{EXAMPLE}\n\n{}\nOptions:\n{{options}}",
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
