//! Takes a request from its path to the function that serves it, and counts the call.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use axum::http::{self, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use tokio::time::Instant;
use tonic::Code;

use crate::call::{Call, Port};
use crate::error::Error;
use crate::method::{self, Method};
use crate::service::{Contact, Service};
use crate::transport::charge::Charge;
use crate::transport::format::Format;
use crate::transport::metadata;
use crate::transport::requests::{ANONYMOUS_BODY_TIMEOUT, Requests};
use crate::transport::responses::{self, Responses};
use crate::wire::Empty;
use crate::{cluster, kv, leases, locks, login, probes, watch};

/// All routes of the etcd port: gRPC, the JSON gateway, `/version` and the probes.
pub fn router<S: Service>(service: Arc<S>) -> Router {
    probes::routes::<S>()
        .route("/version", get(|| async { cluster::version() }))
        .fallback(serve::<S>)
        .with_state(Arc::new(Port::new(service)))
}

/// A call's successful response.
enum Reply {
    Single(Bytes),
    Stream(Responses),
}

async fn serve<S: Service>(State(port): State<Arc<Port<S>>>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let path = parts.uri.path();
    let is_grpc =
        parts.headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"application/grpc"));
    let (path, method, format) = match path.strip_prefix("/v3/").or_else(|| path.strip_prefix("/v3beta/")) {
        Some(path) => {
            let method = Method::of_json(path);
            (
                path,
                method,
                if method.is_some_and(Method::streams) { Format::JsonStream } else { Format::Json },
            )
        }
        None if is_grpc => (path, Method::of_grpc(path), Format::Grpc),
        None => return not_found(),
    };
    if format != Format::Grpc && method.is_none() && method::alternative(path).is_none() {
        return not_found();
    }
    if parts.method != http::Method::POST {
        return (StatusCode::METHOD_NOT_ALLOWED, [(http::header::ALLOW, "POST")], "use POST\n")
            .into_response();
    }
    let name = method.map_or(method::UNSUPPORTED, Method::name);
    let mut counter = Counter { service: Arc::clone(&port.service), method: name, code: Code::Cancelled };
    let mut requests = Requests::new(format, body);
    let reply = match method {
        Some(method) => dispatch(port, method, format, &parts, &mut requests).await,
        None => {
            let advice =
                method::alternative(path).unwrap_or("docs/reference/etcd.md lists the supported calls");
            Err(Error::Unsupported(format!("this call is not supported: {advice}")))
        }
    };
    match reply {
        Ok(Reply::Single(message)) => {
            counter.set(Code::Ok);
            responses::single(format, message)
        }
        Ok(Reply::Stream(stream)) => responses::streamed(format, counter.after(stream)),
        Err(error) => {
            counter.set(error.code());
            // The client of a gRPC stream does not end its body.
            if format != Format::Grpc || method.is_some_and(|method| !method.streams()) {
                requests.discard().await;
            }
            responses::failed(format, &error)
        }
    }
}

async fn dispatch<S: Service>(
    port: Arc<Port<S>>,
    method: Method,
    format: Format,
    parts: &Parts,
    requests: &mut Requests,
) -> Result<Reply, Error> {
    let deadline = Instant::now() + metadata::timeout(&parts.headers);
    let anonymous = deadline.min(Instant::now() + ANONYMOUS_BODY_TIMEOUT);
    let message = match method {
        Method::Authenticate => {
            format.encode(&login::log_in(&port, parts, requests.only(anonymous).await?).await?)
        }
        Method::AuthStatus => {
            requests.only::<Empty>(anonymous).await?;
            format.encode(&cluster::auth_status(&port))
        }
        Method::MemberList => {
            requests.only::<Empty>(anonymous).await?;
            format.encode(&cluster::members(&port, parts))
        }
        _ => {
            let caller = login::caller(&port, parts, format).await?;
            let requires_leader = metadata::requires_leader(&parts.headers);
            // A keep-alive stream that a short stall has ended must not fail for good when it returns.
            if requires_leader
                && method != Method::LeaseKeepAlive
                && port.service.contact() != Contact::Normal
            {
                return Err(Error::NoLeader);
            }
            let charge = Charge::new(&port.requests);
            let call = Call { port, caller, format, charge, deadline, requires_leader };
            return if method.streams() {
                open_stream(&call, method, requests).await.map(Reply::Stream)
            } else {
                answer(&call, method, requests).await.map(Reply::Single)
            };
        }
    };
    Ok(Reply::Single(message.into()))
}

async fn answer<S: Service>(call: &Call<S>, method: Method, requests: &mut Requests) -> Result<Bytes, Error> {
    let deadline = call.deadline;
    requests.allow_large(&call.charge);
    match method {
        Method::Range => kv::range(call, requests.only(deadline).await?).await,
        Method::Put => kv::put(call, requests.only(deadline).await?).await,
        Method::DeleteRange => kv::delete(call, requests.only(deadline).await?).await,
        Method::Txn => kv::txn(call, requests.only(deadline).await?).await,
        Method::LeaseGrant => leases::grant(call, requests.only(deadline).await?).await,
        Method::LeaseRevoke => leases::revoke(call, requests.only(deadline).await?).await,
        Method::LeaseTimeToLive => leases::time_to_live(call, requests.only(deadline).await?).await,
        Method::Lock => locks::lock(call, requests.only(deadline).await?).await,
        Method::Unlock => locks::unlock(call, requests.only(deadline).await?).await,
        Method::Campaign => locks::campaign(call, requests.only(deadline).await?).await,
        Method::Proclaim => locks::proclaim(call, requests.only(deadline).await?).await,
        Method::Leader => locks::leader(call, requests.only(deadline).await?).await,
        Method::Resign => locks::resign(call, requests.only(deadline).await?).await,
        _ => {
            requests.only::<Empty>(deadline).await?;
            match method {
                Method::LeaseLeases => leases::list(call).await,
                Method::Status => cluster::status(call),
                // Compact, Defragment and Alarm.
                _ => cluster::do_nothing(call),
            }
        }
    }
}

async fn open_stream<S: Service>(
    call: &Call<S>,
    method: Method,
    requests: &mut Requests,
) -> Result<Responses, Error> {
    let mut responses = match method {
        Method::Watch => watch::serve(call, requests)?,
        Method::LeaseKeepAlive => leases::keep_alive::serve(call, requests)?,
        _ => locks::observe::serve(call, &requests.only(call.deadline).await?)?,
    };
    if call.format == Format::Grpc {
        return Ok(responses);
    }
    // An early error must set the HTTP status. Patroni takes a keep-alive with status 200 and no TTL
    // for a lost lease.
    let first = responses.next().await.transpose()?;
    let has_ended = first.is_none();
    Ok(if has_ended { stream::empty().boxed() } else { stream::iter(first.map(Ok)).chain(responses).boxed() })
}

fn not_found() -> Response {
    (StatusCode::NOT_FOUND, "not found: this port serves etcd's v3 API, over gRPC and under /v3/\n")
        .into_response()
}

/// Counts a call when it ends, also if its client goes away.
struct Counter<S: Service> {
    service: Arc<S>,
    method: &'static str,
    code: Code,
}

impl<S: Service> Counter<S> {
    fn set(&mut self, code: Code) {
        self.code = code;
    }

    /// Counts the call at the end of `responses`.
    fn after(self, responses: Responses) -> Responses {
        Box::pin(stream::unfold(Some((self, responses)), |state| async move {
            let (mut counter, mut responses) = state?;
            match responses.next().await {
                Some(Ok(message)) => Some((Ok(message), Some((counter, responses)))),
                last => {
                    let error = last.and_then(Result::err);
                    counter.set(error.as_ref().map_or(Code::Ok, Error::code));
                    Some((Err(error?), None))
                }
            }
        }))
    }
}

impl<S: Service> Drop for Counter<S> {
    fn drop(&mut self) {
        self.service.count_call(self.method, self.code.into());
    }
}
