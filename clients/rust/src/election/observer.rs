//! Follows the leader of an election: reads the lease, and reads it again after each event.

use api::wire;

use super::Election;
use crate::retry::Retry;
use crate::{Error, Unavailable, Watcher};

/// The leader of an election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// The candidate's name.
    pub holder: String,
    /// The fencing token of its term.
    pub token: u64,
    /// The value that it has published.
    pub value: Option<String>,
}

impl Leader {
    /// Ignores an unconfirmed grant, whose holder may have died in the queue.
    pub(super) fn of(lease: wire::Lease) -> Option<Leader> {
        let wire::Held { holder, token, value, .. } = lease.held.filter(|held| held.confirmed)?;
        Some(Leader { holder, token, value })
    }
}

/// The changes of an election's leader. It keeps the session open.
#[derive(Debug)]
#[must_use]
pub struct Observer {
    election: Election,
    /// The revision of the latest read. `None` if the lease may have changed since.
    read_at: Option<u64>,
    watcher: Option<Watcher>,
    /// The latest result of `next`.
    reported: Option<Option<Leader>>,
    retry: Retry,
}

impl Observer {
    pub(super) fn new(election: Election) -> Observer {
        Observer { election, read_at: None, watcher: None, reported: None, retry: Retry::default() }
    }

    /// Returns the current leader at first, and then waits for another leader or value, through any
    /// outage. `None` means that there is no leader. It may skip intermediate states. Cancel safe.
    ///
    /// # Errors
    /// The session has closed, or one of the errors of [`Election::lead`].
    pub async fn next(&mut self) -> Result<Option<Leader>, Error> {
        loop {
            match self.read_after_event().await {
                Ok(leader) if self.reported.as_ref() == Some(&leader) => {}
                Ok(leader) => return Ok(self.reported.insert(leader).clone()),
                Err(error) => {
                    (self.read_at, self.watcher) = (None, None);
                    self.retry.pause(error).await?;
                }
            }
        }
    }

    async fn read_after_event(&mut self) -> Result<Option<Leader>, Error> {
        let Election { session, name, .. } = &self.election;
        let namespace = self.election.valid_namespace()?;
        while let Some(read_at) = self.read_at {
            let watcher = match &mut self.watcher {
                Some(watcher) => watcher,
                none => none.insert(session.watch_lease(namespace, name, read_at).await?),
            };
            let event = watcher.next().await.ok_or(Error::Unavailable(Unavailable::Closed))??;
            self.retry = Retry::default();
            if event.revision > read_at {
                self.read_at = None;
            }
        }
        let lease = session.get_for_watch(namespace, name).await?;
        self.read_at = Some(lease.revision);
        Ok(Leader::of(lease))
    }
}
