//! The *drain*: the wait for the descendants in the session of a command that has exited. The guardian
//! watches the processes with a [`Drain`], and `tenure` limits the wait with a [`DrainTimer`].

use std::io;
use std::time::Duration;

use command::exit::quoted;
use tenure_client::Instant;

use super::reaper::ReaperHandle;
use super::tree::{Tree, session_descendants};

/// After this time, the wait is explained on stderr.
const NOTICE_AFTER: Duration = Duration::from_secs(1);
/// How long processes in other sessions may continue once the command's own is empty. Some programs,
/// such as git and sendmail, detach a helper for a moment.
const DETACHED_TIMEOUT: Duration = Duration::from_secs(1);

/// What the descendants are doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainKind {
    /// They finish the work of a command that has exited by itself. A signal ends the wait.
    Work,
    /// They clean up after a signal has stopped a line of `-c`. They get further signals too.
    Cleanup,
}

/// What has happened to a drain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DrainNews {
    /// It takes long, because of this process. Only this does not end the drain.
    Awaits(String),
    Finished,
    /// A signal has killed a descendant at its work.
    DescendantKilled,
    /// The guardian has adopted the descendants, and they are not done.
    ReaperKilled,
}

/// A command that has exited, while its descendants continue.
pub(crate) struct Drain {
    pub(crate) kind: DrainKind,
    /// The ancestor of those descendants. A health check has another reaper.
    pub(crate) handle: ReaperHandle,
    /// The pid that the command had. It may have started a session of its own.
    pub(crate) command: i32,
    /// When the command exited.
    pub(crate) started_at: Instant,
    /// When the session was last seen to have a process.
    busy_at: Instant,
    is_explained: bool,
}

impl Drain {
    pub(crate) fn new(kind: DrainKind, handle: ReaperHandle, command: i32, now: Instant) -> Drain {
        Drain { kind, handle, command, started_at: now, busy_at: now, is_explained: false }
    }

    /// `tree` is that of the guardian.
    pub(crate) fn poll(&mut self, tree: &Tree, now: Instant) -> io::Result<Option<DrainNews>> {
        let living = session_descendants(self.handle.reaper.as_raw(), Some(self.command))?;
        // A subshell only waits for its program.
        let awaited = living.iter().min_by_key(|(_, stat)| (stat.is_shell(), stat.start_time));
        if let Some((pid, stat)) = awaited {
            self.busy_at = now;
            let is_due = self.started_at.until(now) >= NOTICE_AFTER;
            let explains = is_due && !std::mem::replace(&mut self.is_explained, true);
            return Ok(explains.then(|| DrainNews::Awaits(format!("{} (pid {pid})", quoted(&stat.name)))));
        }
        let was_killed = match self.handle.has_killed_descendant() {
            // A cleanup expects kills. Its reaper is about to exit, and the empty tree then needs no scan.
            Some(true) if self.kind == DrainKind::Cleanup => return Ok(None),
            Some(was_killed) => was_killed,
            // This also covers a scan that has missed a process, because its parent was exiting.
            None if self.busy_at.until(now) < DETACHED_TIMEOUT => return Ok(None),
            None => false,
        };
        Ok(Some(if was_killed {
            DrainNews::DescendantKilled
        } else if tree.has_adopted()? {
            DrainNews::ReaperKilled
        } else {
            DrainNews::Finished
        }))
    }
}

pub(crate) struct DrainTimer {
    pub(crate) kind: DrainKind,
    pub(crate) timeout: Duration,
    /// When the command exited.
    pub(crate) started_at: Instant,
}
