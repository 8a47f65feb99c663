//! Runs a transaction: as a read if it cannot write, and otherwise through the log.
//!
//! A put names its lease by id, and the table wants the grant's token. The local table supplies it.
//! That table may be stale, so only a linearizable read may conclude that a lease is gone.

use lease::batches::Command;
use lease::keys::{
    Branch, BranchResponse, Decided, KeyError, LeaseRef, Operation, PutLease, Txn, TxnResponse,
};
use lease::{KEY_RESPONSE_BYTES_MAX, Namespace, Outcome, Refusal, Table, Token};
use tokio::time::timeout_at;

use super::shape;
use super::translate::{NO_TOKEN, is_serializable};
use crate::call::Call;
use crate::error::Error;
use crate::service::{Right, Service};
use crate::wire::TxnRequest;

/// A transaction's result.
pub(crate) struct Executed {
    /// The revision that it wrote or read.
    pub(crate) revision: i64,
    pub(crate) branch: BranchResponse,
    pub(crate) has_written: bool,
}

/// Authorizes and runs `branch`, whose leases are unresolved. `request` is the client's, if the client
/// wrote the transaction and gets its response.
pub(crate) async fn execute<S: Service>(
    call: &Call<S>,
    mut branch: Branch,
    request: Option<&TxnRequest>,
) -> Result<Executed, Error> {
    let ids: Vec<i64> = leases_of(&mut branch).into_iter().map(|lease| lease.id).collect();
    if ids.is_empty() {
        let txn = Txn::new(call.namespace().clone(), branch)?;
        let stale = request.is_some_and(is_serializable);
        return if txn.writes() { write(call, txn, request).await } else { read(call, txn, stale).await };
    }
    call.authorize(Right::WriteKeys)?;
    let local = call.handle().peek(|table, _| tokens(table, call.namespace(), &ids));
    let txn = resolve(call, branch.clone(), &local)?;
    let is_complete = !local.contains(&NO_TOKEN);
    if is_complete {
        match write(call, txn, request).await {
            Err(Error::LeaseNotFound) => {}
            result => return result,
        }
    }
    let current = call.look(move |table, namespace, _| tokens(table, namespace, &ids)).await?;
    if is_complete && current == local {
        return Err(Error::LeaseNotFound);
    }
    // A missing lease matters only on the side that runs, so the table decides.
    write(call, resolve(call, branch, &current)?, request).await
}

async fn read<S: Service>(call: &Call<S>, txn: Txn, stale: bool) -> Result<Executed, Error> {
    call.authorize(Right::ReadKeys)?;
    let _slot = call.take(replica::shares::Resource::Reads)?;
    let response = call.read(|remaining| call.handle().read_keys(txn.clone(), stale, remaining)).await??;
    Ok(Executed { revision: response.revision, branch: response.branch, has_written: false })
}

async fn write<S: Service>(
    call: &Call<S>,
    txn: Txn,
    request: Option<&TxnRequest>,
) -> Result<Executed, Error> {
    if let Some(request) = request {
        check_response(call, &txn, request).await?;
    }
    let (decided, has_written) = match call.propose(Command::Txn(txn.clone()), None, None).await?.outcome {
        Outcome::Written { revision } => (Decided::Written(revision), true),
        Outcome::Refused(Refusal::Unchanged { revision }) => (Decided::Unchanged(revision), false),
        Outcome::Refused(Refusal::Keys(why)) => return Err(why.into()),
        Outcome::Refused(Refusal::Full { .. }) => return Err(Error::NoSpace),
        _ => return Err(Error::Timeout),
    };
    let applied = timeout_at(call.apply_deadline(), response(call, txn, decided)).await;
    let Ok(Ok(evaluated)) = applied else { return Err(Error::Timeout) };
    match evaluated {
        Ok(response) => Ok(Executed { revision: response.revision, branch: response.branch, has_written }),
        Err(KeyError::TooManyVisits) if !has_written => Err(Error::TooManyVisits),
        Err(_) => Err(Error::Timeout),
    }
}

/// Evaluates a decided transaction again, once this member has applied its revision.
async fn response<S: Service>(
    call: &Call<S>,
    txn: Txn,
    decided: Decided,
) -> Result<Result<TxnResponse, KeyError>, Error> {
    if wide_ranges(txn.branch()) == 0 {
        return Ok(call.handle().txn_response(txn, decided).await?);
    }
    // An empty transaction waits for the revision, so that the scan does not wait during its turn.
    let empty = Txn::new(call.namespace().clone(), Branch::default())?;
    call.handle().txn_response(empty, Decided::Unchanged(decided.revision())).await??;
    Ok(call.port.scans.run(call.handle(), |table| table.txn_response(&txn, decided)).await)
}

/// Refuses a write whose response would exceed a limit. The log runs no ranges, so the write would
/// otherwise take effect and then lose its response. A single range always fits.
async fn check_response<S: Service>(call: &Call<S>, txn: &Txn, request: &TxnRequest) -> Result<(), Error> {
    if wide_ranges(txn.branch()) < 2 {
        return Ok(());
    }
    call.authorize(Right::WriteKeys)?;
    let scan = call.port.scans.run_before_write(call.handle(), |table| table.read_keys(txn));
    match timeout_at(call.deadline, scan).await.map_err(|_| Error::TooManyRequests)? {
        Err(KeyError::TooManyVisits) => Err(Error::TooManyVisits),
        Ok(it) if shape::estimate(request, &it.branch) > KEY_RESPONSE_BYTES_MAX => {
            Err(Error::ResponseTooLarge)
        }
        // The local table may be stale, so the leader decides everything else.
        _ => Ok(()),
    }
}

/// Counts the compares and operations on more than one key. Only the larger side of a branch counts.
fn wide_ranges(branch: &Branch) -> usize {
    let of_operation = |operation: &Operation| match operation {
        Operation::Range { keys, .. } | Operation::Delete(keys) => usize::from(!keys.is_one()),
        Operation::Put { .. } => 0,
        Operation::Branch(nested) => wide_ranges(nested),
    };
    let compares = branch.compares.iter().filter(|compare| !compare.keys.is_one()).count();
    let of_side = |side: &[Operation]| side.iter().map(of_operation).sum::<usize>();
    compares + of_side(&branch.success).max(of_side(&branch.failure))
}

fn tokens(table: &Table, namespace: &Namespace, ids: &[i64]) -> Vec<Token> {
    ids.iter().map(|id| table.etcd_lease(namespace, *id).map_or(NO_TOKEN, |grant| grant.token)).collect()
}

/// `tokens` is in the order of [`leases_of`].
fn resolve<S: Service>(call: &Call<S>, mut branch: Branch, tokens: &[Token]) -> Result<Txn, Error> {
    for (lease, token) in leases_of(&mut branch).into_iter().zip(tokens) {
        lease.token = *token;
    }
    Ok(Txn::new(call.namespace().clone(), branch)?)
}

/// The leases that the puts on all sides and levels name.
fn leases_of(branch: &mut Branch) -> Vec<&mut LeaseRef> {
    let mut leases = Vec::new();
    for operation in branch.success.iter_mut().chain(&mut branch.failure) {
        match operation {
            Operation::Put { lease: PutLease::Grant(lease), .. } => leases.push(lease),
            Operation::Branch(nested) => leases.extend(leases_of(nested)),
            _ => {}
        }
    }
    leases
}
