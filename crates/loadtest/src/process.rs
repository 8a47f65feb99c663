//! Helpers for server processes: resource usage from `/proc`, shutdown and logs.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;
use serde::Serialize;

/// The unit of times in `/proc/PID/stat`, regardless of the kernel's tick rate.
const TICK_MS: u64 = 10;

/// The resource usage of a server process and its children. PostgreSQL has a child for each
/// connection.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Usage {
    /// The process id.
    pub pid: u32,
    /// Its resident memory, in bytes.
    pub rss_bytes: u64,
    /// Processor time since its start, in user and kernel mode, in seconds.
    pub cpu_seconds: f64,
}

/// Returns the usage of each process in `pids` that still runs.
pub fn usage(pids: &[u32]) -> Vec<Usage> {
    // A child's RSS would count again the pages that it shares with its parent and siblings. Its
    // proportional set size does not, but may be unreadable if it belongs to another user.
    sample(pids, |child| {
        memory(child, "smaps_rollup", "Pss:").or_else(|| memory(child, "status", "RssAnon:"))
    })
}

/// Like [`usage`], but omits the memory of children, which is slow to read.
pub fn cpu_usage(pids: &[u32]) -> Vec<Usage> {
    sample(pids, |_| None)
}

fn sample(pids: &[u32], child_memory: fn(u32) -> Option<u64>) -> Vec<Usage> {
    if pids.is_empty() {
        return Vec::new();
    }
    let stats: BTreeMap<u32, Stat> = stats().collect();
    let of_family = |&pid: &u32| {
        let mut cpu = cpu_time(pid)? + stats.get(&pid)?.reaped_cpu;
        let mut rss_bytes = memory(pid, "status", "VmRSS:")?;
        for (child, stat) in stats.iter().filter(|(_, stat)| stat.parent == pid) {
            cpu += cpu_time(*child).unwrap_or_default() + stat.reaped_cpu;
            rss_bytes += child_memory(*child).unwrap_or(0);
        }
        Some(Usage { pid, rss_bytes, cpu_seconds: cpu.as_secs_f64() })
    };
    pids.iter().filter_map(of_family).collect()
}

/// The user and kernel time of all threads of a process. Its CPU clock counts nanoseconds; the
/// ticks of `/proc/PID/stat` are too coarse for an idle server.
fn cpu_time(pid: u32) -> Option<Duration> {
    Some(clock_getcpuclockid(Pid::from_raw(pid.try_into().ok()?)).ok()?.now().ok()?.into())
}

/// The resident memory of these processes that no file backs. `None` if one has exited.
///
/// Use it for differences: the kernel loads and evicts the pages of a program's code at any time.
pub fn anonymous_bytes(pids: &[u32]) -> Option<u64> {
    pids.iter().map(|pid| memory(*pid, "status", "RssAnon:")).sum()
}

/// The bytes of page cache that these processes and their children have dirtied. `None` if a count
/// is unreadable.
pub fn dirtied_bytes(pids: &[u32]) -> Option<u64> {
    let of = |pid| {
        read(pid, "io")?.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse::<u64>().ok())
    };
    let parents: u64 = pids.iter().map(|pid| of(*pid)).sum::<Option<_>>()?;
    // The count of a child that has exited is part of its parent's.
    let children = stats().filter(|(_, stat)| pids.contains(&stat.parent));
    Some(parents + children.filter_map(|(pid, _)| of(pid)).sum::<u64>())
}

/// The id and the `stat` of every process.
fn stats() -> impl Iterator<Item = (u32, Stat)> {
    ids("/proc").into_iter().filter_map(|pid| Some((pid, Stat::parse(&read(pid, "stat")?)?)))
}

/// The ids of the processes or threads in a folder of `/proc`.
fn ids(folder: &str) -> Vec<u32> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// The direct children of a process.
pub fn children(parent: u32) -> impl Iterator<Item = u32> {
    stats().filter(move |(_, stat)| stat.parent == parent).map(|(pid, _)| pid)
}

/// Whether a signal has stopped the process.
pub fn is_stopped(pid: u32) -> bool {
    read(pid, "status").is_some_and(|status| status.contains("\nState:\tT"))
}

/// Whether the process exists, and has a thread without a tracer.
pub fn has_untraced_thread(pid: u32) -> bool {
    let status = |thread| read(pid, &format!("task/{thread}/status"));
    let mut threads = ids(&format!("/proc/{pid}/task")).into_iter().filter_map(status);
    threads.any(|status| status.contains("\nTracerPid:\t0\n"))
}

/// Reads a file of `/proc/PID`.
pub fn read(pid: u32, file: &str) -> Option<String> {
    std::fs::read_to_string(format!("/proc/{pid}/{file}")).ok()
}

fn memory(pid: u32, file: &str, field: &str) -> Option<u64> {
    bytes(&read(pid, file)?, field)
}

/// Parses a field such as `VmRSS: 2048 kB`.
fn bytes(text: &str, field: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(field))?;
    Some(line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()? * 1024)
}

/// Fields of `/proc/PID/stat`.
#[derive(Debug, PartialEq)]
struct Stat {
    parent: u32,
    /// User and kernel time of the children that have exited.
    reaped_cpu: Duration,
}

impl Stat {
    fn parse(stat: &str) -> Option<Stat> {
        // The program name is in parentheses and may contain spaces and parentheses. Count fields
        // from the last `)`.
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        let ticks = fields.get(13..15)?.iter().map(|field| field.parse::<u64>().ok()).sum::<Option<u64>>()?;
        Some(Stat { parent: fields[1].parse().ok()?, reaped_cpu: Duration::from_millis(ticks * TICK_MS) })
    }
}

/// The program of servers and workers. It is read once, because this process's own path becomes
/// invalid if a build replaces the binary during a run.
static PROGRAM: OnceLock<io::Result<PathBuf>> = OnceLock::new();

static VERSION: OnceLock<String> = OnceLock::new();

/// Names the `tenure` binary and its version, if this process is another program. Call it before
/// any start.
pub fn use_program(path: PathBuf, version: String) {
    PROGRAM.get_or_init(|| Ok(path));
    VERSION.get_or_init(|| version);
}

pub(crate) fn version() -> &'static str {
    VERSION.get().map_or(env!("CARGO_PKG_VERSION"), String::as_str)
}

/// A command that runs `tenure`, with pipes for stdin and stdout.
pub fn tenure() -> io::Result<Command> {
    let missing = |error| io::Error::other(format!("cannot locate the tenure executable: {error}"));
    Ok(server(PROGRAM.get_or_init(std::env::current_exe).as_ref().map_err(missing)?))
}

/// Like [`tenure`], for any program that runs a server.
pub fn server(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut command = Command::new(program);
    // A file or database that the environment names is meant for another server.
    command.env_remove("TENURE_CONFIG").env_remove("TENURE_STORE_URL").env_remove("TENURE_MIRROR_POSTGRES");
    // Ctrl-C must reach only this process, which stops its children after the last measurement.
    command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped());
    command
}

/// Stops a server that exits when its stdin closes. Kills it after `timeout`, which is harmless
/// because its data is temporary.
pub fn stop(child: &mut Child, timeout: Duration) {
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
    use super::*;

    #[test]
    fn resident_memory_is_read_in_bytes() {
        assert_eq!(bytes("Name:\ttenure\nVmRSS:\t   2048 kB\nRssAnon: 2047 kB\n", "VmRSS:"), Some(2_097_152));
        assert_eq!(bytes("Name:\ttenure\n", "VmRSS:"), None);
    }

    #[test]
    fn cpu_time_is_parsed_after_any_program_name() {
        let stat = "42 (odd ) name) S 1 42 42 0 -1 4194304 100 0 0 0 150 50 7 3 20 0 1 0 100 1000 10";
        assert_eq!(Stat::parse(stat), Some(Stat { parent: 1, reaped_cpu: Duration::from_millis(100) }));
        assert_eq!(Stat::parse("42"), None);
    }

    #[test]
    fn only_a_live_process_has_usage() {
        assert!(usage(&[std::process::id()])[0].rss_bytes > 0);
        assert_eq!(usage(&[u32::MAX]), []);
    }

    #[test]
    fn cpu_time_includes_running_children() {
        // The parent only waits. Its child counts, reports that, and waits for the end of stdin.
        let script = "(i=0; while [ $i -lt 200000 ]; do i=$((i+1)); done; echo; read line); true";
        let mut parent = Command::new("sh")
            .args(["-c", script])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        io::Read::read_exact(parent.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        let own = cpu_time(parent.id()).unwrap();
        assert!(own > Duration::ZERO, "less than a tick is visible");
        assert!(usage(&[parent.id()])[0].cpu_seconds > 2.0 * own.as_secs_f64());
        parent.wait().unwrap();
    }

    mod slow {
        use super::*;

        #[test]
        fn evicted_file_pages_do_not_hide_growth() {
            if support::skip_without("python3") {
                return;
            }
            // Between its two prompts, the child loses 16 MiB of a mapped file and allocates 4 MiB.
            let script = "import mmap, tempfile
file = tempfile.TemporaryFile()
file.truncate(16 << 20)
pages = mmap.mmap(file.fileno(), 0)
pages.find(b'x')
input('?')
pages.madvise(mmap.MADV_DONTNEED)
allocated = b'x' * (4 << 20)
input('?')";
            let mut child = server("python3").args(["-c", script]).spawn().unwrap();
            let [before, after] = [(); 2].map(|()| {
                io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut [0]).unwrap();
                let bytes = anonymous_bytes(&[child.id()]).unwrap();
                io::Write::write_all(child.stdin.as_mut().unwrap(), b"\n").unwrap();
                bytes
            });
            assert!(child.wait().unwrap().success());
            assert!(after > before + (2 << 20), "from {before} to {after} bytes");
        }
    }
}
