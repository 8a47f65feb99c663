//! The command line of `tenure run`, and the checks that need no cluster.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args};
use command::connect::{NamespaceArgs, holder_default};
use command::exit::{Exit, Failure, quoted, quoted_list};
use command::parse::{self, check_names};
use input::duration::GoDuration;
use tenure_client::{Acquire, Session};

use super::kill_times;

/// The flags that exclude `--cron`. Its options must name them too: beside them, clap does not require it.
const NO_CRON: [&str; 2] = ["remember", "standby"];
/// The flags with which a failed occurrence counts as done.
const NO_RETRIES: [&str; 2] = ["at_most_once", "count_failures"];

// The headings of `--help`, which shows them in the order of their first fields.
const LOCK: &str = "Locks";
const LEADER: &str = "Leaders";
const SHARDS: &str = "Shards";
const JOB: &str = "Jobs";
const PROCESSES: &str = "The command's processes";
const OUTPUT: &str = "Output";

/// The default of `--wait-for-children` after an exit with 0.
const CHILDREN_TIMEOUT: Duration = Duration::from_hours(1);
/// Its default for a job that has failed, and for a line of `-c` after a signal.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(30);
/// The default of `--finish-within` with `--repeat`.
const FINISH_WITHIN: Duration = Duration::from_secs(20);

/// Acquire a lease and run a command while holding it.
///
/// Without options, this is a lock. Add --standby for a leader, or --cron for a scheduled job.
/// `tenure run -h` has an example of each.
///
/// Waits in the queue if the lease is held. After an exit with 0, a lock or a job keeps the lease
/// until the command's background processes have ended. If one must be killed, the run has failed.
///
/// If the lease cannot be extended in time, the command and all its descendants get SIGTERM and
/// then SIGKILL, before another holder can get the lease. This also works if tenure is killed or
/// suspended. The signals INT, TERM, HUP, QUIT, USR1 and USR2 are forwarded to the command, unless
/// it has already received them.
///
/// The command's environment has TENURE_TOKEN (the fencing token), TENURE_LEASE, TENURE_NAMESPACE
/// and TENURE_HOLDER. Present the token to the protected resource before the first read. The command
/// also gets TENURE_ACCESS_FILE, or else TENURE_ENDPOINTS. If in use, TENURE_CA, TENURE_CERT,
/// TENURE_KEY, TENURE_TOKEN_FILE and the secret TENURE_CREDENTIAL are set too, so
/// `tenure check $TENURE_LEASE $TENURE_TOKEN` uses the same cluster and identity. TENURE_OVERRIDES
/// lists the variables of flags that override the access file. With several names, TENURE_LEASES and
/// TENURE_TOKENS list the names and tokens, one per line.
///
/// The exit code is the command's, or 128 + N if signal N killed it. Otherwise it is 1 if the lease
/// is still held at --timeout, or was revoked; 2 if the command was not found, or an enclosing run
/// holds the lease; 3 if the cluster is unreachable, the lease could not be extended in time, or
/// the health check failed; 4 if --at-most-once could not confirm its start; 125 if the command
/// exited with 0, but one of its processes was killed; 126 if the command could not be executed.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("job").multiple(true))]
#[command(group = ArgGroup::new("retries").args(["attempts", "repeat"]).multiple(true))]
#[command(
    override_usage = "tenure run [OPTIONS] <NAME>... -- <COMMAND>...\n       tenure run [OPTIONS] <NAME> -c <LINE>"
)]
pub struct Run {
    /// The lease's name. With 2 to 16 names, the command runs while all of them are held.
    #[arg(value_name = "NAME", required = true, value_parser = parse::name())]
    pub(super) names: Vec<String>,
    /// The command and its arguments, after `--`.
    #[arg(last = true, required_unless_present = "line", value_name = "COMMAND")]
    pub(super) command: Vec<OsString>,
    /// Run this shell line, such as 'dump | gzip > db.gz', in place of a command after `--`. Its pipes
    /// and redirections then take effect only under the lease. A failure anywhere in a pipe counts,
    /// unless that is a condition such as `ps ax | grep -q app`. The shell is $SHELL if that is bash;
    /// otherwise sh, or bash if sh lacks the option pipefail.
    /// INT, TERM, HUP and QUIT reach each program of the line, which then has --wait-for-children to exit.
    #[arg(short = 'c', long = "command", value_name = "LINE", conflicts_with = "command", value_parser = parse::script())]
    pub(super) line: Option<String>,
    /// How long the grant lasts after each extend, at least 1s. If tenure dies, the command is
    /// terminated within this time.
    #[arg(long, default_value = "15s", allow_hyphen_values = true, value_parser = parse::run_ttl(kill_times::TTL_MIN))]
    pub(super) ttl: Duration,
    /// How long to wait in the queue before giving up; 0 tries once [default: no limit; for --cron,
    /// the gap to the next scheduled time].
    #[arg(long, visible_alias = "wait", value_name = "TIME", allow_hyphen_values = true, value_parser = parse::wait_timeout())]
    pub(super) timeout: Option<Duration>,
    /// The exit code (0 to 255) if the command is not run because the lease is taken [default: 1].
    #[arg(short = 'E', long, value_name = "N", allow_negative_numbers = true, value_parser = parse::exit_code())]
    pub(super) conflict_exit_code: Option<u8>,
    /// The holder's name [default: that of a unit's credential, or a unique host:pid:random].
    #[arg(long, env = "TENURE_HOLDER", value_parser = parse::holder())]
    pub(super) holder: Option<String>,
    /// Hold any one of the leases NAME/0 to NAME/(N-1), so that at most N commands run at once.
    /// TENURE_SLOT is the slot's number.
    #[arg(help_heading = LOCK, long, value_name = "N", allow_negative_numbers = true, value_parser = parse::slots())]
    pub(super) slots: Option<u32>,
    /// If an enclosing `tenure run` holds the lease, continue under its grant instead of failing.
    #[arg(help_heading = LOCK, long)]
    pub(super) reuse: bool,
    /// Run the command as the leader of a service, and wait as its standby until then. The
    /// dashboard does not show that wait as contention.
    #[arg(help_heading = LEADER, long, conflicts_with_all = ["job", "slots"])]
    pub(super) standby: bool,
    /// A value that readers of the lease can see, such as the holder's address.
    #[arg(help_heading = LEADER, long, value_parser = parse::value())]
    pub(super) value: Option<String>,
    /// Share the leases NAME/0 to NAME/(N-1) evenly with the other workers, and run the command once
    /// for each shard of this worker. TENURE_SLOT is the shard's number. All workers need the same N.
    ///
    /// Before a shard moves, its command gets SIGTERM. The shard stays held until its processes have
    /// ended, unless the lease is lost. A command that exits starts again after 5s, and a failure shows
    /// in the shard's value. INT, TERM, HUP and QUIT stop all shards in the same way, and the run then
    /// exits with 0. A second signal kills the commands. Each shard needs two further processes, so prefer
    /// tens of shards to hundreds.
    #[arg(help_heading = SHARDS, long, value_name = "N", allow_negative_numbers = true, value_parser = parse::shards())]
    pub(super) shards: Option<u32>,
    /// Run the command once for each time of this schedule, such as '0 3 * * *', @daily or
    /// '@every 90m'. The run counts for the latest scheduled time. Skip it and exit with 0 if that has
    /// succeeded on any machine. The command gets TENURE_OCCURRENCE (the local time) and
    /// TENURE_SCHEDULED_AT (UTC). Six fields are accepted if the first, the seconds, is 0.
    #[arg(help_heading = JOB, long, value_name = "EXPRESSION", group = "job", requires = "zone", conflicts_with_all = NO_CRON, value_parser = parse::any_text())]
    pub(super) cron: Option<String>,
    /// The time zone of --cron, such as Europe/London or UTC.
    #[arg(help_heading = JOB, long, aliases = ["tz", "timezone"], requires = "cron", conflicts_with_all = NO_CRON, value_parser = parse::any_text())]
    pub(super) zone: Option<String>,
    /// Stay, and run the command at each time of --cron, also after a failure. A signal ends this
    /// with exit code 0.
    #[arg(help_heading = JOB, long, requires = "cron", conflicts_with = "once_for", conflicts_with_all = NO_CRON)]
    pub(super) repeat: bool,
    /// Only for `tenure crontab`: see [`super::job`].
    #[arg(long, hide = true, requires = "repeat")]
    pub(super) offer_on_stdin: bool,
    /// With --cron: how late an occurrence may begin. A single run that starts later exits with 0
    /// [default: 1h with --repeat; otherwise no limit].
    #[arg(help_heading = JOB, long, value_name = "TIME", requires = "cron", conflicts_with_all = NO_CRON, value_parser = parse::span())]
    pub(super) catch_up: Option<Duration>,
    /// With --cron: retry an occurrence until N attempts have failed or timed out, on all machines
    /// together. The run stays for its retries [default: 4 with --repeat; otherwise this run tries once].
    #[arg(help_heading = JOB, long, value_name = "N", requires = "cron", conflicts_with_all = NO_CRON, conflicts_with_all = NO_RETRIES, allow_negative_numbers = true, value_parser = parse::attempts())]
    pub(super) attempts: Option<u32>,
    /// With --attempts or --repeat: the pause after the first failure. It then doubles [default: 10s].
    #[arg(help_heading = JOB, long, value_name = "TIME", requires = "retries", conflicts_with_all = NO_CRON, conflicts_with_all = NO_RETRIES, allow_hyphen_values = true, value_parser = parse::span())]
    pub(super) retry_after: Option<Duration>,
    /// Let the command continue for this time before INT, TERM, HUP or QUIT is forwarded. A second
    /// signal ends that time. Under systemd, set KillMode=mixed [default: 20s with --repeat; otherwise 0].
    #[arg(help_heading = JOB, long, value_name = "TIME", requires = "job", conflicts_with_all = ["standby", "shards"], allow_hyphen_values = true, value_parser = parse::span())]
    finish_within: Option<Duration>,
    /// Run the command once for this key, such as a version or an order's id. Skip it and exit with
    /// 0 if it has succeeded on any machine. TENURE_OCCURRENCE is the key. With --cron, make one
    /// attempt for that past time of the schedule, such as 2026-12-26T03:00.
    #[arg(help_heading = JOB, long, value_name = "KEY", group = "job", value_parser = parse::any_text())]
    pub(super) once_for: Option<String>,
    /// With --once-for: run the key even if it is done. Needs the right to revoke its marker.
    #[arg(help_heading = JOB, long, requires = "once_for", conflicts_with_all = ["standby", "repeat"])]
    pub(super) again: bool,
    /// How long a key of --once-for counts as done [default: 30 days, and the job's last successful key
    /// stays done].
    #[arg(help_heading = JOB, long, value_name = "TIME", requires = "job", allow_hyphen_values = true, value_parser = parse::remember())]
    pub(super) remember: Option<Duration>,
    /// Count the occurrence as done before the command starts, so that it is not repeated after a
    /// failure or a crash.
    #[arg(help_heading = JOB, long, requires = "job")]
    pub(super) at_most_once: bool,
    /// Treat the job as done even if it fails or times out, so that it is not retried.
    #[arg(help_heading = JOB, long, requires = "job")]
    pub(super) count_failures: bool,
    /// Send the end of a failed command's stderr to the cluster's webhook, and show its last line to all
    /// who may read the job. It can hold secrets, so by default only `tenure jobs NAME --output` has it.
    #[arg(help_heading = JOB, long, requires = "job")]
    pub(super) report_messages: bool,
    /// Terminate the command after this time as after a failed health check, and exit with 124.
    /// Another machine may then run the job.
    #[arg(help_heading = PROCESSES, long, value_name = "TIME", value_parser = parse::max_age())]
    pub(super) max_time: Option<Duration>,
    /// A shell command to run as a health check. If it fails or takes longer than --health-every,
    /// extends stop and the command is terminated.
    #[arg(help_heading = PROCESSES, long, value_name = "SCRIPT", value_parser = parse::script())]
    pub(super) health: Option<String>,
    /// The interval before each health check, at most --ttl [default: a third of --ttl].
    #[arg(help_heading = PROCESSES, long, value_name = "TIME", requires = "health", allow_hyphen_values = true, value_parser = parse::timeout())]
    pub(super) health_every: Option<Duration>,
    /// After the command exits, keep the lease and wait this long for its descendants, except those
    /// that have left its session. If one is then killed, the run has failed. With 0, they are killed at
    /// once, and do not matter [default: --max-time or 1h after an exit with 0, except for a leader;
    /// 30s after a job's failure, or a signal to a line of -c].
    #[arg(help_heading = PROCESSES, long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse::wait_timeout())]
    pub(super) wait_for_children: Option<Duration>,
    /// Run the command in its own PID namespace, so that the kernel kills its descendants even if
    /// all of tenure's processes are killed. The command can see and signal only processes that it
    /// started. Requires root or user namespaces; sudo does not work in a user namespace.
    #[arg(help_heading = PROCESSES, long)]
    pub(super) pid_namespace: bool,
    /// Say nothing about a job that is done or paused, or about a wait for the lease.
    #[arg(help_heading = OUTPUT, short, long)]
    pub(super) quiet: bool,
    /// Print a JSON report as the last line of stdout, after the command's output.
    #[arg(help_heading = OUTPUT, long)]
    pub(super) json: bool,
    /// Write the JSON report to this file.
    #[arg(help_heading = OUTPUT, long, value_name = "FILE")]
    pub(super) report: Option<PathBuf>,
    #[command(flatten, next_help_heading = "Connection")]
    pub(super) cluster: NamespaceArgs,
}

impl Run {
    /// The request for one lease.
    pub(super) fn acquire(&self, name: &str, holder: &str) -> Acquire {
        Acquire {
            namespace: self.cluster.namespace.clone(),
            name: name.to_owned(),
            holder: holder.to_owned(),
            ttl: self.ttl,
            value: self.value.clone(),
            timeout: self.timeout,
        }
    }

    /// The holder's name.
    pub(super) async fn holder_in(&self, session: &Session) -> Result<String, Failure> {
        match &self.holder {
            Some(holder) => Ok(holder.clone()),
            None => holder_default(&self.cluster, session).await,
        }
    }

    /// How long the command may continue after a signal.
    pub(super) fn finish_within(&self) -> Duration {
        self.finish_within.or(self.repeat.then_some(FINISH_WITHIN)).unwrap_or_default()
    }

    /// The line in `argv`, if that is a shell for `-c` or for `tenure crontab`.
    pub(super) fn shell_line(&self, argv: &[OsString]) -> Option<String> {
        let line = argv.last().filter(|_| self.line.is_some() || self.offer_on_stdin)?;
        Some(line.to_string_lossy().into_owned())
    }

    /// Removes the command and the health check from this process's arguments. A crontab's names come
    /// from its commands, so they go too.
    pub(super) fn hide_command(&self) {
        let scripts = Vec::from_iter(self.line.iter().chain(&self.health));
        crate::arguments::hide(|argument, following| {
            let argument = argument.to_string_lossy();
            let is_script = |script: &&String| {
                matches!(argument.strip_suffix(*script), Some("" | "-c" | "--command=" | "--health="))
            };
            following < self.command.len()
                || scripts.iter().any(is_script)
                || (self.offer_on_stdin && argument == self.names[0])
        });
    }

    /// How long to wait for the command's descendants after its exit with `code`. A leader's standby
    /// must take over at once.
    pub(super) fn children_timeout(&self, code: u8) -> Duration {
        self.wait_for_children.unwrap_or(match code {
            0 if !self.standby => self.max_time.unwrap_or(CHILDREN_TIMEOUT),
            _ if self.job_flag().is_some() => CLEANUP_TIMEOUT,
            _ => Duration::ZERO,
        })
    }

    /// How long the programs of a line may clean up after a signal has ended its shell.
    pub(super) fn cleanup_timeout(&self) -> Duration {
        self.wait_for_children.unwrap_or(CLEANUP_TIMEOUT)
    }

    /// The flag that makes this run a job, and the name of its value.
    pub(super) fn job_flag(&self) -> Option<(&'static str, &'static str)> {
        let named = self.once_for.as_ref().map(|_| ("--once-for", "KEY"));
        let cron = self.cron.as_ref().map(|_| ("--cron", "EXPRESSION"));
        cron.or(named)
    }
}

/// Rejects invalid combinations.
pub(crate) fn check(args: &Run) -> Result<(), Failure> {
    check_names(&args.names)?;
    if let Some(message) = incompatibility(args) {
        return Err(Failure::usage(message));
    }
    if let Some(every) = args.health_every.filter(|every| *every > args.ttl) {
        let (every, ttl) = (GoDuration::from(every), GoDuration::from(args.ttl));
        let message = format!(
            "--health-every is {every}, but --ttl is {ttl}, so the lease would be extended without a \
             health check; use {ttl} or less"
        );
        return Err(Failure::new(Exit::Usage, "bad_duration", message));
    }
    Ok(())
}

/// Explains why two of the given options exclude each other, if any do.
fn incompatibility(args: &Run) -> Option<String> {
    let one_name = |flag: &str| {
        format!("{flag} takes one name, but {} are given: {}", args.names.len(), quoted_list(&args.names))
    };
    // `tenure run job gzip -c file` lacks its `--`, and must not execute the file.
    if let (Some(_), Some(second)) = (&args.line, args.names.get(1)) {
        return Some(format!(
            "{}. Either -- is missing, probably before {}, or the line needs quotes",
            one_name("-c"),
            quoted(second)
        ));
    }
    if args.shards.is_some() {
        let unfit = unfit_for_shards(args)
            .map(|(flag, why)| format!("{flag} cannot be used with --shards, because {why}; omit it"));
        return unfit.or_else(|| (args.names.len() > 1).then(|| one_name("--shards")));
    }
    let (problem, outer) = match args.job_flag() {
        Some((flag, _)) if args.reuse => {
            return Some(format!(
                "{flag} cannot be used with --reuse, because only the outer run releases a reused lease; \
                 give {flag} to the outer run"
            ));
        }
        Some((flag, value)) if args.slots.is_some() => {
            (format!("{flag} cannot be used with --slots"), format!("{flag} {value} JOB"))
        }
        Some((flag, value)) if args.names.len() > 1 => (one_name(flag), format!("{flag} {value} JOB")),
        None if args.slots.is_some() && args.names.len() > 1 => {
            (one_name("--slots"), "--slots N POOL".to_owned())
        }
        None if args.standby && args.names.len() > 1 => (one_name("--standby"), "--standby NAME".to_owned()),
        _ => return None,
    };
    Some(format!("{problem}; nest two runs, as in `tenure run {outer} -- tenure run … -- COMMAND`"))
}

/// The first given flag that makes no sense with `--shards`, and the reason.
fn unfit_for_shards(args: &Run) -> Option<(&'static str, &'static str)> {
    const WAITS: &str = "a worker always waits for shards";
    const NO_REPORT: &str = "a worker runs many commands, and writes no report";
    const STAYS: &str = "a shard's command runs until it exits or the shard moves";
    if let Some((flag, _)) = args.job_flag() {
        return Some((flag, STAYS));
    }
    let flags = [
        (args.slots.is_some(), "--slots", "--shards sets the size of the pool"),
        (args.standby, "--standby", WAITS),
        (args.timeout.is_some(), "--timeout", WAITS),
        (args.conflict_exit_code.is_some(), "--conflict-exit-code", WAITS),
        (args.reuse, "--reuse", "a worker must be able to hand its leases over"),
        (args.value.is_some(), "--value", "a shard's value reports the failures of its command"),
        (args.max_time.is_some(), "--max-time", STAYS),
        (args.health.is_some(), "--health", STAYS),
        (args.wait_for_children.is_some(), "--wait-for-children", "a move waits for them without a limit"),
        (args.json, "--json", NO_REPORT),
        (args.report.is_some(), "--report", NO_REPORT),
    ];
    flags.into_iter().find(|(is_given, ..)| *is_given).map(|(_, flag, why)| (flag, why))
}
