//! `Singular` v2: elects the controller agent that is responsible for a model or for the
//! controller.
//!
//! Machines and Kubernetes controller agents (`controller-0`) may claim, each only for itself. The
//! agent needs an operator token or a unit token. A unit token must be named after the agent's tag,
//! and be valid for the model's `singular-controller` namespace. Otherwise the whole call fails
//! with `permission denied`.

use std::time::Duration;

use serde::Deserialize;
use serde_json::json;

use super::errors::{Error, MethodResult, item, items};
use super::leases::{self, CallContext, ClaimError};
use super::secretary::LeaseKind;
use super::service::Service;
use super::tags::{self, Tag};

/// The valid durations of a claim.
const BOUNDS: std::ops::RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(60);

#[derive(Debug, Default, Deserialize)]
pub(super) struct Claims {
    #[serde(default)]
    claims: Option<Vec<SingularClaim>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
struct SingularClaim {
    entity_tag: String,
    claimant_tag: String,
    /// In nanoseconds.
    duration: i64,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Entities {
    #[serde(default)]
    entities: Option<Vec<Entity>>,
}

#[derive(Debug, Default, Deserialize)]
struct Entity {
    #[serde(default)]
    tag: String,
}

/// Rejects an agent that may claim neither the model's nor the controller's lease.
fn check<S: Service>((connection, identity): &CallContext<S>) -> Result<(), Error> {
    let (namespace, tag) =
        (connection.namespace(LeaseKind::Singular).unwrap_or_default(), identity.tag.to_string());
    let uuids = connection.uuids();
    let allowed =
        connection.service.may_claim(&identity.caller, &namespace, [uuids.model, uuids.controller], &tag);
    allowed.then_some(()).ok_or_else(Error::permission_denied)
}

pub(super) async fn claim<S: Service>(context: CallContext<S>, claims: Claims) -> MethodResult {
    check(&context)?;
    let mut results = Vec::new();
    for claim in items(claims.claims)? {
        results.push(item(claim_one(&context, &claim).await));
    }
    Ok(json!({"results": results}))
}

async fn claim_one<S: Service>(context: &CallContext<S>, claim: &SingularClaim) -> Result<(), Error> {
    let (connection, identity) = context;
    let lease = entity(context, &claim.entity_tag)?;
    let ttl = u64::try_from(claim.duration).map(Duration::from_nanos).unwrap_or_default();
    if claim.claimant_tag != identity.tag.to_string() || !BOUNDS.contains(&ttl) {
        return Err(Error::permission_denied());
    }
    leases::claim(connection, identity, LeaseKind::Singular, &lease, &claim.claimant_tag, ttl).await.map_err(
        |why| match why {
            ClaimError::Denied => Error::new("lease claim denied", "lease claim denied"),
            ClaimError::Failed(error) => error,
        },
    )
}

/// Waits for each entity's lease to be free, in order.
pub(super) async fn wait<S: Service>(context: CallContext<S>, entities: Entities) -> MethodResult {
    check(&context)?;
    let mut results = Vec::new();
    for Entity { tag } in items(entities.entities)? {
        results.push(item(wait_one(&context, &tag).await));
    }
    Ok(json!({"results": results}))
}

async fn wait_one<S: Service>(context: &CallContext<S>, tag: &str) -> Result<(), Error> {
    let lease = entity(context, tag)?;
    leases::wait(&context.0, &context.1, LeaseKind::Singular, &lease).await
}

/// The lease name of an entity, which must be this connection's model or the controller.
fn entity<S: Service>(context: &CallContext<S>, tag: &str) -> Result<String, Error> {
    let uuids = context.0.uuids();
    match Tag::parse(tag) {
        Some(Tag::Model(uuid)) if uuid == uuids.model => Ok(uuid),
        Some(Tag::Controller(uuid)) if uuid == uuids.controller => Ok(uuid),
        Some(_) => Err(Error::permission_denied()),
        None => Err(tags::invalid(tag)),
    }
}
