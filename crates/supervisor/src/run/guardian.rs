//! `tenure __guardian`: the watchdog that stops the command before its lease ends, even if `tenure`
//! is killed or stopped.
//!
//! ```text
//!   tenure ──socket──▶ guardian ──▶ reaper ──▶ command ──▶ descendants
//!
//!   Waiting ──start──▶ Running ──(1)──▶ Ending ──timeout──▶ Killing ──▶ exit
//!                                          └───── no process left ──────┘
//!
//!   (1) the lease runs out, the command has exited and drained, or `tenure` sends `End` or dies
//! ```
//!
//! The guardian has one thread and no async runtime, and sleeps on CLOCK_BOOTTIME. On waking it
//! checks the clock before it reads any order, so an overdue command is killed first. It blocks all
//! signals that can be blocked: Ctrl-C and Ctrl-Z are meant for `tenure` and the command.
//!
//! The socket closes when `tenure` dies, and the guardian then stops the command and
//! [frees the leases](super::bequest). If the guardian dies,
//! both the [reaper](super::reaper) and `tenure` kill the process tree. If the reaper dies,
//! the guardian adopts its children.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use api::calls::Call;
use command::output::say;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use nix::unistd::{Pid, getpgid, getppid, setsid};
use tenure_client::{Clock, HolderClock, Instant};

use super::drain::{Drain, DrainKind, DrainNews};
use super::forward::{Forwarder, LATER};
use super::kill_times::Belief;
use super::line_signals::{LineRoot, LineSignals};
use super::reaper::{ProgramExit, ReaperHandle};
use super::signals::{FORWARDED, TERMINATING};
use super::tree::{ProcessId, Tree, reap_children};
use super::wire::{Event, LineBuffer, Order, Program, Recipients, line, receive_file};
use super::{OWN_SESSION, SIGNALLED, bequest, child};

/// The delay between rounds of SIGKILL.
const KILL_INTERVAL: Duration = Duration::from_millis(5);
/// The interval of scans for processes that drain, or have missed SIGTERM. It can be long, because
/// the exit of our last child wakes us.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The pid of a parent that is outside of this process's PID namespace.
const OUTSIDE: Pid = Pid::from_raw(0);

struct Guardian {
    /// The pid of `tenure`, or [`OUTSIDE`].
    tenure: Pid,
    tree: Tree,
    clock: HolderClock,
    socket: UnixStream,
    /// Whether `tenure` is still alive and connected.
    is_connected: bool,
    lines: LineBuffer,
    wakeups: Wakeups,
    forwarder: Forwarder,
    environment: Vec<(String, Option<String>)>,
    stdin: Option<OwnedFd>,
    stderr: Option<OwnedFd>,
    lifeline: OwnedFd,
    /// See [`Program::bequest`].
    bequest: Vec<Call>,
    belief: Option<Belief>,
    /// `None` unless the command is running. `probe` is `None` unless a health check is running.
    command: Option<ReaperHandle>,
    probe: Option<ReaperHandle>,
    /// Whether a health check was ever started. Its descendants may still run.
    has_probed: bool,
    /// See [`Program::drains`].
    drains: bool,
    drain: Option<Drain>,
    /// `None` unless the command is a line of `-c`.
    shell_line: Option<LineSignals>,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The command has not started.
    Waiting,
    Running,
    /// The tree got SIGTERM, and gets SIGKILL at `kill_at`.
    Ending {
        kill_at: Instant,
    },
    Killing,
}

/// Runs the guardian until the process tree is empty. The argument is the pid of `tenure`.
pub(crate) fn run(args: &[OsString]) -> u8 {
    let tenure = args.first().and_then(|pid| pid.to_str()?.parse().ok());
    let Some(tenure) = tenure else { return super::misused() };
    match Guardian::start(Pid::from_raw(tenure), args.get(1).is_some_and(|it| it == OWN_SESSION))
        .and_then(Guardian::guard)
    {
        Ok(()) => 0,
        Err(error) => {
            // The reaper kills the process tree when we exit.
            say(format!("the command's guardian process failed: {error}"));
            1
        }
    }
}

impl Guardian {
    fn start(tenure: Pid, starts_session: bool) -> io::Result<Guardian> {
        SigSet::all().thread_block()?;
        if starts_session {
            setsid()?;
        }
        if tenure != OUTSIDE {
            // Request SIGCONT when `tenure` dies, which wakes the guardian even if it is stopped.
            // In a PID namespace, the death of `unshare` kills the guardian instead.
            prctl::set_pdeathsig(Signal::SIGCONT)?;
        }
        prctl::set_child_subreaper(true)?;
        super::set_guard_name()?;
        let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
        let stdin = receive_file(&socket)?;
        let stderr = receive_file(&socket)?;
        let lifeline = receive_file(&socket)?;
        socket.set_nonblocking(true)?;
        let guardian = Guardian {
            tenure,
            tree: Tree::of_this_process()?,
            clock: HolderClock::start()?,
            socket,
            is_connected: true,
            lines: LineBuffer::default(),
            wakeups: Wakeups::new()?,
            forwarder: Forwarder::default(),
            environment: Vec::new(),
            stdin: Some(stdin),
            stderr: Some(stderr),
            lifeline,
            bequest: Vec::new(),
            belief: None,
            command: None,
            probe: None,
            has_probed: false,
            drains: false,
            drain: None,
            shell_line: None,
            phase: Phase::Waiting,
        };
        guardian.send(&Event::Ready(ProcessId::current()?));
        Ok(guardian)
    }

    fn guard(mut self) -> io::Result<()> {
        while self.step()? {
            self.sleep()?;
        }
        if self.is_connected {
            self.send(&Event::Gone(self.tree.killed.clone()));
            return Ok(());
        }
        self.tree.killed.print();
        bequest::hand_over(self.lifeline, &self.bequest, &self.environment)
    }

    /// Does all work that is due. Returns false when no process is left.
    fn step(&mut self) -> io::Result<bool> {
        self.enforce_deadlines()?;
        self.is_connected = self.is_connected && getppid() == self.tenure && self.read_orders()?;
        if !self.is_connected {
            self.end()?;
        }
        self.forward()?;
        // Reap first: a reaper that has exited has already sent its program's exit code.
        let alone = reap_children()?;
        self.report_exits()?;
        self.poll_drain()?;
        self.enforce_deadlines()?;
        // The command's reaper may have exited since, and its SIGCHLD may have been read.
        let alone = alone || self.command.is_none() && reap_children()?;
        // A scan just before SIGKILL would delay it.
        let has_time = |kill_at| self.clock.now().until(kill_at) > POLL_INTERVAL;
        if !alone && matches!(self.phase, Phase::Ending { kill_at } if has_time(kill_at)) {
            self.tree.terminate()?;
        }
        Ok(!alone || matches!(self.phase, Phase::Waiting | Phase::Running))
    }

    fn enforce_deadlines(&mut self) -> io::Result<()> {
        let now = self.clock.now();
        if let (Phase::Running, Some(belief)) = (self.phase, self.belief)
            && now >= belief.term_at()
        {
            self.send(&Event::Ending);
            self.end()?;
        }
        if matches!(self.phase, Phase::Ending { kill_at } if now >= kill_at) {
            self.phase = Phase::Killing;
        }
        if self.phase == Phase::Killing {
            self.tree.signal(Signal::SIGKILL)?;
        }
        Ok(())
    }

    /// Executes pending orders. Returns false if `tenure` has closed the socket.
    fn read_orders(&mut self) -> io::Result<bool> {
        let mut bytes = [0; 4096];
        let is_alive = loop {
            match self.socket.read(&mut bytes) {
                Ok(0) => break false,
                Ok(read) => self.lines.push(&bytes[..read]),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break true,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // ECONNRESET: the peer closed the socket with unread data.
                Err(_) => break false,
            }
        };
        while let Some(order) = self.lines.next() {
            self.execute(order?)?;
        }
        Ok(is_alive)
    }

    fn execute(&mut self, order: Order) -> io::Result<()> {
        match order {
            Order::Deadline(remaining) => {
                self.belief = Some(remaining.on(&self.clock)?);
                self.send(&Event::Ack);
            }
            Order::Line(text) => self.shell_line = Some(LineSignals::new(&text)),
            Order::Start(program) => self.start_command(program),
            Order::Signal(number, recipients) => self.on_signal(number, recipients)?,
            Order::Probe(script) => self.start_probe(script),
            Order::End => self.end()?,
            Order::Kill => self.phase = Phase::Killing,
        }
        Ok(())
    }

    fn start_command(&mut self, Program { argv, environment, command_only, drains, bequest }: Program) {
        self.environment = environment;
        self.bequest = bequest;
        // Do not start a command that would have to be stopped at once.
        let in_time = self.belief.is_some_and(|belief| self.clock.now() < belief.term_at());
        if self.phase != Phase::Waiting || !in_time {
            self.send(&Event::Ending);
            self.phase = Phase::Killing;
            return;
        }
        self.drains = drains;
        self.send(&Event::Starting);
        // Keep no copy of stdin: a writer must notice when the command closes it.
        let started = match self.stdin.take() {
            Some(stdin) => {
                let environment = [self.environment.clone(), command_only].concat();
                ReaperHandle::start(&argv, &environment, stdin, self.stderr.take())
            }
            None => Err(io::Error::other("stdin was already handed over")),
        };
        match started {
            Ok(command) => {
                self.tree.command_reaper = Some(command.reaper.as_raw());
                self.command = Some(command);
                self.phase = Phase::Running;
            }
            Err(error) => {
                say(format!("error[unavailable]: cannot start a process: {error}"));
                self.send(&Event::Exited(child::CANNOT_RUN));
                self.phase = Phase::Killing;
            }
        }
    }

    fn start_probe(&mut self, script: String) {
        if self.phase != Phase::Running || self.probe.is_some() {
            return;
        }
        let argv = ["sh".into(), "-c".into(), script.into()];
        let started = File::open("/dev/null")
            .and_then(|null| ReaperHandle::start(&argv, &self.environment, null, None));
        self.has_probed = true;
        match started {
            Ok(probe) => self.probe = Some(probe),
            Err(_) => self.send(&Event::Probed(false)),
        }
    }

    fn on_signal(&mut self, number: i32, recipients: Recipients) -> io::Result<()> {
        match recipients {
            Recipients::Group if self.gets_broadcasts() => {}
            Recipients::Group | Recipients::Tenure => self.signal_command(number)?,
            Recipients::Unknown => self.forwarder.hold(number, self.clock.now()),
        }
        Ok(())
    }

    /// Forwards the pending signals that are due.
    fn forward(&mut self) -> io::Result<()> {
        let now = self.clock.now();
        if self.forwarder.next().is_some_and(|due| now >= due) {
            let gets_broadcasts = self.gets_broadcasts();
            for signal in self.forwarder.due(now, gets_broadcasts) {
                self.signal_command(signal)?;
            }
        }
        Ok(())
    }

    fn signal_command(&mut self, number: i32) -> io::Result<()> {
        let Ok(signal) = Signal::try_from(number) else { return Ok(()) };
        let has_process = match (self.line_root(), &mut self.shell_line, &self.command) {
            // The programs of a line that is ending have had their SIGTERM.
            (Some(root), Some(line), _) if self.phase == Phase::Running => {
                line.forward(&mut self.tree, root, signal)?
            }
            (_, _, Some(command)) => {
                let command = self.tree.first_child(command.reaper);
                command.map(|command| self.tree.signal_one(command, signal)).is_some()
            }
            _ => return Ok(()),
        };
        // The reaper has not started the command yet.
        if !has_process {
            self.forwarder.hold(number, self.clock.now());
        }
        Ok(())
    }

    /// Whether the command gets the signals to the process group of `tenure` and the guardian. A line
    /// always does: see [`LineSignals::on_broadcast`].
    fn gets_broadcasts(&self) -> bool {
        let command = || self.command.as_ref().and_then(|command| self.tree.first_child(command.reaper));
        self.shell_line.is_some()
            || command().is_some_and(|command| getpgid(Some(Pid::from_raw(command))) == getpgid(None))
    }

    /// `None` unless the command runs or drains.
    fn line_root(&self) -> Option<LineRoot> {
        let handle = self.command.as_ref().or(self.drain.as_ref().map(|drain| &drain.handle))?;
        Some(LineRoot {
            reaper: handle.reaper.as_raw(),
            exited_shell: self.drain.as_ref().map(|drain| drain.command),
        })
    }

    /// Sends SIGTERM to the tree. Repeated calls do not postpone SIGKILL.
    fn end(&mut self) -> io::Result<()> {
        match (self.phase, self.belief) {
            (Phase::Running, Some(belief)) => {
                self.tree.terminate()?;
                // A stopped process must resume to handle SIGTERM.
                self.tree.signal(Signal::SIGCONT)?;
                self.phase = Phase::Ending { kill_at: belief.kill_after_term(self.clock.now()) };
            }
            (Phase::Waiting | Phase::Running, _) => self.phase = Phase::Killing,
            (Phase::Ending { .. } | Phase::Killing, _) => {}
        }
        Ok(())
    }

    /// Reports the exit of the command or the health check.
    fn report_exits(&mut self) -> io::Result<()> {
        if let Some(ProgramExit { code, .. }) = self.probe.as_ref().and_then(ReaperHandle::ended) {
            self.probe = None;
            // Ctrl-C or a service stop also kills the health check. That does not make the command
            // unhealthy.
            let is_stopped = self.forwarder.has_witnessed(i32::from(code) - SIGNALLED, self.clock.now());
            self.send(&Event::Probed(code == 0 || is_stopped));
        }
        if let Some(exit) = self.command.as_ref().and_then(ReaperHandle::ended) {
            self.on_command_exit(exit)?;
        }
        Ok(())
    }

    fn on_command_exit(&mut self, exit: ProgramExit) -> io::Result<()> {
        let Some(handle) = &self.command else { return Ok(()) };
        // Once the reaper is gone, the empty tree needs no scan of `/proc`. This wait has no
        // deadline, so no other process may be left to kill.
        if exit.is_last && !self.has_probed {
            handle.wait();
        }
        // The descendants of a command that was killed have no work to finish.
        let may_work = self.drains && i32::from(exit.code) <= SIGNALLED;
        let may_drain = self.phase == Phase::Running && (may_work || self.shell_line.is_some());
        let has_descendants = may_drain && !exit.is_last;
        // A signal to the whole group may have caused the exit. Report the signal first. Otherwise
        // `tenure` might see the exit before the signal, and count an interrupted job as done.
        self.read_signals()?;
        let is_stopped = self.shell_line.as_ref().is_some_and(|line| line.is_stopped(exit.code));
        if let Some(handle) = self.command.take().filter(|_| has_descendants && (is_stopped || may_work)) {
            let kind = if is_stopped { DrainKind::Cleanup } else { DrainKind::Work };
            self.drain = Some(Drain::new(kind, handle, exit.pid, self.clock.now()));
            self.send(&if is_stopped { Event::CleaningUp(exit.code) } else { Event::Draining(exit.code) });
            return Ok(());
        }
        self.send(&Event::Exited(exit.code));
        // The command's descendants must not outlive the lease either.
        self.end()
    }

    /// Ends the drain once the command's session is empty.
    fn poll_drain(&mut self) -> io::Result<()> {
        let Some(drain) = self.drain.as_mut().filter(|_| self.phase == Phase::Running) else { return Ok(()) };
        // Wait for a signal that may be on its way to the orphans, so that they do not get two.
        let is_settled = self.clock.now() >= drain.started_at.after(LATER) && self.forwarder.next().is_none();
        if let Some(line) =
            self.shell_line.as_mut().filter(|_| drain.kind == DrainKind::Cleanup && is_settled)
        {
            line.terminate_orphans(&mut self.tree, drain.handle.reaper.as_raw(), drain.command)?;
        }
        let event = match drain.poll(&self.tree, self.clock.now())? {
            None => return Ok(()),
            Some(DrainNews::Awaits(process)) => {
                self.send(&Event::Awaits(process));
                return Ok(());
            }
            Some(DrainNews::Finished) => Some(Event::Drained),
            Some(DrainNews::DescendantKilled) => Some(Event::DescendantKilled),
            Some(DrainNews::ReaperKilled) => None,
        };
        // As at the command's exit, a signal to the whole group is reported first.
        self.read_signals()?;
        if let Some(event) = event {
            self.send(&event);
        }
        self.drain = None;
        self.end()
    }

    /// Sends an event to `tenure`. Errors are ignored, because the guardian must keep working after
    /// `tenure` has died.
    fn send(&self, event: &Event) {
        if let Ok(line) = line(event) {
            let _ = (&self.socket).write_all(&line);
        }
    }

    fn sleep(&mut self) -> io::Result<()> {
        let now = self.clock.now();
        let wake = match (self.phase, self.belief) {
            (Phase::Running, Some(belief)) => Some(now.until(belief.term_at())),
            (Phase::Ending { kill_at }, _) => Some(now.until(kill_at).min(POLL_INTERVAL)),
            (Phase::Killing, _) => Some(KILL_INTERVAL),
            (Phase::Waiting, _) | (Phase::Running, None) => None,
        };
        let forward = self.forwarder.next().map(|at| now.until(at));
        let scan =
            (self.drain.is_some() || self.wakeups.misses_suspend && wake.is_some()).then_some(POLL_INTERVAL);
        // A closed socket is always readable, and would make the loop spin.
        let socket = self.is_connected.then(|| self.socket.as_fd());
        let reapers = [&self.command, &self.probe].into_iter().flatten().map(ReaperHandle::exit_fd);
        self.wakeups
            .sleep(wake.into_iter().chain(forward).chain(scan).min(), socket.into_iter().chain(reapers))?;
        self.read_signals()
    }

    fn read_signals(&mut self) -> io::Result<()> {
        let mut received = BTreeSet::new();
        while let Some(number) = self.wakeups.next_signal()? {
            received.insert(number);
            self.forwarder.witness(number, self.clock.now());
            let is_working = self.command.is_some() || self.drain.is_some();
            if is_working && TERMINATING.iter().any(|signal| *signal as i32 == number) {
                self.send(&Event::Interrupted);
            }
        }
        for signal in FORWARDED.into_iter().filter(|signal| received.contains(&(*signal as i32))) {
            // Each of these scans `/proc`, which must not delay a deadline.
            let has_time = self.belief.is_some_and(|belief| self.clock.now() < belief.term_at());
            if let (Some(root), Some(line)) = (self.line_root(), &mut self.shell_line)
                && self.phase == Phase::Running
                && has_time
            {
                line.on_broadcast(&mut self.tree, root, signal)?;
            }
        }
        Ok(())
    }
}

/// What wakes the guardian: a timer that also counts a suspend, signals, and its sockets.
pub(super) struct Wakeups {
    signals: SignalFd,
    timer: TimerFd,
    /// Before Linux 3.15, the timer stops during a suspend, so the guardian must poll its clock.
    pub(super) misses_suspend: bool,
}

impl Wakeups {
    /// The caller must have blocked all signals.
    pub(super) fn new() -> io::Result<Wakeups> {
        let heard: SigSet = FORWARDED.into_iter().chain([Signal::SIGCHLD, Signal::SIGCONT]).collect();
        let timer = |clock| TimerFd::new(clock, TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK);
        let boottime = timer(ClockId::CLOCK_BOOTTIME);
        Ok(Wakeups {
            signals: SignalFd::with_flags(&heard, SfdFlags::SFD_CLOEXEC | SfdFlags::SFD_NONBLOCK)?,
            misses_suspend: boottime.is_err(),
            timer: boottime.or_else(|_| timer(ClockId::CLOCK_MONOTONIC))?,
        })
    }

    /// Returns after `timeout`, or when a signal is pending or one of `files` is readable.
    pub(super) fn sleep<'a>(
        &'a self,
        timeout: Option<Duration>,
        files: impl Iterator<Item = BorrowedFd<'a>>,
    ) -> io::Result<()> {
        match timeout {
            // A zero timeout would disarm the timer.
            Some(timeout) => {
                let timeout = TimeSpec::from_duration(timeout.max(Duration::from_micros(1)));
                self.timer.set(Expiration::OneShot(timeout), TimerSetTimeFlags::empty())?;
            }
            None => self.timer.unset()?,
        }
        let all = [self.signals.as_fd(), self.timer.as_fd()].into_iter().chain(files);
        poll(&mut Vec::from_iter(all.map(|file| PollFd::new(file, PollFlags::POLLIN))), PollTimeout::NONE)?;
        Ok(())
    }

    /// The number of a pending signal.
    pub(super) fn next_signal(&self) -> io::Result<Option<i32>> {
        Ok(self.signals.read_signal()?.map(|info| info.ssi_signo.cast_signed()))
    }
}
