//! Dispatches a request to its method.
//!
//! If the URL names an invalid model, every call fails. Before login, only the `Admin` facade
//! exists. After login, the checks run in this order: facade and version, connection kind, method,
//! kind of caller, parameters.

use std::pin::Pin;
use std::sync::Arc;

use futures_util::FutureExt as _;
use lease::{JUJU_CALLS_MAX, Quoted};
use serde_json::json;

use super::codec::{MalformedFrame, Request, read, write};
use super::connection::{Connection, Identity, Target};
use super::errors::{Error, MethodResult, NOT_IMPLEMENTED, no_model};
use super::facades::{Method, facade_of, method_of};
use super::service::Service;
use super::{leadership, login, pins, singular};

/// A call in flight, which yields the text of its response. It does nothing until it is polled.
pub type PendingResponse = Pin<Box<dyn Future<Output = String> + Send>>;

/// The response to a request.
pub enum Response {
    /// The text to send now.
    Ready(String),
    /// The call has to wait.
    Pending(PendingResponse),
}

/// Handles a text frame on a connection that has `in_flight` pending responses. Returns `None` if
/// the frame is itself a response.
///
/// # Errors
/// The frame is malformed, and the connection must be closed.
pub fn respond<S: Service>(
    connection: &Arc<Connection<S>>,
    text: &str,
    in_flight: usize,
) -> Result<Option<Response>, MalformedFrame> {
    let Some(mut request) = read(text)? else { return Ok(None) };
    let response = match (&connection.target, connection.identity()) {
        (Target::Unknown(uuid), _) => Err(no_model(uuid)),
        (_, None) => begin_admin(connection, &mut request),
        (_, Some(identity)) => begin_authenticated(connection, identity, &mut request),
    };
    Ok(Some(match response {
        // The limit does not apply to immediate responses: an agent must always be able to ping.
        Ok(Response::Pending(_)) if in_flight >= JUJU_CALLS_MAX => {
            audit_overload(connection, &request);
            ready(&Err(too_many_calls()), &request)
        }
        Ok(response) => response,
        Err(error) => ready(&Err(error), &request),
    }))
}

fn ready(answer: &MethodResult, request: &Request) -> Response {
    Response::Ready(write(request.id, request.spelling, answer))
}

fn pending(call: impl Future<Output = MethodResult> + Send + 'static, request: &Request) -> Response {
    let (id, spelling) = (request.id, request.spelling);
    // Use `map`, because an async block would store the future `call` twice.
    Response::Pending(Box::pin(call.map(move |answer| write(id, spelling, &answer))))
}

fn begin_admin<S: Service>(
    connection: &Arc<Connection<S>>,
    request: &mut Request,
) -> Result<Response, Error> {
    match (request.facade.as_str(), request.version, request.method.as_str()) {
        ("Admin", 3, "Login") => {
            let params = request.params()?;
            connection.begin_login()?;
            Ok(pending(login::login(Arc::clone(connection), params), request))
        }
        ("Admin", 3, "RedirectInfo") => Err(Error::plain("not redirected")),
        ("Admin", 3, _) => Err(no_method(request)),
        _ => Err(no_facade(request)),
    }
}

/// Audits a change that exceeded the limit of calls in flight. A bulk call gets one entry.
fn audit_overload<S: Service>(connection: &Connection<S>, request: &Request) {
    let method = facade_of(request).and_then(|facade| method_of(facade, request));
    let Some(((change, kind), identity)) = method.and_then(Method::change).zip(connection.identity()) else {
        return;
    };
    let namespace = connection.namespace(kind);
    connection.service.audit_overload(&identity.caller, change, namespace.as_deref());
}

fn begin_authenticated<S: Service>(
    connection: &Arc<Connection<S>>,
    identity: Arc<Identity<S>>,
    request: &mut Request,
) -> Result<Response, Error> {
    let facade = facade_of(request).ok_or_else(|| no_facade(request))?;
    if !facade.everywhere && connection.target == Target::Controller {
        let message = format!("facade {} not supported for controller API connection", Quoted(facade.name));
        return Err(Error::new(message, "not supported"));
    }
    let method = method_of(facade, request).ok_or_else(|| no_method(request))?;
    if !method.serves(&identity.tag) {
        return Err(Error::permission_denied());
    }
    let context = (Arc::clone(connection), identity);
    Ok(match method {
        Method::ClaimLeadership => pending(leadership::claim(context, request.params()?), request),
        Method::WaitLeadership => {
            pending(leadership::block_until_released(context, request.params()?), request)
        }
        Method::ClaimSingular => pending(singular::claim(context, request.params()?), request),
        Method::WaitSingular => pending(singular::wait(context, request.params()?), request),
        Method::Pin => pending(pins::pin(context, request.params()?), request),
        Method::Unpin => pending(pins::unpin(context, request.params()?), request),
        Method::ListPins => pending(pins::pinned(context), request),
        Method::Ping => {
            connection.ping();
            ready(&Ok(json!({})), request)
        }
    })
}

fn no_facade(request: &Request) -> Error {
    let facade = Quoted(&request.facade);
    let message = match request.version {
        0 => format!("unknown object type {facade}"),
        version => format!("unknown version ({version}) of interface {facade}"),
    };
    Error::new(message, NOT_IMPLEMENTED)
}

fn no_method(request: &Request) -> Error {
    let (facade, method) = (lease::EscapedText(&request.facade), lease::EscapedText(&request.method));
    let message =
        format!("no such request - method {facade}({}).{method} is not implemented", request.version);
    Error::new(message, NOT_IMPLEMENTED)
}

/// The error for a call that exceeds the limit of calls in flight.
fn too_many_calls() -> Error {
    let message =
        format!("there are {JUJU_CALLS_MAX} calls under way on this connection, the limit: await some first");
    Error::new(message, "try again")
}
