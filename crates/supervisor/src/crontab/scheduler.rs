//! Starts each line's runs, and follows the changes of the file.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::rc::Rc;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use api::calls::StartRun;
use api::wire::{Code, Kind};
use command::connect::{NamespaceArgs, runtime};
use command::exit::{Exit, Failure, quoted};
use command::output::say;
use crontab::Fault;
use futures_util::{StreamExt, stream};
use member::setup::init::shell_quoted;
use nix::sys::signal::Signal;
use tenure_client::{Error, Session, Starter};
use tokio::sync::watch;
use tokio::task::{JoinSet, LocalSet, spawn_local};
use tokio::time::{Instant, sleep};

use super::args::Crontab;
use super::line::Line;
use super::troubles::{self, Troubles};
use super::{child, file, mail};
use crate::run::Signals;

/// The file is read this often. A change counts once two reads agree, so that a copy can finish.
const READ_EVERY: Duration = Duration::from_secs(1);
/// The pause between two attempts to connect.
const CONNECT_PAUSE: Duration = Duration::from_millis(500);
/// The pause before a refused line or file is tried again. Its token or folder may be repaired by then.
const REFUSAL_PAUSE: Duration = Duration::from_secs(60);
/// How many lines the cluster checks at once.
const CHECKS_AT_ONCE: usize = 8;
/// No schedule has this key, so the cluster checks its start and then refuses it.
const CHECK_KEY: &str = "check";

struct Scheduler<'a> {
    args: &'a Crontab,
    session: Session,
    /// The lines in force, by name. Dropping a sender ends its task, after the task's current run.
    lines: BTreeMap<String, watch::Sender<Rc<Line>>>,
    tasks: JoinSet<Result<(), Failure>>,
    /// The last signal that has asked this process to end.
    signal: watch::Sender<Option<Signal>>,
    troubles: watch::Sender<Troubles>,
}

/// Runs `lines`, which come from `bytes`, until a signal arrives and the running jobs have ended.
pub(super) fn run(args: &Crontab, mut bytes: Vec<u8>, lines: Vec<Line>) -> Result<Exit, Failure> {
    let mut signals =
        Signals::block().map_err(|error| Failure::unavailable(format!("cannot handle signals: {error}")))?;
    let first_line = lines[0].name.clone();
    LocalSet::new().block_on(&runtime()?, async {
        let mut scheduler = tokio::select! {
            scheduler = Scheduler::start(args, &mut bytes, lines) => scheduler?,
            _ = signals.interruption() => return Ok(Exit::Done),
        };
        let session = scheduler.session.clone();
        spawn_local(troubles::report(session, args.cluster.clone(), first_line, scheduler.troubles.subscribe()));
        let (signal, result) = tokio::select! {
            failure = scheduler.follow_file(bytes) => (Signal::SIGTERM, Err(failure)),
            received = signals.interruption() => (received.signal, Ok(Exit::Done)),
        };
        scheduler.signal.send_replace(Some(signal));
        loop {
            tokio::select! {
                task = scheduler.tasks.join_next() => if task.is_none() { break },
                received = signals.interruption() => drop(scheduler.signal.send_replace(Some(received.signal))),
            }
        }
        // This finishes the attempts of the starts that were in flight.
        scheduler.session.close().await;
        result
    })
}

/// Waits through any outage, until a member accepts a session.
async fn connect(cluster: &NamespaceArgs) -> Result<Session, Failure> {
    let mut has_warned = false;
    loop {
        match cluster.connect_once().await {
            Err(failure) if failure.exit == Exit::Unavailable => {
                if !std::mem::replace(&mut has_warned, true) {
                    say(format!("waiting for the cluster: {}", failure.message));
                }
                sleep(CONNECT_PAUSE).await;
            }
            result => return result,
        }
    }
}

impl<'a> Scheduler<'a> {
    async fn start(
        args: &'a Crontab,
        bytes: &mut Vec<u8>,
        mut lines: Vec<Line>,
    ) -> Result<Scheduler<'a>, Failure> {
        let session = connect(&args.cluster).await?;
        // After a long outage, a line that has been edited or removed must not be caught up.
        if let Some(current) = file::read(args).ok().filter(|current| current != bytes)
            && let Ok(mut newer) = file::lines(args, &current)
        {
            for line in &mut newer {
                if let Some(old) = lines.iter().find(|old| old.name == line.name) {
                    line.continue_from(old);
                }
            }
            lines = newer;
            *bytes = current;
        }
        let signal = watch::Sender::new(None);
        let troubles = watch::Sender::default();
        let mut scheduler =
            Scheduler { args, session, lines: BTreeMap::new(), tasks: JoinSet::new(), signal, troubles };
        scheduler.apply(lines).await?;
        Ok(scheduler)
    }

    /// Returns only if a line cannot go on.
    async fn follow_file(&mut self, bytes: Vec<u8>) -> Failure {
        let mut handled = Ok(bytes);
        let mut previous = handled.clone();
        // Why `handled` is not in force, and when that was last checked.
        let mut refusal: Option<(String, Instant)> = None;
        loop {
            sleep(READ_EVERY).await;
            while let Some(ended) = self.tasks.try_join_next() {
                if let Ok(Err(failure)) = ended {
                    return failure;
                }
            }
            let current = file::read(self.args).map_err(|failure| failure.message);
            let is_new = current != handled;
            let is_retry = refusal.as_ref().is_some_and(|(_, at)| at.elapsed() >= REFUSAL_PAUSE);
            if current == previous && (is_new || is_retry) {
                handled = current.clone();
                let failure = self.reload(&current).await.err();
                let cause = failure.as_ref().map(Failure::to_string);
                let known = refusal.map(|(cause, _)| cause).filter(|_| !is_new);
                if let Some(cause) = cause.as_ref().filter(|_| cause != known) {
                    say(format!("{cause}\nthe previous version of the file stays in force"));
                }
                if is_new || cause != known {
                    self.troubles.send_modify(|it| it.refusal = failure.map(|failure| failure.message));
                }
                refusal = cause.map(|cause| (cause, Instant::now()));
            }
            previous = current;
        }
    }

    async fn reload(&mut self, content: &Result<Vec<u8>, String>) -> Result<(), Failure> {
        let bytes = content.as_ref().map_err(Failure::usage)?;
        self.apply(file::lines(self.args, bytes)?).await
    }

    /// Puts `lines` in force, unless the cluster refuses one of them.
    async fn apply(&mut self, lines: Vec<Line>) -> Result<(), Failure> {
        let names: BTreeSet<_> = lines.iter().map(|line| line.name.clone()).collect();
        let zones = Vec::from_iter(lines.iter().map(Line::zone).collect::<BTreeSet<_>>()).join(", ");
        let lacks_sendmail =
            lines.iter().any(|line| mail::named_recipients(line).is_some()) && mail::sendmail().is_none();
        let is_in_force =
            |line: &Line| self.lines.get(&line.name).is_some_and(|it| it.borrow().is_same_as(line));
        let changed: Vec<_> = lines.into_iter().filter(|line| !is_in_force(line)).collect();
        file::refuse(self.args, self.refusals(&changed).await)?;
        let namespace = &self.args.cluster.namespace;
        say(format!(
            "loaded {} (jobs: {}, new or changed: {}, namespace: {}, zone: {zones})",
            self.args.file.display(),
            names.len(),
            changed.len(),
            quoted(namespace)
        ));
        if lacks_sendmail {
            say(format!("error[usage]: {}", mail::NO_SENDMAIL));
        }
        self.troubles
            .send_if_modified(|it| it.set_mail(lacks_sendmail.then(|| mail::NO_SENDMAIL.to_owned())));
        for (name, _) in self.lines.extract_if(.., |name, _| !names.contains(name)) {
            say(format!(
                "job {} is removed, and will become overdue. Once no machine has it, run: tenure jobs \
                 {} --forget --namespace {}",
                quoted(&name),
                shell_quoted(&name),
                shell_quoted(namespace)
            ));
        }
        for mut line in changed {
            if let Some(sender) = self.lines.get(&line.name) {
                line.continue_from(&sender.borrow());
                sender.send_replace(Rc::new(line));
                continue;
            }
            let name = line.name.clone();
            let (sender, receiver) = watch::channel(Rc::new(line));
            let cluster = self.args.cluster.clone();
            self.tasks.spawn_local(run_line(
                cluster,
                self.session.clone(),
                receiver,
                self.signal.subscribe(),
                self.troubles.clone(),
            ));
            self.lines.insert(name, sender);
        }
        Ok(())
    }

    /// Lets the cluster check each line before any joins the subscription, which registers its schedule. A
    /// name outside the token's prefix would never run, and never alert. In an outage, the lines pass unchecked.
    async fn refusals(&self, lines: &[Line]) -> Vec<Fault> {
        let cluster = &self.args.cluster;
        let ask = async |line: &Line| {
            let call = StartRun { key: Some(CHECK_KEY.to_owned()), ..line.call(&cluster.namespace) };
            (line.number, Starter::new(&self.session, call).start(Some(Duration::ZERO)).await)
        };
        let mut results = pin!(stream::iter(lines.iter().map(ask)).buffered(CHECKS_AT_ONCE));
        let mut faults = Vec::new();
        while let Some((line, result)) = results.next().await {
            match result {
                Ok(_) => {}
                Err(Error::Refused(problem))
                    if problem.code == Code::Forbidden || problem.code.kind() == Kind::Usage =>
                {
                    faults.push(Fault { line, message: problem.message });
                }
                Err(_) => break,
            }
        }
        faults
    }
}

/// Runs the occurrences of one line, until it is removed or a signal arrives.
async fn run_line(
    cluster: NamespaceArgs,
    session: Session,
    mut versions: watch::Receiver<Rc<Line>>,
    mut signal: watch::Receiver<Option<Signal>>,
    troubles: watch::Sender<Troubles>,
) -> Result<(), Failure> {
    let mut current = None;
    while signal.borrow().is_none() && versions.has_changed().is_ok() {
        let line = Rc::clone(&versions.borrow_and_update());
        current.take_if(|(old, _)| !Rc::ptr_eq(old, &line));
        let new_starter = || Starter::new(&session, line.call(&cluster.namespace));
        let (_, starter) = current.get_or_insert_with(|| (Rc::clone(&line), new_starter()));
        let next = async {
            loop {
                match starter.next_hinted().await {
                    Ok(attempt) => return Ok(attempt),
                    // The session never changes its cluster, so the supervisor must restart this process.
                    Err(error) if error.is_other_cluster() => return Err(error),
                    Err(error) => say(format!("{}: {}", line.name, Failure::from(error))),
                }
                *starter = new_starter();
                sleep(REFUSAL_PAUSE).await;
            }
        };
        let attempt = tokio::select! {
            biased;
            _ = signal.changed() => break,
            _ = versions.changed() => continue,
            attempt = next => attempt?,
        };
        let recipients = mail::recipients(&line);
        let output: child::Output = recipients.as_ref().map(|_| Arc::default());
        if let Err(error) = child::run(&cluster, &line, attempt, &output, signal.clone()).await {
            say(format!("{}: error[unavailable]: cannot start the job: {error}", line.name));
        }
        if let Some((recipients, output)) = recipients.zip(output) {
            let body = std::mem::take(&mut *output.lock().unwrap_or_else(PoisonError::into_inner));
            deliver(&line, &recipients, body, &troubles).await;
        }
    }
    Ok(())
}

/// A failure is a trouble until the next delivery or reload.
async fn deliver(line: &Line, recipients: &str, body: mail::Body, troubles: &watch::Sender<Troubles>) {
    let cause = match mail::send(line, recipients, body).await {
        Ok(false) => return,
        Ok(true) => None,
        Err(error) => {
            say(format!("{}: error[unavailable]: cannot mail the output: {error}", line.name));
            Some(format!("cannot mail the output of job {}: {error}", quoted(&line.name)))
        }
    };
    troubles.send_if_modified(|it| it.set_mail(cause));
}
