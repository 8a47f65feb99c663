//! Divides a member's limits by *credential name*, so that a leak in one application does not lock
//! out the others.
//!
//! ```text
//! 0 ───────── any client ──────────▶ limit ── reserve ──▶ capacity
//! ```
//!
//! A front end takes a [`Slot`] from the caller's [`Account`] for each connection, wait, acquire,
//! watch and read. Beyond the limit, an account gets a slot only while it has fewer than four
//! times the free ones. So the account that filled the limit gets no more, and a second leak
//! leaves a fifth of the reserve. No slot is ever taken back.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use lease::{ACQUIRES_MAX, RANGE_WATCHES_MAX, READS_MAX, WAITS_MAX, WATCHES_MAX};

/// The slots that an account may have for each free slot of the reserve.
const SLOTS_PER_FREE_SLOT: usize = 4;
/// The credential names that a [`Usage`] names.
const USERS_SHOWN: usize = 3;
const RESOURCES: usize = Resource::IdleConnections as usize + 1;

/// A limit plus its reserve.
pub const fn with_reserve(limit: usize) -> usize {
    limit + limit / 10
}

/// What the applications at a member share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// Authenticated connections, on all ports for clients.
    Connections,
    /// Pending waits.
    Waits,
    /// Pending acquires.
    Acquires,
    /// Watches of leases and of keys.
    Watches,
    /// Watches of key ranges, which also count as `Watches`.
    RangeWatches,
    /// Pending reads.
    Reads,
    /// Idle connections that stay open although connections are scarce. They have only a reserve.
    IdleConnections,
}

/// The slots of one resource.
#[derive(Debug)]
struct Pool {
    name: &'static str,
    /// Where the reserve begins; `limit <= capacity`.
    limit: usize,
    capacity: usize,
    used: AtomicUsize,
}

/// A credential's namespace, if it has one, and its name.
type CredentialName = (Option<Arc<str>>, Arc<str>);

/// The shared resources of one member.
#[derive(Debug)]
pub struct Shares {
    /// In the order of [`Resource`].
    pools: [Pool; RESOURCES],
    /// An account removes its entry, so none may be dropped under this lock.
    accounts: Mutex<BTreeMap<CredentialName, Weak<Account>>>,
}

/// The slots of one credential name.
#[derive(Debug)]
pub struct Account {
    shares: Arc<Shares>,
    owner: CredentialName,
    used: [AtomicUsize; RESOURCES],
}

/// One unit of a resource. Dropping it frees the unit.
#[derive(Debug)]
pub struct Slot {
    account: Arc<Account>,
    resource: Resource,
}

/// Why an account gets no slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this member has reached its limit of {limit} {name}, and clients with your credential name have {own}"
)]
pub struct Exhausted {
    name: &'static str,
    limit: usize,
    own: usize,
}

/// How full a limit is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Usage {
    /// The resource, in snake case.
    pub name: &'static str,
    /// The slots in use, including those of the reserve.
    pub used: u64,
    /// The limit, without the reserve.
    pub limit: u64,
    /// The credential names with the most slots, as `NAMESPACE/NAME` or `NAME`, largest first.
    pub users: Vec<(String, u64)>,
}

impl Shares {
    /// The reserve of connections lies between `limit` and `capacity`. The other limits are fixed.
    pub fn new(limit: usize, capacity: usize) -> Arc<Shares> {
        let pool = |name, limit, capacity| Pool { name, limit, capacity, used: AtomicUsize::new(0) };
        let fixed = |name, limit| pool(name, limit, with_reserve(limit));
        let pools = [
            pool("connections", limit, capacity),
            fixed("waits", WAITS_MAX),
            fixed("acquires", ACQUIRES_MAX),
            fixed("watches", WATCHES_MAX),
            fixed("range_watches", RANGE_WATCHES_MAX),
            fixed("reads", READS_MAX),
            pool("idle_connections", 0, limit / 4),
        ];
        Arc::new(Shares { pools, accounts: Mutex::default() })
    }

    fn accounts(&self) -> MutexGuard<'_, BTreeMap<CredentialName, Weak<Account>>> {
        self.accounts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The account of a credential name. It lasts as long as a reference to it, or one of its slots.
    pub fn account(self: &Arc<Self>, namespace: Option<Arc<str>>, name: Arc<str>) -> Arc<Account> {
        let owner = (namespace, name);
        let mut accounts = self.accounts();
        if let Some(account) = accounts.get(&owner).and_then(Weak::upgrade) {
            return account;
        }
        let account = Arc::new(Account { shares: Arc::clone(self), owner, used: Default::default() });
        accounts.insert(account.owner.clone(), Arc::downgrade(&account));
        account
    }

    /// The usage of each resource that has a limit. Visits every account.
    pub fn usage(&self) -> Vec<Usage> {
        let accounts: Vec<_> = self.accounts().values().filter_map(Weak::upgrade).collect();
        let usage = |(index, pool): (usize, &Pool)| {
            let counts = accounts.iter().map(|account| (account, account.used[index].load(Relaxed) as u64));
            let mut users: Vec<_> = counts.filter(|(_, count)| *count > 0).collect();
            users.sort_by_key(|(_, count)| Reverse(*count));
            let users = users.iter().take(USERS_SHOWN).map(|(it, count)| (it.name(), *count)).collect();
            Usage { name: pool.name, used: pool.used.load(Relaxed) as u64, limit: pool.limit as u64, users }
        };
        self.pools.iter().enumerate().filter(|(_, pool)| pool.limit > 0).map(usage).collect()
    }
}

impl Account {
    /// Takes a slot.
    ///
    /// # Errors
    /// The limit is reached, and this account has too many slots to use the reserve.
    pub fn take(self: &Arc<Self>, resource: Resource) -> Result<Slot, Exhausted> {
        let pool = &self.shares.pools[resource as usize];
        let own = self.used[resource as usize].load(Relaxed);
        let add_one = |used: usize| {
            let free = pool.capacity.saturating_sub(used);
            (used < pool.limit || own < free * SLOTS_PER_FREE_SLOT).then_some(used + 1)
        };
        if pool.used.try_update(Relaxed, Relaxed, add_one).is_err() {
            return Err(Exhausted { name: pool.name, limit: pool.limit, own });
        }
        self.used[resource as usize].fetch_add(1, Relaxed);
        Ok(Slot { account: Arc::clone(self), resource })
    }

    fn name(&self) -> String {
        match &self.owner {
            (Some(namespace), name) => format!("{namespace}/{name}"),
            (None, name) => name.to_string(),
        }
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        let mut accounts = self.shares.accounts();
        // The credential name may already have a new account.
        if accounts.get(&self.owner).is_some_and(|account| account.strong_count() == 0) {
            accounts.remove(&self.owner);
        }
    }
}

impl Slot {
    /// The account that has this slot.
    pub fn account(&self) -> &Arc<Account> {
        &self.account
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.account.used[self.resource as usize].fetch_sub(1, Relaxed);
        self.account.shares.pools[self.resource as usize].used.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leak(shares: &Arc<Shares>, name: &str, resource: Resource) -> Vec<Slot> {
        let account = shares.account(Some("prod".into()), name.into());
        std::iter::from_fn(|| account.take(resource).ok()).collect()
    }

    #[test]
    fn each_leak_leaves_a_part_of_the_reserve() {
        let shares = Shares::new(1_000, 1_100);
        let leaks = ["e", "d", "e", "c", "b", "a"].map(|name| leak(&shares, name, Resource::Connections));
        assert_eq!(leaks.each_ref().map(Vec::len), [1_000, 80, 0, 16, 4, 0]);
        let users = [("prod/e", 1_000), ("prod/d", 80), ("prod/c", 16)].map(|(name, n)| (name.to_owned(), n));
        let full = Usage { name: "connections", used: 1_100, limit: 1_000, users: users.to_vec() };
        assert_eq!(shares.usage()[0], full);
        drop(leaks);
        assert_eq!((shares.usage()[0].used, shares.accounts().len()), (0, 0));
    }

    #[test]
    fn each_resource_has_its_own_limit() {
        let shares = Shares::new(1, 1);
        for (resource, name, limit) in [
            (Resource::Waits, "waits", WAITS_MAX),
            (Resource::Acquires, "acquires", ACQUIRES_MAX),
            (Resource::Watches, "watches", WATCHES_MAX),
            (Resource::RangeWatches, "range_watches", RANGE_WATCHES_MAX),
            (Resource::Reads, "reads", READS_MAX),
        ] {
            let slots = leak(&shares, "a", resource);
            assert_eq!(slots[0].account().take(resource).unwrap_err(), Exhausted { name, limit, own: limit });
            assert!(shares.account(None, "a".into()).take(resource).is_ok());
        }
    }
}
