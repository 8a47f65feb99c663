//! Follows a value in a file, so that an operator can replace the token or the endpoints of a
//! running program.
//!
//! One read runs at a time, on a detached thread, and all sessions with the value share it. The last
//! good value stays in use while the file is unusable, or while a read hangs.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::fork::Origin;
use crate::warning::warn_once;

/// After this time, a read counts as hung, and another one may start.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// Describes the value in a file.
#[derive(Clone, Copy)]
pub(crate) struct Format {
    /// The value's name, for messages.
    pub(crate) name: &'static str,
    /// The setting that names the file, for messages.
    pub(crate) setting: &'static str,
    pub(crate) read: fn(&Path) -> Result<String, String>,
    pub(crate) check: fn(old: &str, new: &str) -> Result<(), &'static str>,
}

pub(crate) struct FollowedFile {
    /// Absolute, because the program may change its directory.
    path: PathBuf,
    format: Format,
    first: Arc<str>,
    state: Mutex<State>,
}

struct State {
    last_good: Arc<str>,
    latest: Option<Read>,
}

#[derive(Clone)]
struct Read {
    since: Instant,
    /// The sender is dropped when the thread ends, or fails to start.
    running: watch::Receiver<()>,
    /// The thread does not exist in a forked child.
    origin: Origin,
}

impl FollowedFile {
    pub(crate) fn new(path: &Path, first: Arc<str>, format: Format) -> Arc<FollowedFile> {
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        Arc::new(FollowedFile {
            path,
            format,
            first: first.clone(),
            state: Mutex::new(State { last_good: first, latest: None }),
        })
    }

    pub(crate) fn first(&self) -> &str {
        &self.first
    }

    /// The last good value, unless it is still the first one.
    pub(crate) fn replacement(&self) -> Option<Arc<str>> {
        Some(self.state().last_good.clone()).filter(|value| *value != self.first)
    }

    /// Reads the file, unless the latest read is younger than `age_max`. Waits until the read has
    /// run for at most `wait`, and returns the last good value.
    pub(crate) async fn reload(self: &Arc<Self>, age_max: Duration, wait: Duration) -> Arc<str> {
        let mut read = self.start(age_max);
        let _ = tokio::time::timeout(wait.saturating_sub(read.since.elapsed()), read.running.changed()).await;
        self.state().last_good.clone()
    }

    fn start(self: &Arc<Self>, age_max: Duration) -> Read {
        let mut state = self.state();
        if let Some(read) = state.latest.as_ref().filter(|read| !read.origin.is_inherited()) {
            let limit = if read.running.has_changed().is_ok() { READ_TIMEOUT } else { age_max };
            if read.since.elapsed() < limit {
                return read.clone();
            }
        }
        let (sender, running) = watch::channel(());
        let since = Instant::now();
        let file = Arc::clone(self);
        drop(std::thread::Builder::new().name(self.format.name.to_owned()).spawn(move || {
            if let Err(why) = file.read(since) {
                let Format { name, setting, .. } = file.format;
                warn_once(&format!("keeping the previous {name}, because {setting} is unusable: {why}"));
            }
            drop(sender);
        }));
        state.latest.insert(Read { since, running, origin: Origin::default() }).clone()
    }

    fn read(&self, since: Instant) -> Result<(), String> {
        if is_pipe(&self.path) {
            return Ok(());
        }
        let text = (self.format.read)(&self.path)?;
        let mut state = self.state();
        if text.trim() != &*state.last_good {
            (self.format.check)(&state.last_good, text.trim())?;
        }
        if state.latest.as_ref().is_some_and(|read| read.since == since) {
            state.last_good = text.trim().into();
        }
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A second read of a pipe or a device, such as /dev/stdin, would take the program's input.
pub(crate) fn is_pipe(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir())
}

impl fmt::Debug for FollowedFile {
    /// Omits the value, which may be a secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}
