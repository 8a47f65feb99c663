//! What `--cron` and `--once-for` ask for, and the messages about a skipped or failed job. The client
//! library implements the jobs themselves.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use api::calls::{Runner, StartRun, Started};
use api::rules::RELEASE_COOLDOWN_MAX;
use api::wire::{Occurrence, Span};
use command::exit::{Exit, Failure, escaped, quoted};
use command::output::{format_seconds, say};
use command::parse::millis;
use member::setup::init::shell_quoted;
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::{dup2_stdin, getppid};
use schedule::Schedule;
use serde::{Deserialize, Serialize};
use tenure_client::{Attempt, Error, Session, Starter, marker_name};

use super::args::Run;
use super::report::{Outcome, Report};
use super::wall_ms;
use super::wire::{receive_file, send_file};

/// The job of a run, over all its rounds.
pub(crate) struct JobRequest {
    /// The call `start`. Its holder can be empty until the first round.
    call: StartRun,
    /// When the process read `started_ms`.
    began: Instant,
    source: KeySource,
    /// The occurrence of this round. A scheduler has none until it is granted an attempt.
    pub(super) key: Option<String>,
    scheduled_at_ms: Option<u64>,
    /// The session of all rounds. It stays with its cluster, and keeps the last good credentials.
    pub(super) session: Option<Session>,
    /// `None` before the first start.
    starter: Option<Starter>,
    /// The variables of a crontab's line.
    pub(super) variables: BTreeMap<String, String>,
    /// The stderr of such a line, until its round begins.
    pub(super) stderr: Option<OwnedFd>,
}

/// Where the key of an occurrence comes from.
enum KeySource {
    Given,
    /// Cron has started the run, this long before the next occurrence.
    Cron {
        gap: Duration,
    },
    Manual(ManualRun),
    /// `--repeat`.
    Hints,
    /// `tenure crontab` has started the attempt.
    Parent,
}

impl JobRequest {
    /// `None` without a job flag. Reads the wall clock, so it must be called before any wait. The check
    /// of the schedule needs no cluster, so that a mistake shows at once.
    pub(crate) fn of(args: &Run) -> Result<Option<JobRequest>, Failure> {
        let mut job = JobRequest {
            call: call_of(args),
            began: Instant::now(),
            source: KeySource::Given,
            key: args.once_for.clone(),
            scheduled_at_ms: None,
            session: None,
            starter: None,
            variables: BTreeMap::new(),
            stderr: None,
        };
        if args.offer_on_stdin {
            let (offer, stderr) = Offer::receive()
                .map_err(|error| Failure::usage(format!("cannot read the offer: {error}")))?;
            job.key.clone_from(&offer.call.key);
            job.call = offer.call;
            job.variables = offer.variables;
            job.stderr = Some(stderr);
            job.source = KeySource::Parent;
        } else if let Some(run) = ManualRun::of(args)? {
            job.key = Some(run.occurrence.key.clone());
            job.call.key.clone_from(&job.key);
            job.scheduled_at_ms = Some(run.occurrence.scheduled_at_ms);
            job.source = KeySource::Manual(run);
        } else if let Some((cron, zone)) = args.cron.as_ref().zip(args.zone.as_ref()) {
            job.set_schedule(args, &Schedule::parse(cron, zone)?)?;
        } else if job.key.is_none() {
            return Ok(None);
        }
        job.marker()?;
        Ok(Some(job))
    }

    fn set_schedule(&mut self, args: &Run, schedule: &Schedule) -> Result<(), Failure> {
        let longest_gap_ms = schedule.longest_gap_ms()?;
        let runner = &mut self.call.runner;
        runner.cron.clone_from(&args.cron);
        runner.zone.clone_from(&args.zone);
        runner.repeat = args.repeat;
        runner.catch_up_ms = args.catch_up.map(millis);
        runner.attempts = args.attempts.or(args.count_failures.then_some(1));
        runner.retry_after_ms = args.retry_after.map(millis);
        if args.repeat {
            self.source = KeySource::Hints;
            return Ok(());
        }
        // The cluster decides the key. Until it responds, messages and timeouts use this one.
        let occurrence = schedule::occurrence_of_cron(schedule, runner)?;
        let at = occurrence.scheduled_at_ms;
        let gap_ms = schedule.after(at).next().map_or(longest_gap_ms, |next| next.scheduled_at_ms - at);
        self.source = KeySource::Cron { gap: Duration::from_millis(gap_ms) };
        self.key = Some(occurrence.key);
        self.scheduled_at_ms = Some(at);
        Ok(())
    }

    /// The name of the marker, if the key is known.
    pub(super) fn marker(&self) -> Result<Option<String>, Error> {
        self.key.as_ref().map(|key| marker_name(&self.call.runner.name, key)).transpose()
    }

    /// Adds the occurrence to the report.
    pub(crate) fn describe(&self, report: &mut Report) {
        report.occurrence.clone_from(&self.key);
        report.scheduled_at_ms = self.scheduled_at_ms.filter(|_| self.key.is_some());
    }

    /// How long the run waits, and that limit in terms of the command line. `None` for no limit.
    pub(crate) fn timeout(&self, args: &Run) -> Option<(Duration, &'static str)> {
        let given = args.timeout.map(|timeout| (timeout, "--timeout"));
        match self.source {
            KeySource::Given | KeySource::Manual(_) => given,
            KeySource::Cron { gap } => given.or(Some((gap, "the time until the next occurrence"))),
            KeySource::Hints => None,
            // The attempt is lost if the child gives up, so it tries for as long as the grants last.
            KeySource::Parent => Some((args.cluster.patience.max(args.ttl), "--ttl")),
        }
    }

    /// The holder of all rounds.
    pub(super) async fn holder(&mut self, args: &Run, session: &Session) -> Result<String, Failure> {
        if self.call.holder.is_empty() {
            self.call.holder = args.holder_in(session).await?;
        }
        Ok(self.call.holder.clone())
    }

    /// The call `start` as of now.
    pub(super) async fn call(&self, session: &Session) -> StartRun {
        let mut call = self.call.clone();
        match &self.source {
            KeySource::Manual(run) => call.remember_ms = Some(run.remember_ms(session, &call.runner).await),
            KeySource::Hints => call.runner.now_ms += millis(self.began.elapsed()),
            _ => {}
        }
        call
    }

    /// Waits for an attempt, or for a verdict that forbids it. An outage has already used up `spent` of
    /// the timeout.
    pub(crate) async fn wait(
        &mut self,
        args: &Run,
        session: &Session,
        spent: Duration,
    ) -> Result<Result<Attempt, Started>, Failure> {
        let timeout = self.timeout(args).map(|(timeout, _)| timeout.saturating_sub(spent));
        let starter = match &mut self.starter {
            Some(starter) => starter,
            None => self.starter.insert(Starter::new(session, self.call(session).await)),
        };
        let result = match self.source {
            KeySource::Hints => starter.next_hinted().await.map(Ok),
            KeySource::Parent => starter.start(timeout).await,
            _ => starter.next_turn(timeout).await,
        };
        let start = result.map_err(|error| {
            if error.may_count_as_done() { Failure::unknown(error.to_string()) } else { error.into() }
        })?;
        let reply = start.as_ref().map_or_else(|refusal| refusal, |attempt| &attempt.reply);
        self.key = Some(reply.key.clone());
        self.scheduled_at_ms = reply.scheduled_at_ms.or(self.scheduled_at_ms);
        Ok(start)
    }

    /// After an occurrence has not succeeded, prints how to repeat it.
    pub(crate) fn print_repeat(&self, args: &Run, report: &Report) {
        let Some(key) = &self.key else { return };
        let exit = report.error.as_ref().map(|failure| failure.exit);
        let is_mistake =
            exit == Some(Exit::Usage) || report.error.as_ref().is_some_and(|it| it.code == "forbidden");
        // Another scheduler continues an interrupted run by itself.
        let continues = args.repeat && report.interrupted && report.cooldown_ms.is_none();
        if report.is_success() || report.outcome == Outcome::Skipped || is_mistake || continues {
            return;
        }
        let namespace = match args.cluster.namespace.as_str() {
            api::NAMESPACE_DEFAULT => String::new(),
            namespace => format!(" --namespace {}", shell_quoted(namespace)),
        };
        // The line of a scheduler cannot take `--once-for`.
        let Some(flags) = repeat_flags(args, key).filter(|_| !args.repeat) else {
            let name = shell_quoted(&args.names[0]);
            return say(match report.cooldown_ms {
                Some(_) => {
                    format!("to repeat this run, use: tenure jobs {name} --run {key} --again{namespace}")
                }
                None => format!(
                    "if no attempt is left, repeat this run with: tenure jobs {name} --run {key}{namespace}"
                ),
            });
        };
        if report.outcome == Outcome::Conflict {
            let again = if args.again { " --again" } else { "" };
            // The holder may be running this very occurrence.
            return say(format!("if no other run completes this occurrence, use: {flags}{again}"));
        }
        let again = if report.cooldown_ms.is_some() { " --again" } else { "" };
        say(format!("to repeat this occurrence, use: {flags}{again}"));
        if again.is_empty() && args.at_most_once && matches!(exit, Some(Exit::Unknown | Exit::Signal(_))) {
            say("if that is skipped as done, add --again");
        }
    }
}

/// The call `start` of a job without a schedule.
fn call_of(args: &Run) -> StartRun {
    let now_ms = wall_ms();
    let runner = Runner {
        namespace: args.cluster.namespace.clone(),
        name: args.names[0].clone(),
        now_ms,
        started_ms: now_ms,
        ttl_ms: Some(millis(args.ttl)),
        at_most_once: args.at_most_once,
        ..Runner::default()
    };
    StartRun {
        runner,
        key: args.once_for.clone(),
        holder: args.holder.clone().unwrap_or_default(),
        value: args.value.clone(),
        remember_ms: args.remember.map(millis),
        // The cluster only shows the time limit. The supervisor enforces it.
        max_time_ms: args.max_time.map(millis),
        again: args.again,
        ..StartRun::default()
    }
}

/// Reports that the job is done. That is an error if it has failed, unless the flags accept that.
pub(super) fn skip(args: &Run, refusal: Started, report: &mut Report) -> Result<(), Failure> {
    report.cooldown_ms = Some(refusal.remember_ms).filter(|left| *left > 0);
    if let Some(reason) = refusal.failure.filter(|_| !args.at_most_once && !args.count_failures) {
        let (name, key) = (quoted(&args.names[0]), quoted(&refusal.key));
        let message = format!("job {name} has failed for {key}, and is not retried: {}", escaped(&reason));
        return Err(Failure::new(Exit::Refused, "out_of_attempts", message));
    }
    let end = refusal.end.as_ref();
    let by = end.map(|end| format!(" ({} ran it {} ago)", quoted(&end.holder), format_seconds(end.ago_ms)));
    // Only the job's record remembers the key, so it has no marker to revoke.
    let is_kept = refusal.remember_ms == 0 && args.once_for.is_some();
    let remedy = if is_kept { "; to repeat it, add --again" } else { "" };
    if !args.quiet {
        let name = quoted(&args.names[0]);
        say(format!(
            "skipped: {name} is done for {}{}{remedy}",
            quoted(&refusal.key),
            by.unwrap_or_default()
        ));
    }
    report.outcome = Outcome::Skipped;
    report.done_ago_ms = end.map(|end| end.ago_ms);
    report.done_by = end.map(|end| end.holder.clone());
    Ok(())
}

/// The job flags that repeat an occurrence. `None` for a requested run, which is no time of the schedule.
fn repeat_flags(args: &Run, key: &str) -> Option<String> {
    // Without `=`, a key that starts with a dash would be read as a flag.
    let separator = if key.starts_with('-') { '=' } else { ' ' };
    let once_for = format!("--once-for{separator}{}", shell_quoted(key));
    if let (Some(cron), Some(zone)) = (&args.cron, &args.zone) {
        Schedule::parse(cron, zone).ok()?.find(key)?;
        return Some(format!("--cron {} --zone {} {once_for}", shell_quoted(cron), shell_quoted(zone)));
    }
    Some(once_for)
}

/// `--cron` with `--once-for`: repeats a past time of the schedule, and leaves the schedule alone.
pub(crate) struct ManualRun {
    pub(super) occurrence: Occurrence,
    /// The marker's cooldown, if the namespace allows it.
    remember_ms: u64,
}

impl ManualRun {
    pub(super) fn of(args: &Run) -> Result<Option<ManualRun>, Failure> {
        let (Some(cron), Some(zone), Some(key)) = (&args.cron, &args.zone, &args.once_for) else {
            return Ok(None);
        };
        let schedule = Schedule::parse(cron, zone)?;
        let longest_gap = schedule.longest_gap_ms()?;
        let now = wall_ms();
        let refusal = |fault: &str| {
            let recent = schedule.after(now.saturating_sub(2 * longest_gap));
            let latest = recent.take_while(|it| it.scheduled_at_ms <= now).last().unwrap_or_default();
            Failure::usage(format!(
                "--once-for {} {fault}. The job was not started; give a past time of the schedule, such as {}",
                quoted(key),
                latest.key
            ))
        };
        let occurrence =
            schedule.find(&Schedule::normal_key(key)).ok_or_else(|| refusal("is no time of --cron"))?;
        let at = occurrence.scheduled_at_ms;
        if at > now {
            return Err(refusal("lies in the future"));
        }
        let remember_ms = schedule.remember_ms(at, args.catch_up.map(millis));
        Ok(Some(ManualRun { occurrence, remember_ms }))
    }

    /// The marker's cooldown. Warns if that of an earlier success could be over.
    pub(super) async fn remember_ms(&self, session: &Session, job: &Runner) -> u64 {
        // If this read fails, the job's own check of the limit still applies.
        let lease = session.get(&job.namespace, &job.name).await.ok();
        let limit =
            lease.and_then(|it| it.release_cooldown_ms_max).unwrap_or(RELEASE_COOLDOWN_MAX.as_millis());
        let remember_ms = self.remember_ms.min(limit);
        if wall_ms() >= self.occurrence.scheduled_at_ms + remember_ms {
            say(format!(
                "warning: {} may have succeeded before, because its marker could have expired after {}",
                self.occurrence.key,
                Span(remember_ms)
            ));
        }
        remember_ms
    }
}

// What `tenure crontab` hands to a child `tenure run`: one attempt that the cluster has granted.
//
// The child repeats the call `start`, which returns the same grants, and runs one round of `--repeat`.
// The offer comes through a socket on stdin, because the instance is a secret. Variables can hold
// secrets too, and must not configure the child itself. The socket also passes the command's stdin and
// stderr, so that the child's own messages are not part of the job's output.

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Offer {
    /// The process that has started the attempt.
    pub(crate) parent: u32,
    pub(crate) call: StartRun,
    /// The command's variables.
    pub(crate) variables: BTreeMap<String, String>,
}

impl Offer {
    /// Blocks until the child has read most of the offer.
    pub(crate) fn send(&self, mut socket: UnixStream, stdin: impl AsFd, stderr: impl AsFd) -> io::Result<()> {
        send_file(&socket, stdin)?;
        send_file(&socket, stderr)?;
        socket.write_all(&serde_json::to_vec(self)?)
    }

    /// Reads the offer and the command's stderr, and lets this process die with its parent. The guardian
    /// then ends the command.
    pub(super) fn receive() -> io::Result<(Offer, OwnedFd)> {
        prctl::set_pdeathsig(Signal::SIGKILL)?;
        let stdin = receive_file(io::stdin())?;
        let stderr = receive_file(io::stdin())?;
        let offer: Offer = serde_json::from_reader(io::stdin().lock())?;
        dup2_stdin(stdin)?;
        if getppid().as_raw() != offer.parent.cast_signed() {
            return Err(io::Error::other("`tenure crontab` has exited"));
        }
        Ok((offer, stderr))
    }
}
