//! The *drain*: the wait for the descendants in the session of a command that has exited. The guardian
//! watches the processes with a [`Drain`], and `tenure` limits the wait with a [`DrainTimer`].

use std::io;
use std::time::Duration;

use input::duration::GoDuration;
use tenure_client::Instant;

use super::reaper::ReaperHandle;
use super::tree::{Tree, descendants, has_descendant_in_session};
use crate::output::say;

/// After this time, the wait is explained on stderr.
const NOTICE_AFTER: Duration = Duration::from_secs(1);

/// What the descendants are doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainKind {
    /// They finish the work of a command that has exited by itself. A signal ends the wait.
    Work,
    /// They clean up after a signal has stopped a line of `-c`. They get further signals too.
    Cleanup,
}

/// How a drain has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainEnd {
    Finished,
    /// A signal has killed a descendant at its work.
    DescendantKilled,
    /// The guardian has adopted the descendants, and they are not done.
    ReaperKilled,
}

/// A command that has exited, while descendants in its session continue.
pub(crate) struct Drain {
    pub(crate) kind: DrainKind,
    /// The ancestor of those descendants. A health check has another reaper.
    pub(crate) handle: ReaperHandle,
    /// The pid that the command had. It may have started a session of its own.
    pub(crate) command: i32,
    /// When the command exited.
    pub(crate) started_at: Instant,
}

impl Drain {
    /// Returns `None` until the command's session is empty. `tree` is that of the guardian.
    pub(crate) fn poll(&self, tree: &Tree) -> io::Result<Option<DrainEnd>> {
        let reaper = self.handle.reaper.as_raw();
        if has_descendant_in_session(reaper, self.command)? {
            return Ok(None);
        }
        let was_killed = match self.handle.has_killed_descendant() {
            Some(was_killed) => was_killed,
            // A daemon keeps the reaper alive. Otherwise it is about to reap its last child, and exit.
            None if !descendants(reaper)?.is_empty() => false,
            None => return Ok(None),
        };
        Ok(Some(if was_killed && self.kind == DrainKind::Work {
            DrainEnd::DescendantKilled
        } else if tree.has_adopted()? {
            DrainEnd::ReaperKilled
        } else {
            DrainEnd::Finished
        }))
    }
}

pub(crate) struct DrainTimer {
    pub(crate) kind: DrainKind,
    timeout: Duration,
    /// When the command exited.
    started_at: Instant,
    is_explained: bool,
}

impl DrainTimer {
    pub(crate) fn new(kind: DrainKind, timeout: Duration, now: Instant) -> DrainTimer {
        DrainTimer { kind, timeout, started_at: now, is_explained: false }
    }

    /// Explains a long wait once. After the timeout, returns why the descendants must stop.
    pub(crate) fn poll(&mut self, now: Instant) -> Result<(), String> {
        let waited = self.started_at.until(now);
        let timeout = GoDuration::from(self.timeout);
        if waited >= self.timeout {
            return Err(format!(
                "they outlasted --wait-for-children {timeout}; raise that, or use 0 if they do not matter"
            ));
        }
        if waited >= NOTICE_AFTER && !self.is_explained {
            self.is_explained = true;
            say(format!("the command has exited; waiting up to {timeout} for its descendants"));
        }
        Ok(())
    }
}
