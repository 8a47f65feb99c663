//! The resources that this process uses. `prometheus-client` has no collector for them.
//!
//! The files are described in [proc(5)](https://man7.org/linux/man-pages/man5/proc.5.html). A value is
//! `None` if the system does not provide it.

use std::fs;
use std::sync::LazyLock;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit};
use nix::time::ClockId;

/// `USER_HZ`, the unit of the times in `/proc`.
const TICKS_PER_SECOND: u64 = 100;

/// One reading of the process's resources.
#[derive(Clone, Debug, Default)]
pub(crate) struct Process {
    pub(super) cpu: Option<Duration>,
    pub(super) resident_bytes: Option<u64>,
    pub(super) virtual_bytes: Option<u64>,
    pub(super) threads: Option<u64>,
    pub(super) files_max: Option<u64>,
    /// In Unix seconds.
    pub(super) started_at: Option<u64>,
}

impl Process {
    pub(crate) fn read() -> Process {
        static STARTED_AT: LazyLock<Option<u64>> = LazyLock::new(started_at);
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        Process {
            cpu: ClockId::CLOCK_PROCESS_CPUTIME_ID.now().ok().map(Duration::from),
            resident_bytes: number_after(&status, "VmRSS:").map(|kib| kib * 1024),
            virtual_bytes: number_after(&status, "VmSize:").map(|kib| kib * 1024),
            threads: number_after(&status, "Threads:"),
            files_max: getrlimit(Resource::RLIMIT_NOFILE).ok().map(|(soft, _)| soft),
            started_at: *STARTED_AT,
        }
    }
}

/// The number of open file descriptors.
pub(crate) async fn open_files() -> Option<u64> {
    const FOLDER: &str = "/proc/self/fd";
    // Since Linux 6.2, the folder's size is the number of open files. Listing the folder is slow
    // with many connections.
    match fs::metadata(FOLDER).ok()?.len() {
        0 => tokio::task::spawn_blocking(|| Some(fs::read_dir(FOLDER).ok()?.count() as u64)).await.ok()?,
        count => Some(count),
    }
}

fn started_at() -> Option<u64> {
    let booted_at = number_after(&fs::read_to_string("/proc/stat").ok()?, "btime")?;
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The start time is field 22. Field 2 is the program's name, which may contain spaces.
    let ticks: u64 = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    Some(booted_at + ticks / TICKS_PER_SECOND)
}

/// The first number on the line that starts with `label`.
fn number_after(text: &str, label: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(label))?.split_whitespace().next()?.parse().ok()
}
