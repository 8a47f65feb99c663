//! The service `Lease`. An etcd lease is the grant of the name `etcd/ID` in the caller's namespace.
//!
//! | call | command |
//! |---|---|
//! | grant | `Claim`, with a new instance |
//! | keep-alive | `Extend` by the grant's own ttl |
//! | revoke | `Release`, which deletes the keys |

pub(crate) mod grants;
pub(crate) mod keep_alive;
mod ttl;

use bytes::Bytes;
use lease::keys;

use self::grants::NewLease;
use crate::call::Call;
use crate::error::Error;
use crate::service::{Right, Service};
use crate::wire::{LeaseGrantRequest, LeaseGrantResponse, LeaseLeasesResponse, LeaseRevokeRequest};
use crate::wire::{LeaseStatus, LeaseTimeToLiveRequest, LeaseTimeToLiveResponse};

/// About the bytes that an item of a list takes in memory or in JSON, without its key.
const ITEM_BYTES: usize = 32;

pub(crate) async fn grant<S: Service>(call: &Call<S>, request: LeaseGrantRequest) -> Result<Bytes, Error> {
    let NewLease { id, renewal, receipt } = grants::claim(call, request.id, request.ttl).await?;
    let revision = call.revision_of(receipt).await?;
    let ttl = grants::seconds_left(call, id, Some(renewal)).await?;
    if ttl == 0 {
        return Err(Error::Timeout);
    }
    Ok(call.encode(&LeaseGrantResponse { header: call.header(revision), id, ttl, error: String::new() }))
}

pub(crate) async fn revoke<S: Service>(call: &Call<S>, request: LeaseRevokeRequest) -> Result<Bytes, Error> {
    Ok(call.encode_header(grants::release(call, request.id).await?))
}

pub(crate) async fn time_to_live<S: Service>(
    call: &Call<S>,
    request: LeaseTimeToLiveRequest,
) -> Result<Bytes, Error> {
    call.authorize(Right::ReadKeys)?;
    let LeaseTimeToLiveRequest { id, keys: wants_keys } = request;
    let found = call.look(move |table, namespace, at| {
        let keyspace = table.keyspace(namespace);
        let Some(grant) = table.etcd_lease(namespace, id) else {
            return (keyspace.revision(), -1, 0, Vec::new());
        };
        let keys: Vec<keys::Bytes> =
            if wants_keys { keyspace.keys_of(grant.token).cloned().collect() } else { Vec::new() };
        (keyspace.revision(), ttl::seconds(at.now.until(grant.deadline)), ttl::seconds(grant.ttl), keys)
    });
    let (revision, ttl, granted_ttl, keys) = found.await?;
    let header = call.header(revision);
    call.encode_large(keys.iter().map(|key| key.len() + ITEM_BYTES).sum(), move || {
        let keys = keys.iter().map(|key| key.to_vec()).collect();
        Ok(LeaseTimeToLiveResponse { header, id, ttl, granted_ttl, keys })
    })
    .await
}

pub(crate) async fn list<S: Service>(call: &Call<S>) -> Result<Bytes, Error> {
    call.authorize(Right::ReadKeys)?;
    let (revision, ids) = call
        .look(|table, namespace, _| (table.keyspace(namespace).revision(), table.etcd_leases(namespace)))
        .await?;
    let header = call.header(revision);
    call.encode_large(ids.len() * ITEM_BYTES, move || {
        Ok(LeaseLeasesResponse { header, leases: ids.into_iter().map(|id| LeaseStatus { id }).collect() })
    })
    .await
}
