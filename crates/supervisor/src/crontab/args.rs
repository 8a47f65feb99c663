//! The command line of `tenure crontab`.

use std::path::PathBuf;

use clap::Args;
use command::connect::NamespaceArgs;
use command::output::JsonFlag;
use command::parse;

use super::options::JobOptions;

/// Run a crontab on a fleet, so that each line runs on one machine.
///
/// Start this command with the same file on each machine. It stays, and runs the lines by cron's
/// rules. It prints their output under their names, mails it as cron does, and reloads the file
/// when that changes.
///
/// Each line needs a name in a comment above it, such as `# tenure: cron/dump`.
/// --add-names writes those comments. Job options may follow the name, and override those of this
/// command line.
///
/// A signal is forwarded to the running jobs, and the exit code is then 0. It is 2 if the file is
/// refused. Columns of --check: NAME; LINE; NEXT RUN (local time); ZONE; TIME (the same in UTC).
#[derive(Debug, Args)]
pub struct Crontab {
    /// The crontab, such as the output of `crontab -l`.
    pub(super) file: PathBuf,
    /// The time zone of the schedules, such as Europe/London or UTC. CRON_TZ in the file overrides it.
    #[arg(long, aliases = ["tz", "timezone"], value_parser = parse::any_text())]
    pub(super) zone: Option<String>,
    /// For a file with a column of users, as in /etc/cron.d: run only the lines of this user. Start
    /// the command as that user.
    #[arg(long, value_name = "NAME", value_parser = parse::any_text())]
    pub(super) user: Option<String>,
    /// Only write a name such as PREFIX/dump above each line that has none. Use another prefix for
    /// each file.
    #[arg(long, value_name = "PREFIX", conflicts_with = "check", value_parser = parse::name())]
    pub(super) add_names: Option<String>,
    /// Only check the file, and print each line's next run. This needs no cluster.
    #[arg(long)]
    pub(super) check: bool,
    #[command(flatten)]
    pub(super) json: JsonFlag,
    #[command(flatten, next_help_heading = "Job options, as in `tenure run`")]
    pub(super) defaults: JobOptions,
    #[command(flatten, next_help_heading = "Connection")]
    pub(super) cluster: NamespaceArgs,
}
