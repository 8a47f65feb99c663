//! The pin methods of `UpgradeSeries` v1 and `LeadershipPinning` v1. A machine pins leaderships
//! while its operating system is upgraded. The pin's entity is the machine's tag.
//!
//! In Juju, a machine pins the applications that have units on it. Tenure does not know where units
//! run, so it pins every application in the model that has a leader. Unpin removes the machine's
//! pins. As an extension, a call may list the applications: `{"applications":["mysql"]}`.
//!
//! Only valid application names can be pinned. Any name can be unpinned, because another protocol
//! or an older version may have pinned it.

use std::collections::BTreeMap;

use api::calls::{Call, Reply};
use api::wire::{Lease, List, Pin, Unpin};
use serde::Deserialize;
use serde_json::json;

use super::errors::{Error, MethodResult, item, items};
use super::leases::CallContext;
use super::secretary::LeaseKind;
use super::service::Service;

const WHY: &str = "pinned by a machine of Juju's";

#[derive(Debug, Default, Deserialize)]
pub(super) struct PinParams {
    #[serde(default)]
    applications: Option<Vec<String>>,
}

pub(super) async fn pin<S: Service>(context: CallContext<S>, params: PinParams) -> MethodResult {
    let applications = select_applications(&context, params, |lease, _| lease.held.is_some()).await?;
    let uuids = context.0.uuids();
    each(&context, applications, |namespace, name, entity| {
        LeaseKind::Leadership.check_pin(uuids, &name)?;
        Ok(Call::Pin(Pin { namespace, name, entity, why: WHY.to_owned(), deadline_ms: None }))
    })
    .await
}

pub(super) async fn unpin<S: Service>(context: CallContext<S>, params: PinParams) -> MethodResult {
    let applications = select_applications(&context, params, |lease, entity| {
        lease.pins.iter().any(|pin| pin.entity == entity)
    })
    .await?;
    each(&context, applications, |namespace, name, entity| {
        Ok(Call::Unpin(Unpin { namespace, name, entity, deadline_ms: None }))
    })
    .await
}

/// Lists the pins of the whole model.
pub(super) async fn pinned<S: Service>(context: CallContext<S>) -> MethodResult {
    let mut pinned: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let note = |lease: Lease| {
        if !lease.pins.is_empty() {
            pinned.insert(lease.name, lease.pins.into_iter().map(|pin| pin.entity).collect());
        }
    };
    for_each_lease(&context, note).await?;
    Ok(json!({"result": pinned}))
}

/// The applications that the call lists. If it lists none, `predicate` selects them.
async fn select_applications<S: Service>(
    context: &CallContext<S>,
    params: PinParams,
    predicate: impl Fn(&Lease, &str) -> bool,
) -> Result<Vec<String>, Error> {
    if params.applications.is_some() {
        return items(params.applications);
    }
    let (entity, mut found) = (context.1.tag.to_string(), Vec::new());
    let note = |lease: Lease| {
        if predicate(&lease, &entity) {
            found.push(lease.name);
        }
    };
    for_each_lease(context, note).await?;
    Ok(found)
}

async fn each<S: Service>(
    context: &CallContext<S>,
    applications: Vec<String>,
    call: impl Fn(String, String, String) -> Result<Call, Error>,
) -> MethodResult {
    let (connection, identity) = context;
    let namespace = connection.namespace(LeaseKind::Leadership).ok_or_else(Error::permission_denied)?;
    let mut results = Vec::with_capacity(applications.len());
    for application in applications {
        let done = match call(namespace.clone(), application.clone(), identity.tag.to_string()) {
            Ok(call) => match connection.service.call(&identity.caller, call).await {
                Reply::Error(problem) => Err(Error::of(&problem)),
                _ => Ok(()),
            },
            Err(error) => Err(error),
        };
        let mut result = item(done);
        result["application-name"] = application.into();
        results.push(result);
    }
    Ok(json!({"results": results}))
}

/// Visits every leadership of the model, one page at a time.
async fn for_each_lease<S: Service>(
    context: &CallContext<S>,
    mut note: impl FnMut(Lease),
) -> Result<(), Error> {
    let (connection, identity) = context;
    let namespace = Some(connection.namespace(LeaseKind::Leadership).ok_or_else(Error::permission_denied)?);
    let mut after = None;
    loop {
        let limit = Some(lease::PAGE_LEASES_MAX as u64);
        let list = List { namespace: namespace.clone(), after, limit, ..List::default() };
        match connection.service.call(&identity.caller, Call::List(list)).await {
            Reply::Page(page) => {
                page.leases.into_iter().for_each(&mut note);
                after = page.next;
            }
            Reply::Error(problem) => return Err(Error::of(&problem)),
            _ => return Ok(()),
        }
        if after.is_none() {
            return Ok(());
        }
    }
}
