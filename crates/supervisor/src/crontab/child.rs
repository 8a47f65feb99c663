//! Starts `tenure run` for a granted attempt, and prints its output under the job's name.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use command::connect::NamespaceArgs;
use command::output::say;
use input::duration::GoDuration;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tenure_client::{Attempt, JobEnd};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::line::{self, Line};
use super::mail::Body;
use super::users;
use crate::child_variables;
use crate::run::Offer;

/// How often the exit of a child is checked while its output has not ended.
const CHECK_EXIT_EVERY: Duration = Duration::from_secs(1);
/// Longer lines of output are split.
const OUTPUT_LINE_BYTES_MAX: u64 = 16 * 1024;

/// What the job has printed, if that will be mailed.
pub(super) type Output = Option<Arc<Mutex<Body>>>;

/// Runs an attempt to its end, and forwards each signal.
pub(super) async fn run(
    cluster: &NamespaceArgs,
    line: &Line,
    mut attempt: Attempt,
    output: &Output,
    mut signal: watch::Receiver<Option<Signal>>,
) -> io::Result<()> {
    let argv = match &line.argv {
        Ok(argv) => argv,
        Err(fault) => {
            let _ = attempt.end(JobEnd::FAILED, Some((*fault).to_owned())).await;
            say(format!("{}: error[usage]: {fault}", line.name));
            return Ok(());
        }
    };
    say(format!("{}: starting {}", line.name, attempt.reply.key));
    let (mut child, mut copies) = match spawn(command(cluster, line, argv), line, &attempt, output) {
        Ok(spawned) => spawned,
        Err(error) => {
            // This is no failure of the job, so another machine may take it.
            let _ = attempt.end(JobEnd::TERMINATED, Some("cannot start a process".to_owned())).await;
            return Err(error);
        }
    };
    // If the child is killed, its command may outlive it for a moment. Only its guardian may then free the leases.
    attempt.hand_over();
    loop {
        tokio::select! {
            _ = copies.recv() => return child.wait().map(drop),
            // A process outside the job, such as the master of ssh, can keep a pipe open.
            () = sleep(CHECK_EXIT_EVERY) => if child.try_wait()?.is_some() {
                let _ = timeout(CHECK_EXIT_EVERY, copies.recv()).await;
                return Ok(());
            },
            // The child is not reaped yet, so its pid is still its own.
            Ok(()) = signal.changed() => {
                let _ = kill(Pid::from_raw(child.id().cast_signed()), *signal.borrow());
            }
        }
    }
}

/// Also returns a channel that closes when the child's output has ended.
fn spawn(
    mut command: Command,
    line: &Line,
    attempt: &Attempt,
    output: &Output,
) -> io::Result<(Child, mpsc::Receiver<()>)> {
    let offer = Offer { parent: std::process::id(), call: attempt.call.clone(), variables: variables(line) };
    let input = line.job.input.clone();
    let (socket, theirs) = UnixStream::pair()?;
    let (stdin_reader, mut stdin_writer) = io::pipe()?;
    // The threads begin first, so that no child is left without them.
    let (is_copying, copies) = mpsc::channel::<()>(1);
    let copied = |target: Box<dyn Write + Send>, output: Output| {
        let (reader, writer) = io::pipe()?;
        let (name, guard) = (line.name.clone(), is_copying.clone());
        std::thread::Builder::new().spawn(move || {
            copy(&name, reader, target, &output);
            drop(guard);
        })?;
        io::Result::Ok(writer)
    };
    let stdout = copied(Box::new(io::stdout()), output.clone())?;
    let stderr = copied(Box::new(io::stderr()), output.clone())?;
    let messages = copied(Box::new(io::stderr()), None)?;
    std::thread::Builder::new().spawn(move || {
        // A child that has not read its offer says why.
        let _ = offer.send(socket, stdin_reader, stderr);
        let _ = stdin_writer.write_all(input.as_bytes());
    })?;
    Ok((command.stdin(OwnedFd::from(theirs)).stdout(stdout).stderr(messages).spawn()?, copies))
}

fn variables(line: &Line) -> BTreeMap<String, String> {
    let all = line.job.variables.iter().chain([("SHELL", line::shell(&line.job))]);
    let mut variables = BTreeMap::from_iter(all.map(|(name, value)| (name.to_owned(), value.to_owned())));
    // Cron lets no crontab change this one.
    variables.remove("LOGNAME");
    variables.extend(users::current_name().map(|name| ("LOGNAME".to_owned(), name)));
    variables
}

fn command(cluster: &NamespaceArgs, line: &Line, argv: &[OsString]) -> Command {
    // This is our own binary, even if an upgrade has replaced the file.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("tenure").args(["run", "--offer-on-stdin", "--repeat", "--quiet"]);
    command.arg(format!("--cron={}", line.schedule.cron())).arg(format!("--zone={}", line.zone()));
    command.arg(format!("--patience={}", GoDuration::from(cluster.patience)));
    command.args(line.options.flags()).args([&line.name, "--"]).args(argv);
    for (name, value) in child_variables::of(cluster, &cluster.namespace) {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    // Ctrl-C must reach a job only once, and `kill 0` in a job must spare the others.
    command.process_group(0).current_dir(folder(line));
    command
}

/// A container's user may have no home. A `HOME` in the file must exist, because the job relies on it.
fn folder(line: &Line) -> PathBuf {
    let own = || std::env::var_os("HOME").map(PathBuf::from).filter(|home| home.is_dir());
    line.job.variables.get("HOME").map(PathBuf::from).or_else(own).unwrap_or_else(|| "/".into())
}

/// Copies until the end. If `target` is closed, the lines are dropped, so that the job can go on.
fn copy(name: &str, input: impl Read, mut target: impl Write, output: &Output) {
    let mut input = BufReader::new(input);
    loop {
        let mut line = format!("{name}: ").into_bytes();
        let Ok(1..) = input.by_ref().take(OUTPUT_LINE_BYTES_MAX).read_until(b'\n', &mut line) else { return };
        if let Some(body) = output {
            body.lock().unwrap_or_else(PoisonError::into_inner).push(&line[name.len() + 2..]);
        }
        if !line.ends_with(b"\n") {
            line.push(b'\n');
        }
        let _ = target.write_all(&line);
    }
}
