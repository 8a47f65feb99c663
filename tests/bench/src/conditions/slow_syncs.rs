//! Delays the syncs of running servers with strace.
//!
//! strace attaches to a server, so that the condition can begin after the start, and can end. Its
//! option `--seccomp-bpf` would be cheaper, but allows neither.

use std::path::{Path, PathBuf};
use std::time::Duration;

use loadtest::installed::{self, ServerProcess};
use loadtest::{RunError, broken, process};
use tokio::time::{Instant, sleep};

use crate::{Figure, Figures};

const ATTACH_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// An strace and its output file for each server. Dropping this ends the delays.
pub(super) struct SlowSyncs {
    tracers: Vec<(ServerProcess, PathBuf)>,
    delay: Duration,
}

impl SlowSyncs {
    /// Attaches to the servers and their children, and waits until all are traced.
    pub(super) async fn start(
        servers: &[u32],
        delay: Duration,
        folder: &Path,
    ) -> Result<SlowSyncs, RunError> {
        let mut tracers = Vec::new();
        for &server in servers {
            let family: Vec<u32> = std::iter::once(server).chain(process::children(server)).collect();
            let output = folder.join(format!("syncs-{server}"));
            let mut command = installed::command("strace");
            command.args(["-f", "-qq", "-T", "-e", "signal=none", "-e", "trace=fsync,fdatasync", "-e"]);
            command.arg(format!("inject=fsync,fdatasync:delay_enter={}", delay.as_micros()));
            command.arg("-o").arg(&output);
            command.args(family.iter().flat_map(|pid| ["-p".to_owned(), pid.to_string()]));
            let tracer = ServerProcess::spawn(command, output.with_extension("log"))?;
            tracers.push((tracer, output, family));
        }
        let deadline = Instant::now() + ATTACH_MAX;
        for (tracer, _, family) in &mut tracers {
            while family.iter().any(|pid| process::has_untraced_thread(*pid)) {
                let exited = tracer.exit_message()?;
                if exited.is_some() || Instant::now() > deadline {
                    return Err(broken(format!(
                        "strace cannot attach to a server: set the sysctl kernel.yama.ptrace_scope to 0, \
                         or run as root; strace {}",
                        exited.unwrap_or_else(|| format!("timed out after {ATTACH_MAX:?}"))
                    )));
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        let tracers = tracers.into_iter().map(|(tracer, output, _)| (tracer, output)).collect();
        Ok(SlowSyncs { tracers, delay })
    }

    /// Ends the delays, and returns the number of delayed syncs and the time of the fastest.
    ///
    /// # Errors
    /// strace has exited, a server completed no sync, or a sync was too fast.
    pub(super) fn end(mut self) -> Result<Figures, RunError> {
        let (mut count, mut fastest) = (0, f64::INFINITY);
        for (tracer, output) in &mut self.tracers {
            if let Some(exited) = tracer.exit_message()? {
                return Err(broken(format!("strace {exited}")));
            }
            let times: Vec<f64> = std::fs::read_to_string(output)?.lines().filter_map(seconds).collect();
            if times.is_empty() {
                return Err(broken("a server completed no delayed sync: use more --seconds"));
            }
            count += times.len() as u64;
            fastest = times.into_iter().fold(fastest, f64::min);
        }
        if !was_delayed(fastest, self.delay) {
            return Err(broken(format!("a sync took {fastest} s, despite a delay of {:?}", self.delay)));
        }
        Ok([("syncs", Figure::Count(count)), ("fastest_sync_s", Figure::Number(fastest))].into())
    }
}

/// strace starts the delay before it starts to time the call, so it can report a little less.
fn was_delayed(seconds: f64, delay: Duration) -> bool {
    seconds >= 0.9 * delay.as_secs_f64()
}

/// Parses the time from a line such as `77 fdatasync(19) = 0 (DELAYED) <0.401126>`.
fn seconds(line: &str) -> Option<f64> {
    line.strip_suffix('>')?.rsplit_once('<')?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delayed_sync_may_be_reported_as_slightly_faster() {
        let is_delayed = |line| was_delayed(seconds(line).unwrap(), Duration::from_millis(400));
        assert!(is_delayed("77 fdatasync(19) = 0 (DELAYED) <0.398378>"));
        assert!(!is_delayed("77 fdatasync(19) = 0 <0.002100>"));
    }
}
