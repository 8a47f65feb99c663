//! `--shards`: runs the command once for each shard of this worker.
//!
//! ```text
//!   tenure run ─┬─▶ guardian ─▶ reaper ─▶ the command of shard 0
//!               └─▶ guardian ─▶ reaper ─▶ the command of shard 1
//! ```
//!
//! The client library owns the leases. Its work is one start of the command under a guardian of its
//! own, and ends only when that process tree is empty. So no shard moves while a process of it runs.
//!
//! A failed guardian leaves its processes to `tenure`, which must kill them and spare the other
//! shards. The tree of this process therefore excludes each working guardian, with its descendants.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::ffi::OsString;
use std::time::Duration;

use command::connect::holder_default;
use command::exit::{Exit, Failure, escaped, quoted};
use command::output::say;
use nix::sys::signal::Signal;
use tenure_client::{LossReason, Session, Shard};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::args::{self, Run};
use super::guardian_handle::GuardianSocket;
use super::kill_times::Belief;
use super::report::{LeaseRecord, Report};
use super::round::{cannot, guardian_failed};
use super::signals::Signals;
use super::stop::StopReason;
use super::supervisor::{hold_time, poll_interval};
use super::systemd::{self, Relay};
use super::tree::{ProcessId, Tree, reap_children};
use super::wire::{Event, Order, Program, Recipients, RemainingTime};
use super::{SIGNALLED, bequest, environment, program};

/// The bounds of the delay between rounds of SIGKILL. A process in uninterruptible sleep may linger.
const KILL_INTERVAL_MIN: Duration = Duration::from_millis(2);
const KILL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// A second signal kills the commands. Before this time, it may be a supervisor's copy of the first.
const REPEAT_AFTER: Duration = Duration::from_secs(1);

/// Serves shards until a signal, and returns when they are released.
pub(super) async fn run(
    args: &Run,
    count: u32,
    argv: &[OsString],
    signals: &mut Signals,
) -> Result<Exit, Failure> {
    args::check(args)?;
    program::check(&argv[0]).map_err(|fault| fault.failure(&argv[0], "nothing was claimed"))?;
    let strays = RefCell::new(Tree::of_this_process().map_err(cannot)?);
    // A worker that cannot start guardians must not take shards.
    let (mut trial, _) = GuardianSocket::start_for_shard(args.pid_namespace).map_err(cannot)?;
    trial.ready().await.ok_or_else(|| guardian_failed(args))?;
    drop(trial);
    let relay = Relay::from_env();
    let serve = async {
        let (session, holder) = tokio::select! {
            connected = connect(args) => connected?,
            _ = signals.interruption() => return Ok(Exit::Done),
        };
        let recipients = Cell::new(Recipients::Tenure);
        let worker = Worker {
            args,
            argv,
            session: &session,
            relay: relay.as_ref(),
            strays,
            recipients,
            must_kill: Cell::new(false),
        };
        let stop = Notify::new();
        let listen = async {
            signals.interruption().await;
            worker.recipients.set(Recipients::Unknown);
            stop.notify_one();
            let repeats_at = Instant::now() + REPEAT_AFTER;
            loop {
                signals.interruption().await;
                worker.must_kill.set(worker.must_kill.get() || Instant::now() >= repeats_at);
            }
        };
        let shards = session.shards(&args.names[0], count).namespace(&args.cluster.namespace);
        // Each guardian keeps the margin by itself.
        let shards = shards.holder(holder).ttl(args.ttl).stop_margin(Duration::ZERO).publish_messages();
        let result = tokio::select! {
            result = shards.run(stop.notified(), |shard| worker.work(shard)) => result,
            never = listen => never,
        };
        // This leaves the queue, and releases what a cancelled acquire has won.
        session.clone().close().await;
        result?;
        Ok(Exit::Done)
    };
    systemd::reset_watchdog_during(relay.as_ref(), serve).await
}

async fn connect(args: &Run) -> Result<(Session, String), Failure> {
    let (session, _) = args.cluster.connect_reporting_outages(None).await?;
    let holder = match &args.holder {
        Some(holder) => holder.clone(),
        None => holder_default(&args.cluster, &session).await?,
    };
    Ok((session, holder))
}

struct Worker<'a> {
    args: &'a Run,
    argv: &'a [OsString],
    session: &'a Session,
    relay: Option<&'a Relay>,
    /// The descendants of this process that no working guardian watches.
    strays: RefCell<Tree>,
    /// Who has had the SIGTERM for a command. At a shutdown, a service manager may have sent one.
    recipients: Cell<Recipients>,
    /// Whether a second signal has come during the shutdown.
    must_kill: Cell<bool>,
}

impl Worker<'_> {
    /// Runs the command once, until its tree is empty. The error becomes the shard's value.
    async fn work(&self, shard: Shard) -> Result<(), String> {
        let (guardian, pid) = GuardianSocket::start_for_shard(self.args.pid_namespace)
            .map_err(|error| format!("cannot start a process: {}", error.kind()))?;
        self.strays.borrow_mut().exclude_child(pid);
        let hold = hold_time(shard.grant().ttl());
        let mut command = ShardCommand { worker: self, shard: &shard, guardian, hold, sent: None };
        let end = tokio::select! {
            end = command.supervise() => end,
            never = warn_if_slow(&shard) => match never {},
        };
        self.strays.borrow_mut().include_child(pid);
        match end {
            CommandEnd::Stopped | CommandEnd::Exited(0) => Ok(()),
            CommandEnd::Exited(code) => Err(describe_exit(code)),
            CommandEnd::Unguarded => {
                self.kill_strays().await;
                Err("guardian failed".to_owned())
            }
        }
    }

    /// Returns only when they are gone, so the shard stays held until then.
    async fn kill_strays(&self) {
        let mut pause = KILL_INTERVAL_MIN;
        loop {
            let problem = match self.strays.borrow_mut().kill() {
                Ok(left) if left.is_empty() => return,
                Ok(left) => format!("cannot kill processes {left:?}"),
                Err(error) => format!("cannot read /proc: {error}"),
            };
            sleep(pause).await;
            if pause < KILL_INTERVAL_MAX && pause * 2 >= KILL_INTERVAL_MAX {
                say(format!("warning: {problem}; their shard stays held until they have ended"));
            }
            pause = (pause * 2).min(KILL_INTERVAL_MAX);
        }
    }

    fn program(&self, shard: &Shard, guardian: ProcessId) -> Program {
        let report =
            Report { leases: vec![LeaseRecord::of(shard.grant(), shard.holder())], ..Report::default() };
        let cluster = self.session.cluster().unwrap_or_default();
        let mut environment = environment::variables(self.args, &cluster, &report, None, guardian);
        environment.extend(self.relay.map(Relay::variable));
        let bequest = vec![bequest::release_of(shard.grant())];
        Program { argv: self.argv.to_vec(), environment, command_only: Vec::new(), drains: false, bequest }
    }
}

/// One start of the command.
struct ShardCommand<'a> {
    worker: &'a Worker<'a>,
    shard: &'a Shard,
    guardian: GuardianSocket,
    hold: Duration,
    /// The last belief sent to the guardian.
    sent: Option<Belief>,
}

/// How one start of the command has ended.
enum CommandEnd {
    /// It has exited by itself with this code, and its tree is empty.
    Exited(u8),
    /// It was stopped or never started, and its tree is empty.
    Stopped,
    /// The guardian has died or does not respond. Processes may still run.
    Unguarded,
}

impl ShardCommand<'_> {
    async fn supervise(&mut self) -> CommandEnd {
        let shard = self.shard;
        let guardian_id = tokio::select! {
            biased;
            // No command has started, so the guardian exits when its socket closes.
            () = shard.cancelled() => return CommandEnd::Stopped,
            id = tokio::time::timeout(self.hold, self.guardian.ready()) => id,
        };
        let Ok(Some(guardian_id)) = guardian_id else { return CommandEnd::Unguarded };
        self.send_belief();
        // The descendants of a line may clean up after a signal has ended their shell. Those of any
        // command may do so here, because a move has no time limit.
        self.guardian.send(&Order::Line(self.worker.args.shell_line(self.worker.argv).unwrap_or_default()));
        self.guardian.send(&Order::Start(self.worker.program(shard, guardian_id)));

        let mut poll = poll_interval(self.hold);
        let mut acknowledged = self.sent;
        let mut end = None;
        let mut is_signalled = false;
        let mut is_lost = false;
        loop {
            tokio::select! {
                biased;
                loss = shard.lost(), if !is_lost => {
                    is_lost = true;
                    // Another worker may already have the shard.
                    self.guardian.send(&Order::Kill);
                    self.stop_for(&mut end, StopReason::Lost(shard.grant().name().to_owned(), loss.why));
                }
                () = shard.cancelled(), if !is_signalled && !is_lost => {
                    is_signalled = true;
                    self.terminate();
                }
                event = self.guardian.next() => match event {
                    None => return CommandEnd::Unguarded,
                    Some(Event::Gone(_)) => return end.unwrap_or(CommandEnd::Stopped),
                    Some(Event::Ack) => acknowledged = self.sent,
                    Some(Event::Ending) => self.stop_for(&mut end, StopReason::NotExtended),
                    Some(Event::Exited(code) | Event::CleaningUp(code)) if !is_signalled => {
                        end.get_or_insert(CommandEnd::Exited(code));
                        // Leftovers must not delay the next start.
                        self.guardian.send(&Order::End);
                    }
                    Some(_) => {}
                },
                _ = poll.tick() => {
                    let _ = reap_children();
                    if self.worker.must_kill.get() {
                        self.guardian.send(&Order::Kill);
                    }
                    // A guardian that is ending its tree keeps the deadline that it had then.
                    if end.is_none() {
                        self.send_belief();
                    }
                    if acknowledged.is_some_and(|belief| self.worker.session.now() >= belief.takeover_at()) {
                        return CommandEnd::Unguarded;
                    }
                }
            }
        }
    }

    fn send_belief(&mut self) {
        let Some(safe_until) = self.shard.safe_until() else { return };
        let belief = Belief { safe_until, hold: self.hold };
        // After a clock error, the session reports the lease as lost.
        if self.sent != Some(belief)
            && let Ok(remaining) = RemainingTime::of(belief, || self.worker.session.now())
        {
            self.guardian.send(&Order::Deadline(remaining));
            self.sent = Some(belief);
        }
    }

    /// Asks the command to stop. Only the lease limits its time.
    fn terminate(&mut self) {
        if let Some(why @ LossReason::Revoked { .. }) = self.shard.ending() {
            say(format!("warning: shard {} must stop: {why}", quoted(self.shard.grant().name())));
        }
        self.guardian.send(&Order::Signal(Signal::SIGTERM as i32, self.worker.recipients.get()));
    }

    fn stop_for(&self, end: &mut Option<CommandEnd>, why: StopReason) {
        if end.is_none() {
            let grant = self.shard.grant();
            let causes =
                Vec::from_iter(grant.extend_failure().map(|it| format!("last failure: {}", escaped(&it))));
            say(format!("warning: {}", why.failure(&[grant.name()], &causes).message));
            *end = Some(CommandEnd::Stopped);
        }
    }
}

async fn warn_if_slow(shard: &Shard) -> Infallible {
    shard.cancelled().await;
    let name = quoted(shard.grant().name());
    let ttl = shard.grant().ttl();
    sleep(ttl).await;
    let effect = if shard.is_held() { "so the shard cannot move" } else { "and its lease is lost" };
    say(format!("warning: the work of shard {name} still runs {ttl:?} after its cancellation, {effect}"));
    std::future::pending().await
}

/// Reads an exit code as a shell does.
fn describe_exit(code: u8) -> String {
    match Signal::try_from(i32::from(code) - SIGNALLED) {
        Ok(signal) => signal.to_string(),
        Err(_) => format!("exit code {code}"),
    }
}
