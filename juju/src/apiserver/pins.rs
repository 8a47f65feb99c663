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

use api::{Call, Lease, List, Pin, Reply, Unpin};
use serde::Deserialize;
use serde_json::json;

use super::errors::{Answer, Error, item, items};
use super::leases::Held;
use super::secretary::Space;
use super::service::Service;

const WHY: &str = "pinned by a machine of Juju's";

#[derive(Debug, Default, Deserialize)]
pub(super) struct Which {
    #[serde(default)]
    applications: Option<Vec<String>>,
}

pub(super) async fn pin<S: Service>(held: Held<S>, which: Which) -> Answer {
    let applications = chosen(&held, which, |lease, _| lease.held.is_some()).await?;
    let uuids = held.0.uuids();
    each(&held, applications, |namespace, name, entity| {
        Space::Leadership.check_pin(uuids, &name)?;
        Ok(Call::Pin(Pin { namespace, name, entity, why: WHY.to_owned(), deadline_ms: None }))
    })
    .await
}

pub(super) async fn unpin<S: Service>(held: Held<S>, which: Which) -> Answer {
    let applications =
        chosen(&held, which, |lease, entity| lease.pins.iter().any(|pin| pin.entity == entity)).await?;
    each(&held, applications, |namespace, name, entity| {
        Ok(Call::Unpin(Unpin { namespace, name, entity, deadline_ms: None }))
    })
    .await
}

/// Lists the pins of the whole model.
pub(super) async fn pinned<S: Service>(held: Held<S>) -> Answer {
    let mut pinned: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let note = |lease: Lease| {
        if !lease.pins.is_empty() {
            pinned.insert(lease.name, lease.pins.into_iter().map(|pin| pin.entity).collect());
        }
    };
    look(&held, note).await?;
    Ok(json!({"result": pinned}))
}

/// The applications that the call lists, or else those for which `meant` returns true.
async fn chosen<S: Service>(
    held: &Held<S>,
    which: Which,
    meant: impl Fn(&Lease, &str) -> bool,
) -> Result<Vec<String>, Error> {
    if which.applications.is_some() {
        return items(which.applications);
    }
    let (entity, mut found) = (held.1.tag.to_string(), Vec::new());
    let note = |lease: Lease| {
        if meant(&lease, &entity) {
            found.push(lease.name);
        }
    };
    look(held, note).await?;
    Ok(found)
}

async fn each<S: Service>(
    held: &Held<S>,
    applications: Vec<String>,
    call: impl Fn(String, String, String) -> Result<Call, Error>,
) -> Answer {
    let (line, known) = held;
    let namespace = line.namespace(Space::Leadership).ok_or_else(Error::permission_denied)?;
    let mut results = Vec::with_capacity(applications.len());
    for application in applications {
        let done = match call(namespace.clone(), application.clone(), known.tag.to_string()) {
            Ok(call) => match line.service.call(&known.caller, call).await {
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
async fn look<S: Service>(held: &Held<S>, mut note: impl FnMut(Lease)) -> Result<(), Error> {
    let (line, known) = held;
    let namespace = Some(line.namespace(Space::Leadership).ok_or_else(Error::permission_denied)?);
    let mut after = None;
    loop {
        let limit = Some(lease::PAGE_LEASES_MAX as u64);
        let list = List { namespace: namespace.clone(), after, limit, ..List::default() };
        match line.service.call(&known.caller, Call::List(list)).await {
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
