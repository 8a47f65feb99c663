//! Logging to stderr, and rate limits for log lines.

use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use nix::libc::{S_IFIFO, S_IFMT};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::stat::fstat;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::reload;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, fmt};

use crate::rate_limit::{Rate, TokenBucket};

/// The log level. Each level includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
#[display(rename_all = "lowercase")]
pub enum LogLevel {
    /// Failures.
    Error,
    /// Conditions that may lead to a failure.
    Warn,
    /// Infrequent events.
    Info,
    /// Events of each connection.
    Debug,
    /// Everything.
    Trace,
}

/// The log format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable lines.
    Text,
    /// One JSON object per line.
    Json,
}

/// Changes the level of a running process.
pub type SetLevel = Box<dyn Fn(LogLevel) + Send>;

/// Sends logs to stderr, unless an embedding program has already installed a subscriber.
pub fn start(level: LogLevel, format: LogFormat) -> SetLevel {
    let (filter, handle) = reload::Layer::new(filter(level));
    let lines: Box<dyn Layer<_> + Send + Sync> = match format {
        LogFormat::Text => {
            fmt::layer().with_writer(|| RedactedStderr).with_ansi(io::stderr().is_terminal()).boxed()
        }
        LogFormat::Json => fmt::layer().json().flatten_event(true).with_writer(|| RedactedStderr).boxed(),
    };
    // Fails if another subscriber is installed, which then receives the logs.
    drop(Registry::default().with(filter).with(lines).try_init());
    Box::new(move |level| {
        if let Err(error) = handle.modify(|filter| *filter = self::filter(level)) {
            tracing::warn!(%error, "the log level could not be changed");
        }
    })
}

/// Writes to stderr with secrets removed, such as a token given in place of a file name. Both
/// formats get JSON's escapes for invisible characters. Each write is a whole line.
struct RedactedStderr;

impl Write for RedactedStderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        match str::from_utf8(line) {
            Ok(text) => {
                let text = input::json::escape(input::secret::hidden(text).into_owned());
                io::stderr().write_all(text.as_bytes())?;
            }
            Err(_) => io::stderr().write_all(line)?,
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// Waits while the reader of stderr is behind. Call it before a frequent line: if such lines filled
/// an unread pipe, then every thread that logs would block, including the replica's.
pub fn wait_for_stderr() {
    const UNREAD_BYTES_MAX: u64 = 4_096;
    let stderr = io::stderr();
    let is_pipe = fstat(&stderr).is_ok_and(|it| it.st_mode & S_IFMT == S_IFIFO);
    let is_behind = || {
        if is_pipe {
            return rustix::io::ioctl_fionread(&stderr).is_ok_and(|unread| unread > UNREAD_BYTES_MAX);
        }
        // A Unix socket, such as the journal's, is reported as writable only while it is mostly empty.
        poll(&mut [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)], PollTimeout::ZERO) == Ok(0)
    };
    while is_behind() {
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn filter(level: LogLevel) -> Targets {
    let level = match level {
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Trace => LevelFilter::TRACE,
    };
    // openraft's info lines describe its internals, so show them only from the debug level on.
    let engine = if level <= LevelFilter::INFO { level.min(LevelFilter::WARN) } else { level };
    let quiet = |least: LevelFilter| if level <= LevelFilter::INFO { least.min(level) } else { level };
    Targets::new()
        .with_default(level)
        .with_target("openraft", engine)
        // tokio_postgres logs statement parameters at debug level, including secret instances.
        .with_target("tokio_postgres", level.min(LevelFilter::WARN))
        // These targets log twenty lines a second about an unreachable member. `peers` reports the
        // outage once.
        .with_target("openraft::core::heartbeat", quiet(LevelFilter::OFF))
        .with_target("openraft::replication", quiet(LevelFilter::ERROR))
        .with_target("openraft::engine::handler::replication_handler", quiet(LevelFilter::ERROR))
}

/// Rate-limits a log line, so that unauthenticated clients cannot fill the disk, for example with
/// malformed requests.
pub struct LogLimiter {
    rate: Rate,
    /// The bucket, and the number of lines suppressed since the last logged one.
    state: Mutex<(TokenBucket, u64)>,
}

impl LogLimiter {
    /// Allows one line per `every`.
    pub const fn new(every: Duration) -> LogLimiter {
        LogLimiter { rate: Rate { interval: every, burst: 1 }, state: Mutex::new((TokenBucket::FULL, 0)) }
    }

    /// If a line may be logged now, returns the number of lines suppressed since the last one.
    pub fn pass(&self, now: Instant) -> Option<u64> {
        let (bucket, suppressed) = &mut *self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if bucket.take(self.rate, now).is_err() {
            *suppressed += 1;
            return None;
        }
        Some(std::mem::take(suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openraft_info_lines_need_debug_level() {
        let shows = |level, target| filter(level).would_enable(target, &tracing::Level::INFO);
        assert!(shows(LogLevel::Info, "server") && !shows(LogLevel::Info, "openraft::core"));
        let warns = |level, target| filter(level).would_enable(target, &tracing::Level::WARN);
        let beat = "openraft::core::heartbeat::worker";
        assert!(warns(LogLevel::Info, "openraft::core") && !warns(LogLevel::Info, beat));
        assert!(warns(LogLevel::Debug, beat));
        assert!(shows(LogLevel::Debug, "openraft::core") && !shows(LogLevel::Warn, "server"));
    }

    #[test]
    fn limiter_allows_one_line_per_interval_and_counts_the_rest() {
        let limiter = LogLimiter::new(Duration::from_secs(1));
        let start = Instant::now();
        assert_eq!(limiter.pass(start), Some(0));
        assert_eq!(limiter.pass(start + Duration::from_millis(999)), None);
        assert_eq!(limiter.pass(start + Duration::from_millis(999)), None);
        assert_eq!(limiter.pass(start + Duration::from_millis(1_000)), Some(2));
        assert_eq!(limiter.pass(start + Duration::from_millis(2_000)), Some(0));
    }
}
