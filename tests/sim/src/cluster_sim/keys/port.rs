//! A minimal front end in place of the crate `etcd`. Each call goes to a random member, is made
//! once, and reports its response to the checker. `None` means that the client has no response.

use std::cell::Cell;
use std::sync::Arc;

use lease::batches::Command;
use lease::keys::{
    Branch, BranchResponse, Bytes, Decided, Entry, KeyError, KeyRange, LeaseRef, Operation, PutLease,
    Response, Txn, TxnResponse, lease_name, marked_instance,
};
use lease::{
    CLUSTER_VERSION_SERVED, Claim, DEADLINE_DEFAULT, GrantInfo, Key, Outcome, Refusal, Seq, Token, Ttl,
};
use openraft_rt::{AsyncRuntime as _, Select2};
use replica::{Answer, Handle};
use tokio::sync::oneshot;

use crate::cluster_sim::checker::keys::observe;
use crate::cluster_sim::cluster::Cluster;
use crate::cluster_sim::executor::{Incarnation, now, sleep, spawn_in, with_rng};
use crate::cluster_sim::runtime::SimRuntime;
use crate::cluster_sim::{checker, requests};
use crate::counters::Counter;
use crate::front_end;
use crate::invariants::Observation;
use crate::rng::MILLI;
use crate::workload::etcd_namespace;

thread_local! {
    static LAST_NUMBER: Cell<i64> = const { Cell::new(0) };
}

/// A number that no other lease or value of this run has.
pub(super) fn unique_number() -> i64 {
    LAST_NUMBER.set(LAST_NUMBER.get() + 1);
    LAST_NUMBER.get()
}

pub(super) fn all_keys() -> KeyRange {
    KeyRange { key: [0].into(), end: [0].into() }
}

/// A random member, unless it is down or not ready.
pub(super) fn pick_member(cluster: &Cluster) -> Option<(Incarnation, Handle)> {
    let ids = cluster.ids();
    let member = cluster.handle_of(with_rng(|it| it.pick(&ids)));
    member.filter(|(_, handle)| {
        handle.peek(|table, _| table.settings().cluster_version >= CLUSTER_VERSION_SERVED)
    })
}

/// Runs `serve` as a task of a member. The client often gives up before the member does.
async fn call<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
    cluster: &Cluster,
    serve: impl FnOnce(Handle) -> F,
) -> Option<T> {
    sleep(cluster.network.latency()).await;
    let (sender, response) = oneshot::channel();
    let Some((incarnation, handle)) = pick_member(cluster) else {
        sleep(20 * MILLI).await;
        return None;
    };
    let serving = serve(handle);
    spawn_in(incarnation, async move { _ = sender.send(serving.await) });
    let timeout = with_rng(|it| it.pick(&[700, 700, 5_000])) * MILLI;
    let Select2::First(Ok(Some(response))) = SimRuntime::select2(response, sleep(timeout)).await else {
        sleep(50 * MILLI).await;
        return None;
    };
    sleep(cluster.network.latency()).await;
    Some(response)
}

async fn propose(handle: &Handle, command: Command) -> Option<Outcome> {
    match requests::propose(handle, command, DEADLINE_DEFAULT).await? {
        Answer::Decided { outcome, .. } => Some(outcome),
        _ => None,
    }
}

/// The token of a lease, or `Some(None)` if it is gone.
async fn find(handle: &Handle, lease: i64, lost: Option<Token>) -> Option<Option<Token>> {
    let grant = handle.find_etcd_lease(&etcd_namespace(), lease, lost, DEADLINE_DEFAULT).await.ok()?;
    Some(grant.map(|grant| grant.token))
}

pub(super) async fn grant(cluster: &Cluster, lease: i64, ttl: Ttl) -> Option<GrantInfo> {
    let key = Key { namespace: etcd_namespace(), name: lease_name(lease) };
    let (holder, instance) = (front_end::holder("etcd"), marked_instance(lease as u32));
    let claim = Command::Claim(Claim {
        key,
        holder,
        instance,
        seq: Seq(1),
        ttl,
        value: None,
        options: lease::GrantOptions::default(),
    });
    match call(cluster, |handle| async move { propose(&handle, claim).await }).await? {
        Outcome::Granted(grant) => Some(grant),
        _ => None,
    }
}

/// Returns `Some(None)` if the lease cannot be kept.
pub(super) async fn keep_alive(cluster: &Cluster, lease: i64) -> Option<Option<GrantInfo>> {
    let outcome = command_on(cluster, lease, |token| Command::Extend { token, ttl: Ttl::ZERO }).await?;
    match outcome {
        Some(Outcome::Extended(grant)) => return Some(Some(grant)),
        Some(Outcome::Refused(Refusal::Ending { .. })) => observe(Observation::Denied { lease }),
        Some(_) => return None,
        None => {}
    }
    Some(None)
}

pub(super) async fn revoke(cluster: &Cluster, lease: i64) {
    observe(Observation::Revoking { lease });
    let sent = now();
    if let Some(Some(Outcome::Released { .. })) =
        command_on(cluster, lease, |token| Command::Release { token }).await
    {
        observe(Observation::Gone { lease, sent });
    }
}

/// Proposes a command on a lease's grant. Returns `Some(None)` if the lease is gone.
async fn command_on(cluster: &Cluster, lease: i64, command: fn(Token) -> Command) -> Option<Option<Outcome>> {
    let sent = now();
    let serve = |handle| async move {
        let Some(token) = find(&handle, lease, None).await? else { return Some(None) };
        match propose(&handle, command(token)).await? {
            Outcome::Refused(Refusal::Lost { .. }) => {
                find(&handle, lease, Some(token)).await?.is_none().then_some(None)
            }
            outcome => Some(Some(outcome)),
        }
    };
    let outcome = call(cluster, serve).await?;
    if outcome.is_none() {
        report_gone(lease, sent);
    }
    Some(outcome)
}

/// Asks whether a lease still exists.
pub(super) async fn look_up(cluster: &Cluster, lease: i64) {
    let sent = now();
    if call(cluster, |handle| async move { find(&handle, lease, None).await }).await == Some(None) {
        report_gone(lease, sent);
    }
}

fn report_gone(lease: i64, sent: u64) {
    checker::count(Counter::KeyLeaseGone);
    observe(Observation::Gone { lease, sent });
}

/// Returns the entries of `keys`, and the keyspace's revision.
pub(super) async fn range(
    cluster: &Cluster,
    keys: KeyRange,
    is_stale: bool,
) -> Option<(Vec<Arc<Entry>>, i64)> {
    let sent = (!is_stale).then(now);
    let txn =
        validated(Branch { success: vec![Operation::Range { keys, revision: 0 }], ..Branch::default() });
    let serve = |handle: Handle| async move { handle.read_keys(txn, is_stale, DEADLINE_DEFAULT).await.ok() };
    let response =
        call(cluster, serve).await?.unwrap_or_else(|error| panic!("a small read failed: {error:?}"));
    let (entries, revision) = (entries_of(&response.branch), response.revision);
    observe(Observation::Read { entries: entries.clone(), sent, revision });
    Some((entries, revision))
}

/// Runs a transaction whose success side puts `key` with a unique value, and then does the rest of
/// that side. Returns `Some(None)` if the lease cannot take keys.
pub(super) async fn put(
    cluster: &Cluster,
    key: Bytes,
    lease: i64,
    mut rest: Branch,
) -> Option<Option<TxnResponse>> {
    let (sent, value) = (now(), Bytes::from(unique_number().to_string().as_bytes()));
    let (put_key, put_value) = (key.clone(), Some(value.clone()));
    let serve = |handle| async move {
        let token = find(&handle, lease, None).await?.unwrap_or_default();
        let lease = PutLease::Grant(LeaseRef { id: lease, token });
        rest.success.insert(0, Operation::Put { key: put_key, value: put_value, lease });
        write(&handle, rest).await
    };
    let Some((decided, response)) = call(cluster, serve).await? else {
        observe(Observation::Denied { lease });
        return Some(None);
    };
    let response = checked(decided, response)?;
    let revision = response.revision;
    if matches!(decided, Decided::Written(_)) {
        observe(Observation::Written { key, value, sent, revision });
    }
    observe(Observation::Read { entries: entries_of(&response.branch), sent: Some(sent), revision });
    Some(Some(response))
}

pub(super) async fn delete(cluster: &Cluster, key: Bytes) -> Option<TxnResponse> {
    let branch = Branch { success: vec![Operation::Delete(KeyRange::one(key))], ..Branch::default() };
    let (decided, response) = call(cluster, |handle| async move { write(&handle, branch).await }).await??;
    checked(decided, response)
}

/// Proposes a transaction. Returns `Some(None)` if a put's lease cannot take keys.
async fn write(handle: &Handle, branch: Branch) -> Option<Option<(Decided, Result<TxnResponse, KeyError>)>> {
    let txn = validated(branch);
    let decided = match propose(handle, Command::Txn(txn.clone())).await? {
        Outcome::Written { revision } => Decided::Written(revision),
        Outcome::Refused(Refusal::Unchanged { revision }) => Decided::Unchanged(revision),
        Outcome::Refused(Refusal::Keys(KeyError::LeaseNotFound)) => return Some(None),
        _ => return None,
    };
    Some(Some((decided, handle.txn_response(txn, decided).await.ok()?)))
}

fn checked(decided: Decided, response: Result<TxnResponse, KeyError>) -> Option<TxnResponse> {
    match response {
        Ok(response) => return Some(response),
        Err(KeyError::Compacted) => {
            observe(Observation::Compacted { revision: decided.revision(), first: None })
        }
        Err(error) => panic!("{decided:?} has no response: {error:?}"),
    }
    None
}

fn validated(branch: Branch) -> Txn {
    Txn::new(etcd_namespace(), branch)
        .unwrap_or_else(|error| panic!("a simulated transaction is invalid: {error}"))
}

/// The entries that the ranges of a response have read.
pub(super) fn entries_of(branch: &BranchResponse) -> Vec<Arc<Entry>> {
    let entries = |response: &Response| match response {
        Response::Range { entries, .. } => entries.clone(),
        _ => Vec::new(),
    };
    branch.responses.iter().flat_map(entries).collect()
}
