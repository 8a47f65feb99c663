//! The services `Lock` and `Election`. Both are a `queue` of keys, and the first key wins.

pub(crate) mod observe;
mod queue;

use bytes::Bytes;
use lease::keys::{Branch, Compare, KeyRange, Operation, PutLease, Relation, Target};

use self::queue::Contenders;
use crate::call::Call;
use crate::error::Error;
use crate::kv::execute::execute;
use crate::kv::translate::unresolved;
use crate::service::Service;
use crate::wire::{CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LockRequest, LockResponse};
use crate::wire::{ProclaimRequest, ResignRequest, UnlockRequest};

pub(crate) async fn lock<S: Service>(call: &Call<S>, request: LockRequest) -> Result<Bytes, Error> {
    let (place, revision) = queue::acquire(call, &request.name, request.lease, Vec::new()).await?;
    Ok(call.encode(&LockResponse { header: call.header(revision), key: place.key.to_vec() }))
}

pub(crate) async fn unlock<S: Service>(call: &Call<S>, request: UnlockRequest) -> Result<Bytes, Error> {
    let branch = Branch { success: vec![Operation::Delete(KeyRange::one(request.key))], ..Branch::default() };
    Ok(call.encode_header(execute(call, branch, None).await?.revision))
}

pub(crate) async fn campaign<S: Service>(call: &Call<S>, request: CampaignRequest) -> Result<Bytes, Error> {
    let CampaignRequest { name, lease, value } = request;
    let (place, _) = queue::acquire(call, &name, lease, value).await?;
    let leader = LeaderKey { name, key: place.key.to_vec(), rev: place.create_revision, lease: place.lease };
    Ok(call.encode(&CampaignResponse { header: call.header(place.joined), leader: Some(leader) }))
}

pub(crate) async fn proclaim<S: Service>(call: &Call<S>, request: ProclaimRequest) -> Result<Bytes, Error> {
    let leader = request.leader.ok_or(Error::NoLeaderKey)?;
    // etcd moves the key to a new lease if none is named. The leader would not keep that one alive.
    let lease = if leader.lease == 0 { PutLease::Keep } else { unresolved(leader.lease) };
    let put = Operation::Put { key: leader.key.as_slice().into(), value: Some(request.value.into()), lease };
    let executed = execute(call, if_leads(leader, put), None).await?;
    if executed.branch.succeeded { Ok(call.encode_header(executed.revision)) } else { Err(Error::NotElected) }
}

pub(crate) async fn resign<S: Service>(call: &Call<S>, request: ResignRequest) -> Result<Bytes, Error> {
    let leader = request.leader.ok_or(Error::NoLeaderKey)?;
    let delete = Operation::Delete(KeyRange::one(leader.key.as_slice()));
    Ok(call.encode_header(execute(call, if_leads(leader, delete), None).await?.revision))
}

pub(crate) async fn leader<S: Service>(call: &Call<S>, request: LeaderRequest) -> Result<Bytes, Error> {
    let contenders = Contenders::read(call, &queue::keys_of(&request.name)).await?;
    let first = contenders.first().cloned().ok_or(Error::NobodyElected)?;
    observe::respond(call, contenders.revision, first).await
}

/// Runs `operation` if the leader's key is still the one that it campaigned with.
fn if_leads(leader: LeaderKey, operation: Operation) -> Branch {
    let (keys, target) = (KeyRange::one(leader.key), Target::Create(leader.rev));
    let compares = vec![Compare { keys, relation: Relation::Equal, target }];
    Branch { compares, success: vec![operation], failure: Vec::new() }
}
