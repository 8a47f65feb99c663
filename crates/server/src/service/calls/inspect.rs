//! Reads of a lease's queue and of the namespaces in use.

use std::collections::BTreeMap;

use api::wire::{
    Code, GetQueue, GrantAge, LeaseQueue, NamespaceUsage, NamespacesInUse, Problem, QueuedWaiter,
};
use lease::Key;
use replica::Unavailable;

use crate::identity::{Caller, Operation, Scope};
use crate::metrics::QueryError;
use crate::service::monitoring::peer_query::{PeerQuery, admit};
use crate::service::replies::{page, unavailable};
use crate::service::{Service, parse};
use crate::spelling::composed;

impl Service {
    /// The queue of a lease. Only the leader has it, so a follower asks the leader.
    pub(crate) async fn queue(&self, caller: &Caller, request: GetQueue) -> Result<LeaseQueue, Problem> {
        let scope = Scope::Lease { namespace: &request.namespace, name: &request.name, holder: None };
        let _permit = self.permit(caller, Operation::Get, scope)?;
        validate(&request)?;
        // The barrier applies the admission control of reads, and rules out a deposed leader.
        self.barrier().await?;
        let leader = self.status().leader.ok_or_else(no_leader)?;
        if leader == self.welcome.member {
            return self.local_queue(&request);
        }
        let _query = admit(&self.queue_reads)?;
        self.query(leader, &PeerQuery::Queue(request)).await.unwrap_or_else(|error| {
            let code = if matches!(error, QueryError::Unsupported) { Code::NotFound } else { Code::NoLeader };
            Err(Problem::new(code, format!("the queue is at the leader, member {leader}, but {error}")))
        })
    }

    /// The queue of a lease, if this member leads. The caller must have been authorized.
    pub(crate) fn local_queue(&self, request: &GetQueue) -> Result<LeaseQueue, Problem> {
        let (key, limit) = validate(request)?;
        if !self.status().leads {
            return Err(no_leader());
        }
        let mut grant = None;
        self.backend.peek(&mut |table, at| {
            grant = self.legacy.keys.get(table, &key).and_then(|lease| lease.grant).zip(Some(at.now))
        });
        let grant = grant.and_then(|(grant, now)| {
            let (age, exact) = match grant.since {
                Some(since) => (since.until(now), true),
                None => self.backend.grant_age(grant.token).map(|known| (known.age, known.is_exact))?,
            };
            Some(GrantAge { token: grant.token.as_u64(), held_for_ms: age.as_millis(), exact })
        });
        let (waiters, total) = self.backend.waiters(&key, limit);
        let waiters = waiters
            .iter()
            .map(|waiter| QueuedWaiter { holder: waiter.holder.as_str().to_owned(), connected: waiter.live });
        Ok(LeaseQueue { waiters: waiters.collect(), total: total as u64, grant })
    }

    /// The namespaces in the local state that the caller may count.
    pub(crate) fn usage(&self, caller: &Caller) -> Result<NamespacesInUse, Problem> {
        let only = caller.principal.namespace.as_deref();
        let _permit = self.permit(caller, Operation::Count, Scope::Namespace(only))?;
        let mut stored = Vec::new();
        self.backend.peek(&mut |table, _| {
            stored.extend(table.held_by_namespace().map(|(namespace, held)| (namespace.clone(), held)));
        });
        // An earlier version may have stored one namespace in several spellings.
        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for (namespace, held) in stored {
            let namespace = composed(namespace.as_str());
            if only.is_none_or(|only| only == namespace) {
                *counts.entry(namespace.into_owned()).or_default() += held;
            }
        }
        let namespaces = counts.into_iter().map(|(namespace, held)| NamespaceUsage { namespace, held });
        Ok(NamespacesInUse { namespaces: namespaces.collect() })
    }
}

fn validate(request: &GetQueue) -> Result<(Key, usize), Problem> {
    Ok((parse::key(&request.namespace, &request.name)?, page::newest(request.limit)?))
}

fn no_leader() -> Problem {
    unavailable::unavailable(Unavailable::NoLeader, rand::random())
}
