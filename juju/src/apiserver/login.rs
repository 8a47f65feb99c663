//! The login: a tag says as what a client comes, and its password is a Tenure token, whose principal must allow the tag.
//!
//! | tag | token |
//! |---|---|
//! | `unit-mysql-0` | a unit's, named `mysql/0`, of the model's `application-leadership:UUID` |
//! | `machine-0` | a unit's, named `machine-0`, of `singular-controller:UUID`; or, to pin, an app-admin's of that name |
//! | `controller-0` | a unit's, named `controller-0`, of `singular-controller:UUID` |
//! | `application-mysql` | an app-admin's, named `mysql`, of the model's `application-leadership:UUID` |
//! | `user-bob` | anybody's but a unit's, named `bob` |
//! | any of them | an operator's, of that namespace or of all: it may act for anybody at any door |
//!
//! What those who logged in may then do is decided, call by call, where it is for every door. Where nobody is asked who they are (`--dev`),
//! any password will do. Nonces are not asked for: a machine's token is drawn for it alone.

use std::net::IpAddr;
use std::sync::Arc;

use http::uri::Authority;
use lease::{Quoted, Role};
use serde::Deserialize;
use serde_json::{Value, json};

use super::connection::{Connection, Known};
use super::errors::{Answer, Error, no_model};
use super::facades::offered;
use super::secretary::Space;
use super::service::{LoginError, Principal, Service};
use super::tags::{self, Tag};

/// The version of Juju whose API this is: clients want one that they can read.
const SERVER_VERSION: &str = "2.5.1";

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(super) struct Asks {
    auth_tag: String,
    credentials: String,
}

/// Answers a login that was begun; whatever comes of it, it is ended.
pub(super) async fn login<S: Service>(line: Arc<Connection<S>>, asks: Asks) -> Answer {
    let known = known(&line, asks).await;
    let result = known.as_ref().map(|known| welcome(&line, known)).map_err(Error::clone);
    line.end_login(known.ok());
    // Who only came too early waits on; who is not known has as long as anybody to log in.
    if result == Err(Error::try_again()) {
        line.ping();
    }
    result
}

async fn known<S: Service>(line: &Connection<S>, asks: Asks) -> Result<Known<S>, Error> {
    let tag = Tag::parse(&asks.auth_tag);
    // The login counts as in progress until this function returns.
    let _permit = match tag {
        Some(Tag::User(_)) => None,
        _ => Some(line.service.admit_login().await.ok_or_else(Error::try_again)?),
    };
    let tag = tag.ok_or_else(|| tags::invalid(&asks.auth_tag))?;
    // Models and controllers cannot log in, even with authentication turned off.
    if matches!(tag, Tag::Model(_) | Tag::Controller(_)) {
        return Err(Error::unknown_entity());
    }
    match line.service.log_in(&asks.credentials, |principal| may_come(line, &tag, principal)).await {
        Ok((caller, role)) => Ok(Known { tag, caller, role }),
        Err(LoginError::Unavailable) => Err(Error::try_again()),
        Err(LoginError::Rejected) => match line.model().filter(|_| !is_model_known(line)) {
            Some(uuid) => Err(no_model(&Quoted(uuid).to_string())),
            None => Err(Error::unknown_entity()),
        },
    }
}

/// Whether anybody was ever given a token for the connection's model. There is no list of models: one without a token is not found. A
/// machine's agent that is told `unauthorized access` takes its machine for removed, and uninstalls itself; told this, it tries again.
fn is_model_known<S: Service>(line: &Connection<S>) -> bool {
    let namespaces = [Space::Leadership, Space::Singular].map(|space| line.namespace(space));
    namespaces.iter().flatten().any(|namespace| line.service.has_tokens(namespace))
}

/// Whether a principal may come as what the tag says, on this connection.
fn may_come<S: Service>(line: &Connection<S>, tag: &Tag, principal: Principal<'_>) -> bool {
    let own = principal.namespace;
    let is_of = |space| own.is_some() && own == line.namespace(space).as_deref();
    let is_within = |space| own.is_none() || is_of(space);
    let is_named = |name: &str| principal.name == name;
    match (tag, principal.role) {
        (_, Role::Operator) => is_within(Space::Leadership) || is_within(Space::Singular),
        (Tag::Unit(name), Role::Unit) => is_named(name) && is_of(Space::Leadership),
        (Tag::Machine(_) | Tag::ControllerAgent(_), Role::Unit) => {
            is_named(&tag.to_string()) && is_of(Space::Singular)
        }
        (Tag::Machine(_), Role::AppAdmin) => is_named(&tag.to_string()) && is_within(Space::Leadership),
        (Tag::Application(name), Role::AppAdmin) => is_named(name) && is_within(Space::Leadership),
        (Tag::User(name), Role::Reader | Role::AppAdmin | Role::Auditor) => {
            is_named(local(name)) && (is_within(Space::Leadership) || is_within(Space::Singular))
        }
        _ => false,
    }
}

/// A user's name without `@local`, which says nothing.
fn local(user: &str) -> &str {
    user.strip_suffix("@local").unwrap_or(user)
}

fn welcome<S: Service>(line: &Connection<S>, known: &Known<S>) -> Value {
    let mut result = json!({
        "servers": servers(line.host.as_deref()),
        "controller-tag": format!("controller-{}", line.controller),
        "server-version": SERVER_VERSION,
        "facades": offered(&line.home),
    });
    if let Some(uuid) = line.model() {
        result["model-tag"] = json!(format!("model-{uuid}"));
    }
    if let Tag::User(name) = &known.tag {
        result["user-info"] = user_info(name, known, line.model().is_some());
    }
    result
}

fn user_info<S: Service>(name: &str, known: &Known<S>, in_model: bool) -> Value {
    let (controller, model) = match known.role {
        Role::Operator => ("superuser", "admin"),
        Role::AppAdmin => ("login", "write"),
        _ => ("login", "read"),
    };
    json!({
        "display-name": local(name),
        "identity": known.tag.to_string(),
        "controller-access": controller,
        "model-access": if in_model { model } else { "" },
    })
}

/// Where the controller is: this member, as the client called it. It knows the others only by where members reach them.
fn servers(host: Option<&str>) -> Value {
    let Some(authority) = host.and_then(|host| host.parse::<Authority>().ok()) else { return json!([]) };
    let value = authority.host().trim_start_matches('[').trim_end_matches(']');
    let (kind, scope) = match value.parse::<IpAddr>() {
        Ok(address) if address.is_loopback() => (kind(address), "local-machine"),
        Ok(address) => (kind(address), "local-cloud"),
        Err(_) => ("hostname", "local-cloud"),
    };
    let port = authority.port_u16().unwrap_or(443);
    json!([[{"value": value, "type": kind, "scope": scope, "port": port}]])
}

fn kind(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "ipv4" } else { "ipv6" }
}
