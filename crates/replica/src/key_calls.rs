//! The calls of a [`Handle`] on [keys](lease::keys). Their futures need no runtime.

use futures_channel::oneshot;
use lease::batches::Command;
use lease::keys::{Decided, KeyError, KeyRange, Txn, TxnResponse};
use lease::{GrantView, Namespace, Table, Token, Ttl, WATCHES_MAX};

use crate::events::Wake;
use crate::handle::Handle;
use crate::key_watches::{KeyPage, KeyWatchError};
use crate::receipts::Subject;
use crate::request::{Read, WaitId};
use crate::response::{Reading, Unavailable};
use crate::shared::{RETRY_AFTER, State};
use crate::shares::with_reserve;

/// Learns where a claim or a release stands among the revisions of a keyspace.
pub struct Receipt {
    handle: Handle,
    id: (Subject, u64),
    revision: oneshot::Receiver<i64>,
}

impl Receipt {
    /// The keyspace's revision right after the command, once this member has applied it. Call it only
    /// if the command took effect, and with a timeout.
    ///
    /// Returns `None` if the member has stopped, lost contact or installed a snapshot meanwhile.
    pub async fn revision(mut self) -> Option<i64> {
        (&mut self.revision).await.ok()
    }
}

impl Drop for Receipt {
    fn drop(&mut self) {
        // The lock may be poisoned during a panic, and a second panic would abort.
        if !std::thread::panicking() {
            self.handle.shared.state().receipts.cancel(&self.id);
        }
    }
}

impl Handle {
    /// [`Handle::read`] as a future. `look` runs under the table's lock and must be quick.
    ///
    /// # Errors
    /// This member cannot serve the read.
    pub async fn ask_table<T: Send + 'static>(
        &self,
        stale: bool,
        deadline: Ttl,
        look: impl FnOnce(&Table, Reading) -> T + Send + 'static,
    ) -> Result<T, Unavailable> {
        let (sender, result) = oneshot::channel();
        let reply = move |read: Result<(&Table, Reading), Unavailable>| {
            _ = sender.send(read.map(|(table, at)| look(table, at)));
        };
        self.read(Read { stale, deadline, reply: Box::new(reply) });
        result.await.unwrap_or(Err(Unavailable::Stopping))
    }

    /// Evaluates a transaction that does not write.
    ///
    /// # Errors
    /// This member cannot serve the read.
    pub async fn read_keys(
        &self,
        txn: Txn,
        stale: bool,
        deadline: Ttl,
    ) -> Result<Result<TxnResponse, KeyError>, Unavailable> {
        self.ask_table(stale, deadline, move |table, _| table.read_keys(&txn)).await
    }

    /// Builds the response to a decided transaction, once this member has applied its revision. A
    /// later stale read here therefore sees the write. The caller needs a timeout of its own.
    ///
    /// # Errors
    /// The member stops, or has lost contact. After [`Decided::Written`], this error and a
    /// [`KeyError`] both mean that the transaction took effect, and only its response is lost.
    pub async fn txn_response(
        &self,
        txn: Txn,
        decided: Decided,
    ) -> Result<Result<TxnResponse, KeyError>, Unavailable> {
        loop {
            let arrived = {
                let mut state = self.shared.state();
                if state.table.keyspace(txn.namespace()).revision() >= decided.revision() {
                    return Ok(state.table.txn_response(&txn, decided));
                }
                if self.shared.is_stopping() {
                    return Err(Unavailable::Stopping);
                }
                let (arrival, arrived) = oneshot::channel();
                state.key_watches.await_revision(txn.namespace().clone(), decided.revision(), arrival);
                arrived
            };
            arrived.await.unwrap_or(Err(Unavailable::Stopping))?;
        }
    }

    /// The receipt for a command in `namespace` that the caller is about to propose. Returns `None`
    /// unless that is a `Claim` or a `Release`.
    pub fn receipt(&self, namespace: &Namespace, command: &Command) -> Option<Receipt> {
        let id = (Subject::of(command)?, self.shared.new_id());
        let revision = self.shared.state().receipts.open(id.clone(), namespace.clone());
        Some(Receipt { handle: self.clone(), id, revision })
    }

    /// The grant of the etcd lease `id`, or `None` if that is certainly gone. `lost` is a token that
    /// the leader has refused, although the local table may still have it.
    ///
    /// # Errors
    /// The local table has no such grant, and this member cannot confirm that.
    pub async fn find_etcd_lease(
        &self,
        namespace: &Namespace,
        id: i64,
        lost: Option<Token>,
        deadline: Ttl,
    ) -> Result<Option<GrantView>, Unavailable> {
        let local = self.peek(|table, _| table.etcd_lease(namespace, id));
        let local = local.filter(|grant| Some(grant.token) != lost);
        if local.is_some() || lease::planted!(LeaseGoneWithoutBarrier) {
            return Ok(local);
        }
        let namespace = namespace.clone();
        self.ask_table(false, deadline, move |table, _| table.etcd_lease(&namespace, id)).await
    }

    /// Watches `keys` from revision `start` on; zero or less means the next change. Returns the
    /// keyspace's newest revision too. Once [`Handle::pull_keys`] has reported that there is no more,
    /// `wake` is called for the next change.
    ///
    /// # Errors
    /// The member has too many watches, or is stopping.
    pub fn watch_keys(
        &self,
        namespace: Namespace,
        keys: KeyRange,
        start: i64,
        wake: Wake,
    ) -> Result<(WaitId, i64), Unavailable> {
        let mut state = self.shared.state();
        if self.shared.is_stopping() {
            return Err(Unavailable::Stopping);
        }
        if state.events.watches() + state.key_watches.len() >= with_reserve(WATCHES_MAX)
            || !state.key_watches.has_room(&keys)
        {
            return Err(Unavailable::Overloaded { retry_after: RETRY_AFTER });
        }
        let (id, revision) = (self.shared.new_id(), state.table.keyspace(&namespace).revision());
        state.key_watches.watch(id, namespace, keys, start, revision, wake);
        Ok((WaitId(id), revision))
    }

    /// Returns about `limit` changes of a watch, in whole revisions.
    ///
    /// # Errors
    /// The watch cannot continue, and has ended.
    pub fn pull_keys(&self, watch: WaitId, limit: usize) -> Result<KeyPage, KeyWatchError> {
        let State { table, key_watches, .. } = &mut *self.shared.state();
        key_watches.pull(watch.0, table, limit)
    }

    /// Ends a watch of keys.
    pub fn unwatch_keys(&self, watch: WaitId) {
        self.shared.state().key_watches.unwatch(watch.0);
    }

    /// The number of watches of keys.
    pub fn key_watches(&self) -> usize {
        self.shared.state().key_watches.len()
    }

    /// The term of the last applied entry.
    pub fn applied_term(&self) -> u64 {
        self.shared.state().applied.map_or(0, |id| id.term)
    }
}
