//! Starts `tenure run` for a due line, and prints its output under the job's name.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use input::duration::GoDuration;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

use super::line::Line;
use crate::child_variables;
use crate::commands::run::Offer;
use crate::connect::NamespaceArgs;

/// How often the exit of a child is checked while its output has not ended.
const CHECK_EXIT_EVERY: Duration = Duration::from_secs(1);
/// Longer lines of output are split.
const OUTPUT_LINE_BYTES_MAX: u64 = 16 * 1024;

/// Runs an offer to its end, and forwards each signal.
pub(super) async fn run(
    cluster: &NamespaceArgs,
    line: &Line,
    mut offer: Offer,
    mut signal: watch::Receiver<Option<Signal>>,
) -> io::Result<()> {
    // Cron lets no crontab change this one.
    offer.variables.remove("LOGNAME");
    let shell = offer.variables.entry("SHELL".to_owned()).or_insert_with(|| "/bin/sh".to_owned()).clone();
    let stdin = offer.encode(&line.job.input)?;
    let (stdin_reader, mut stdin_writer) = io::pipe()?;
    let (stdout_reader, stdout_writer) = io::pipe()?;
    let (stderr_reader, stderr_writer) = io::pipe()?;
    // The channel closes when both threads have ended. They begin first, so that no child is left
    // without them.
    let (is_copying, mut copies) = mpsc::channel::<()>(1);
    let (name, guard) = (line.name.clone(), is_copying.clone());
    std::thread::Builder::new().spawn(move || {
        // A child that has not read its offer says why.
        let _ = stdin_writer.write_all(&stdin);
        drop(stdin_writer);
        copy(&name, stdout_reader, io::stdout());
        drop(guard);
    })?;
    let name = line.name.clone();
    std::thread::Builder::new().spawn(move || {
        copy(&name, stderr_reader, io::stderr());
        drop(is_copying);
    })?;
    let mut child = command(cluster, line, &shell)
        .stdin(Stdio::from(stdin_reader))
        .stdout(Stdio::from(stdout_writer))
        .stderr(Stdio::from(stderr_writer))
        .spawn()?;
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

fn command(cluster: &NamespaceArgs, line: &Line, shell: &str) -> Command {
    // This is our own binary, even if an upgrade has replaced the file.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("tenure").args(["run", "--offer-on-stdin", "--repeat", "--quiet"]);
    command.arg(format!("--cron={}", line.schedule.cron())).arg(format!("--zone={}", line.zone()));
    command.arg(format!("--patience={}", GoDuration::from(cluster.patience)));
    command.args(line.options.flags()).args([&line.name, "--", shell, "-c", &line.job.command]);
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

/// Copies until the end. If `output` is closed, the lines are dropped, so that the job can go on.
fn copy(name: &str, input: impl Read, mut output: impl Write) {
    let mut input = BufReader::new(input);
    loop {
        let mut line = format!("{name}: ").into_bytes();
        let Ok(1..) = input.by_ref().take(OUTPUT_LINE_BYTES_MAX).read_until(b'\n', &mut line) else { return };
        if !line.ends_with(b"\n") {
            line.push(b'\n');
        }
        let _ = output.write_all(&line);
    }
}
