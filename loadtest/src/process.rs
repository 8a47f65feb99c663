//! Helpers for server processes: resource usage from `/proc`, shutdown and logs.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use serde::Serialize;

/// Clock ticks per second in `/proc/PID/stat`. Linux reports 100 regardless of the kernel's tick
/// rate.
const TICKS_PER_SECOND: f64 = 100.0;

/// The resource usage of a server process.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Usage {
    /// The process id.
    pub pid: u32,
    /// Its resident memory, in bytes.
    pub rss_bytes: u64,
    /// Processor time since its start, in user and kernel mode, in seconds.
    pub cpu_seconds: f64,
}

/// Returns the usage of process `pid`, or `None` if it has exited.
pub(crate) fn usage(pid: u32) -> Option<Usage> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(Usage { pid, rss_bytes: rss_bytes(&status)?, cpu_seconds: cpu_seconds(&stat)? })
}

fn rss_bytes(status: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1024)
}

fn cpu_seconds(stat: &str) -> Option<f64> {
    // The program name is in parentheses and may contain spaces and parentheses. Count fields from
    // the last `)`.
    let mut behind_name = stat.rsplit_once(')')?.1.split_whitespace().skip(11);
    let user: f64 = behind_name.next()?.parse().ok()?;
    let system: f64 = behind_name.next()?.parse().ok()?;
    Some((user + system) / TICKS_PER_SECOND)
}

/// A command that runs this binary, with pipes for stdin and stdout.
pub(crate) fn tenure() -> io::Result<Command> {
    // Read once: the path becomes invalid if a build replaces the binary during a run.
    static PROGRAM: LazyLock<io::Result<PathBuf>> = LazyLock::new(std::env::current_exe);
    let missing = |error| io::Error::other(format!("cannot locate the tenure executable: {error}"));
    let mut command = Command::new(PROGRAM.as_ref().map_err(missing)?);
    // Measure the default configuration, whatever file the environment names.
    command.env_remove("TENURE_CONFIG");
    // Ctrl-C must reach only this process, which stops its children after the last measurement.
    command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped());
    Ok(command)
}

/// Stops a server that exits when its stdin closes. Kills it after `timeout`, which is harmless
/// because its data is temporary.
pub(crate) fn stop(child: &mut Child, timeout: Duration) {
    drop(child.stdin.take());
    let deadline = Instant::now() + timeout;
    while matches!(child.try_wait(), Ok(None)) && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(10));
    }
    let _ = child.kill();
    let _ = child.wait();
}

/// The last ten lines of a log file, for an error message.
pub(crate) fn log_tail(path: &Path) -> String {
    let log = std::fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(10)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::{cpu_seconds, rss_bytes, usage};

    #[test]
    fn resident_memory_is_read_in_bytes() {
        assert_eq!(rss_bytes("Name:\ttenure\nVmRSS:\t   2048 kB\nThreads: 3\n"), Some(2_097_152));
        assert_eq!(rss_bytes("Name:\ttenure\n"), None);
    }

    #[test]
    fn cpu_time_is_parsed_after_any_program_name() {
        let stat = "42 (odd ) name) S 1 42 42 0 -1 4194304 100 0 0 0 150 50 0 0 20 0 1 0 100 1000 10";
        assert_eq!(cpu_seconds(stat), Some(2.0));
        assert_eq!(cpu_seconds("42"), None);
    }

    #[test]
    fn only_a_live_process_has_usage() {
        assert!(usage(std::process::id()).is_some_and(|usage| usage.rss_bytes > 0));
        assert_eq!(usage(u32::MAX), None);
    }
}
