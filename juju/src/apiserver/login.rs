//! `Admin.Login`. The client sends a tag, and a Tenure token as its password. The token must match
//! the tag:
//!
//! | tag | token's role | name | namespace |
//! |---|---|---|---|
//! | `unit-mysql-0` | unit | `mysql/0` | `application-leadership:UUID` |
//! | `machine-0`, `controller-0` | unit | the tag | `singular-controller:UUID` |
//! | `machine-0`, to pin | app-admin | the tag | `application-leadership:UUID`, or all |
//! | `application-mysql` | app-admin | `mysql` | `application-leadership:UUID`, or all |
//! | `user-bob` | any except unit | `bob` | either, or all |
//! | any of these | operator | any | either, or all |
//!
//! The service still authorizes each call. Without authentication (`--dev`), any password works.
//! Nonces are not needed, because each machine has its own token.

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

/// The Juju version that is reported. Clients require one that they can parse.
const SERVER_VERSION: &str = "2.5.1";

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(super) struct Asks {
    auth_tag: String,
    credentials: String,
}

/// Executes a login after `begin_login`, and calls `end_login` whatever the outcome.
pub(super) async fn login<S: Service>(line: Arc<Connection<S>>, asks: Asks) -> Answer {
    let known = known(&line, asks).await;
    let result = known.as_ref().map(|known| welcome(&line, known)).map_err(Error::clone);
    line.end_login(known.ok());
    // A throttled client gets more time to log in. A rejected client does not.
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

/// Whether any token exists for the connection's model. If not, the login fails with
/// `model not found`, and a machine agent retries. After `unauthorized access`, it would assume
/// that its machine was removed, and uninstall itself.
fn is_model_known<S: Service>(line: &Connection<S>) -> bool {
    let namespaces = [Space::Leadership, Space::Singular].map(|space| line.namespace(space));
    namespaces.iter().flatten().any(|namespace| line.service.has_tokens(namespace))
}

/// Whether the principal may log in with this tag on this connection.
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

/// A user's name without the default domain `@local`.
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

/// The controller's addresses. Lists only the one that the client used, because a member does not
/// know the client addresses of the others.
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
