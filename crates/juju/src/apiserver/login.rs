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

use super::connection::{Connection, Identity};
use super::errors::{Error, MethodResult, no_model};
use super::facades::offered;
use super::secretary::LeaseKind;
use super::service::{LoginError, Principal, Service};
use super::tags::{self, Tag};

/// The Juju version in the login response. Clients reject a version that they cannot parse.
const SERVER_VERSION: &str = "2.5.1";

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(super) struct LoginParams {
    auth_tag: String,
    credentials: String,
}

/// Executes a login after `begin_login`, and calls `end_login` whatever the outcome.
pub(super) async fn login<S: Service>(connection: Arc<Connection<S>>, params: LoginParams) -> MethodResult {
    let identity = identity(&connection, params).await;
    let result =
        identity.as_ref().map(|identity| login_response(&connection, identity)).map_err(Error::clone);
    connection.end_login(identity.ok());
    // A throttled client gets more time to log in. A rejected client does not.
    if result == Err(Error::try_again()) {
        connection.ping();
    }
    result
}

async fn identity<S: Service>(connection: &Connection<S>, params: LoginParams) -> Result<Identity<S>, Error> {
    let tag = Tag::parse(&params.auth_tag);
    // The login counts as in progress until this function returns.
    let _permit = match tag {
        Some(Tag::User(_)) => None,
        _ => Some(connection.service.admit_login().await.ok_or_else(Error::try_again)?),
    };
    let tag = tag.ok_or_else(|| tags::invalid(&params.auth_tag))?;
    // Models and controllers cannot log in, even with authentication turned off.
    if matches!(tag, Tag::Model(_) | Tag::Controller(_)) {
        return Err(Error::unknown_entity());
    }
    match connection
        .service
        .log_in(&params.credentials, |principal| may_log_in(connection, &tag, principal))
        .await
    {
        Ok((caller, role)) => Ok(Identity { tag, caller, role }),
        Err(LoginError::Unavailable) => Err(Error::try_again()),
        Err(LoginError::Rejected) => match connection.model().filter(|_| !is_model_known(connection)) {
            Some(uuid) => Err(no_model(&Quoted(uuid).to_string())),
            None => Err(Error::unknown_entity()),
        },
    }
}

/// Whether any token exists for the connection's model. If none does, the login fails with
/// `model not found`, which a machine agent retries. The error `unauthorized access` would make the
/// agent assume that its machine was removed, and uninstall itself.
fn is_model_known<S: Service>(connection: &Connection<S>) -> bool {
    let namespaces = [LeaseKind::Leadership, LeaseKind::Singular].map(|kind| connection.namespace(kind));
    namespaces.iter().flatten().any(|namespace| connection.service.has_tokens(namespace))
}

/// Whether the principal may log in with this tag on this connection.
fn may_log_in<S: Service>(connection: &Connection<S>, tag: &Tag, principal: Principal<'_>) -> bool {
    let own = principal.namespace;
    let is_of = |kind| own.is_some() && own == connection.namespace(kind).as_deref();
    let is_within = |kind| own.is_none() || is_of(kind);
    let is_named = |name: &str| principal.name == name;
    match (tag, principal.role) {
        (_, Role::Operator) => is_within(LeaseKind::Leadership) || is_within(LeaseKind::Singular),
        (Tag::Unit(name), Role::Unit) => is_named(name) && is_of(LeaseKind::Leadership),
        (Tag::Machine(_) | Tag::ControllerAgent(_), Role::Unit) => {
            is_named(&tag.to_string()) && is_of(LeaseKind::Singular)
        }
        (Tag::Machine(_), Role::AppAdmin) => is_named(&tag.to_string()) && is_within(LeaseKind::Leadership),
        (Tag::Application(name), Role::AppAdmin) => is_named(name) && is_within(LeaseKind::Leadership),
        (Tag::User(name), Role::Reader | Role::AppAdmin | Role::Auditor) => {
            is_named(local(name)) && (is_within(LeaseKind::Leadership) || is_within(LeaseKind::Singular))
        }
        _ => false,
    }
}

/// A user's name without the default domain `@local`.
fn local(user: &str) -> &str {
    user.strip_suffix("@local").unwrap_or(user)
}

fn login_response<S: Service>(connection: &Connection<S>, identity: &Identity<S>) -> Value {
    let mut result = json!({
        "servers": servers(connection),
        "controller-tag": format!("controller-{}", connection.controller),
        "server-version": SERVER_VERSION,
        "facades": offered(&connection.target),
    });
    if let Some(uuid) = connection.model() {
        result["model-tag"] = json!(format!("model-{uuid}"));
    }
    if let Tag::User(name) = &identity.tag {
        result["user-info"] = user_info(name, identity, connection.model().is_some());
    }
    result
}

fn user_info<S: Service>(name: &str, identity: &Identity<S>, in_model: bool) -> Value {
    let (controller, model) = match identity.role {
        Role::Operator => ("superuser", "admin"),
        Role::AppAdmin => ("login", "write"),
        _ => ("login", "read"),
    };
    json!({
        "display-name": local(name),
        "identity": identity.tag.to_string(),
        "controller-access": controller,
        "model-access": if in_model { model } else { "" },
    })
}

/// One list of addresses for each member. The address that the client used comes first.
fn servers<S: Service>(connection: &Connection<S>) -> Vec<Value> {
    let mut servers = Vec::new();
    for address in connection.host.iter().chain(&connection.service.other_members()) {
        if let Some(server) = server(address).filter(|server| !servers.contains(server)) {
            servers.push(server);
        }
    }
    servers
}

fn server(address: &str) -> Option<Value> {
    let authority: Authority = address.parse().ok()?;
    let value = authority.host().trim_start_matches('[').trim_end_matches(']');
    let (kind, scope) = match value.parse::<IpAddr>() {
        Ok(address) if address.is_loopback() => (kind(address), "local-machine"),
        Ok(address) => (kind(address), "local-cloud"),
        Err(_) => ("hostname", "local-cloud"),
    };
    let port = authority.port_u16().unwrap_or(443);
    Some(json!([{"value": value, "type": kind, "scope": scope, "port": port}]))
}

fn kind(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "ipv4" } else { "ipv6" }
}
