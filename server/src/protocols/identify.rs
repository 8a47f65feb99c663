//! Who asks, at each request: by a bearer token, or by the certificate that the connection came with, or because nobody is asked.
//!
//! ```text
//! Authorization: Bearer … ──good──▶ Caller        one that is there decides: a bad token is not made good by a certificate
//!          │ not known: the cluster is asked, so often and no more ─▶ Caller, 401, or 503 where too many come
//!          none ─▶ certificate that is not over ───▶ Caller
//!                   none ─▶ 401, except for the few paths that tell nothing of leases
//! ```

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::{Code, Problem};
use axum::extract::{FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use tokio::sync::oneshot;

use super::RouterState;
use super::reply::problem;
use crate::identity::{Caller, Principal, Source, TooMany, Unknown};
use crate::service::{Service, not_looked_for, unauthenticated};
use crate::tls::{Name, Role, wall_seconds};

/// Paths that anyone may ask for: whether the process lives, whether the member is ready, and how to ask. `/readyz` says why it is not
/// only to those who are known.
const FOR_ANYONE: [&str; 3] = ["/healthz", "/readyz", "/v1/openapi.json"];
const SCHEME: &str = "bearer ";
/// How long whoever comes with a token that is not known waits for the first of all to be set up: less than a client's patience with
/// one endpoint. And how often it is looked.
const FIRST_TOKEN_WITHIN: Duration = Duration::from_millis(1_500);
const FIRST_TOKEN_LOOK: Duration = Duration::from_millis(20);

/// How a request's connection came.
#[derive(Clone, Debug)]
pub(crate) struct Arrived {
    /// From where.
    pub(crate) peer: SocketAddr,
    /// What stands in the certificate that it presented, where it did.
    pub(crate) presented: Option<Arc<Presented>>,
}

/// What stands in a certificate.
#[derive(Debug)]
pub(crate) struct Presented {
    /// Whose it is; none where it names nobody.
    pub(crate) name: Option<Name>,
    /// The last second in which it is good, since 1970.
    pub(crate) until: u64,
}

/// Who asks, and whom.
pub(super) struct Asking {
    pub(super) service: Arc<Service>,
    pub(super) caller: Arc<Caller>,
}

impl FromRequestParts<RouterState> for Asking {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, protocols: &RouterState) -> Result<Asking, Response> {
        let caller = parts.extensions.get::<Arc<Caller>>().cloned();
        let caller = caller.ok_or_else(|| problem(unauthenticated()))?;
        Ok(Asking { service: Arc::clone(&protocols.service), caller })
    }
}

/// Finds out who asks, and lets nobody on who is not known.
pub(super) async fn identify(
    State(protocols): State<RouterState>,
    mut request: Request,
    next: Next,
) -> Response {
    let arrived = request.extensions().get::<Arrived>().cloned();
    let peer = arrived.as_ref().map(|arrived| arrived.peer);
    let presented = arrived.and_then(|arrived| arrived.presented);
    // Before anybody is looked for: what is for anyone costs no read, whatever it comes with.
    let known = match is_for_anyone(request.uri().path()) {
        true => return next.run(request).await,
        false => known(&protocols.service, request.headers(), peer, presented.as_deref()).await,
    };
    match known {
        Ok(principal) => {
            let caller = protocols.service.access_control.admit(principal, peer);
            // Looked at again, since it was known a moment ago: from here on its end is waited for.
            if !protocols.service.access_control.knows(&caller) {
                return refused();
            }
            request.extensions_mut().insert(Arc::new(caller));
        }
        Err(Stranger::Unknown(why)) => {
            let has_expired = matches!(why, Unknown::Over);
            protocols.service.access_control.turned_away(peer, why);
            return if has_expired { expired() } else { refused() };
        }
        Err(Stranger::TooMany(why)) => return problem(not_looked_for(&why)),
        Err(Stranger::NotYet) => {
            let message = "this member cannot tell yet who may come: it has no leader, or the first token is being set up; try again";
            return problem(Problem::new(Code::NoLeader, message).retry_after_ms(500));
        }
    }
    next.run(request).await
}

/// Whether anyone may ask for a path.
pub(super) fn is_for_anyone(path: &str) -> bool {
    FOR_ANYONE.contains(&path)
}

/// Who asks, by what this member knows now: the cluster is not asked after a token that is not known.
pub(super) fn known_here(service: &Service, request: &Request) -> Option<Arc<Principal>> {
    if service.access_control.is_open() {
        return Some(Principal::anyone());
    }
    let presented = || request.extensions().get::<Arrived>()?.presented.clone();
    match bearer(request.headers()) {
        Some(token) => service.authenticate(&token).ok(),
        None => by_certificate(service, &*presented()?).ok(),
    }
}

/// Why somebody was not let in.
pub(super) enum Stranger {
    /// They are not known.
    Unknown(Unknown),
    /// Too many like them have come to ask the cluster after each.
    TooMany(TooMany),
    /// It cannot be told yet.
    NotYet,
}

async fn known(
    service: &Service,
    headers: &HeaderMap,
    peer: Option<SocketAddr>,
    presented: Option<&Presented>,
) -> Result<Arc<Principal>, Stranger> {
    if service.access_control.is_open() {
        return Ok(Principal::anyone());
    }
    match (bearer(headers), presented) {
        (Some(token), _) => by_token(service, &token, peer).await,
        (None, Some(presented)) => by_certificate(service, presented).map_err(Stranger::Unknown),
        (None, None) => Err(Stranger::Unknown(Unknown::Nothing)),
    }
}

/// A token that was made a moment ago may not have come here: what a barrier brings decides. Nor may the first of all, which a new
/// cluster sets up within a moment of its first leader. A barrier is work for the whole cluster, and whoever has no good token shall not
/// make much of it: so often they are looked for, and no more.
pub(super) async fn by_token(
    service: &Service,
    token: &str,
    peer: Option<SocketAddr>,
) -> Result<Arc<Principal>, Stranger> {
    match service.access_control.directory.authenticate(token) {
        Err(Unknown::NoSuch(_)) => {}
        known => return known.map_err(Stranger::Unknown),
    }
    service.access_control.may_look_for(peer).map_err(Stranger::TooMany)?;
    let until = Instant::now() + FIRST_TOKEN_WITHIN;
    loop {
        match service.authenticate(token) {
            Err(Unknown::NoSuch(_)) => {}
            known => return known.map_err(Stranger::Unknown),
        }
        // Asked before the barrier: what is set up by now is seen behind it.
        let waits = service.waits_for_first_token();
        let (sender, passed) = oneshot::channel();
        service.barrier(move |passed| _ = sender.send(passed.is_ok()));
        let passed = matches!(passed.await, Ok(true));
        match () {
            () if passed && !waits => return service.authenticate(token).map_err(Stranger::Unknown),
            () if Instant::now() > until || !waits => return Err(Stranger::NotYet),
            () => tokio::time::sleep(FIRST_TOKEN_LOOK).await,
        }
    }
}

/// The principal that a certificate's name stands for. It was looked at when the connection began, and its time may be over since.
fn by_certificate(service: &Service, presented: &Presented) -> Result<Arc<Principal>, Unknown> {
    let until = presented.until;
    if u64::try_from(wall_seconds()).is_ok_and(|now| now > until) {
        return Err(Unknown::Over);
    }
    let name = presented.name.as_ref().ok_or(Unknown::Nameless)?;
    match &name.role {
        _ if !service.goes_on_from(name.cluster) => Err(Unknown::Nameless),
        Role::Operator(who) => Ok(Arc::new(Principal::certified(lease::Role::Operator, None, who, until))),
        Role::Client { role: lease::Role::Unit, namespace: Some(namespace), who } => {
            Ok(Arc::new(Principal::unit(who, namespace, Source::Certificate { until })))
        }
        Role::Client { role, namespace, who } => {
            Ok(Arc::new(Principal::certified(*role, namespace.as_deref(), who, until)))
        }
        Role::Member(_) | Role::ClientCa | Role::PeerCa => Err(Unknown::Nameless),
    }
}

/// The token that a request shows; an `Authorization` of another kind is none that is good.
fn bearer(headers: &HeaderMap) -> Option<String> {
    let value = headers.get(header::AUTHORIZATION)?;
    let text = String::from_utf8_lossy(value.as_bytes()).into_owned();
    let is_bearer = text.get(..SCHEME.len()).is_some_and(|scheme| scheme.eq_ignore_ascii_case(SCHEME));
    Some(if is_bearer { text[SCHEME.len()..].to_owned() } else { String::new() })
}

fn refused() -> Response {
    unknown(unauthenticated())
}

/// The cause is told here: whoever presented the certificate can read its end.
fn expired() -> Response {
    let message = "the client's certificate has expired by this member's clock, and there is no token: come with a new one, or with a token \
                   (--token-file, TENURE_TOKEN, or Authorization: Bearer)";
    unknown(Problem::new(Code::Unauthenticated, message))
}

fn unknown(why: Problem) -> Response {
    let mut response = problem(why);
    response
        .headers_mut()
        .insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"tenure\""));
    response
}
