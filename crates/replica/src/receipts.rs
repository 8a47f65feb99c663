//! Tells a caller the revision that its keyspace had right after its claim or release.
//!
//! etcd's API reports that revision, but the outcomes of these commands have none, and the history
//! of a keyspace shows neither a grant nor the end of a grant without keys. So the caller asks for
//! a *receipt* before it proposes, and its own member fills that in when it applies the command.

use std::collections::BTreeMap;

use futures_channel::oneshot;
use lease::batches::Command;
use lease::{Instance, Key, Namespace, Outcome, Table, Token};

/// What a command is recognized by in the log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    Claim(Key, Instance),
    Release(Token),
}

impl Subject {
    pub(crate) fn of(command: &Command) -> Option<Subject> {
        match command {
            Command::Claim(claim) => Some(Subject::Claim(claim.key.clone(), claim.instance)),
            Command::Release { token } => Some(Subject::Release(*token)),
            _ => None,
        }
    }
}

/// The receipts whose commands this member has not applied yet.
#[derive(Default)]
pub(crate) struct Receipts {
    /// The number tells apart the callers that release the same grant.
    open: BTreeMap<(Subject, u64), (Namespace, oneshot::Sender<i64>)>,
}

impl Receipts {
    pub(crate) fn open(&mut self, id: (Subject, u64), namespace: Namespace) -> oneshot::Receiver<i64> {
        let (sender, revision) = oneshot::channel();
        self.open.insert(id, (namespace, sender));
        revision
    }

    pub(crate) fn cancel(&mut self, id: &(Subject, u64)) {
        self.open.remove(id);
    }

    /// Ends all receipts without a revision, because this member may never apply their commands.
    pub(crate) fn cancel_all(&mut self) {
        self.open.clear();
    }

    /// Fills in the receipts of `command`, if it took effect. `table` is the state right after it.
    #[inline]
    pub(crate) fn on_command(&mut self, command: &Command, outcome: &Outcome, table: &Table) {
        if !self.open.is_empty()
            && matches!(outcome, Outcome::Granted(_) | Outcome::Released { .. })
            && let Some(subject) = Subject::of(command)
        {
            self.fill(subject, table);
        }
    }

    fn fill(&mut self, subject: Subject, table: &Table) {
        let ids = (subject.clone(), 0)..=(subject, u64::MAX);
        for (_, (namespace, sender)) in self.open.extract_if(ids, |_, _| true) {
            _ = sender.send(table.keyspace(&namespace).revision());
        }
    }
}

#[cfg(test)]
mod tests;
