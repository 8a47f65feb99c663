//! Authenticates each HTTP request, unless authentication is disabled.
//!
//! ```text
//! bearer token? ──yes──▶ in the cache? ──no──▶ rate-limited read barrier ─▶ Caller, 401 or 503
//!    │ no                   └─yes──▶ Caller
//!    ▼
//! valid client certificate? ──yes──▶ Caller
//!    └─no──▶ 401, except on public paths
//! ```
//!
//! A token takes precedence: a request with an invalid token fails even if its certificate is
//! valid. A JWT is looked up in the bindings instead of the cache.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::wire::{Code, Problem};
use auth::bindings::Mismatch;
use auth::identity::{AuthFailure, Caller, LookupRateExceeded, Principal, SIDECAR_TOKEN, Secret, Source};
use auth::tls::{ClientCertificate, Role};
use axum::extract::{FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, Version, header};
use axum::middleware::Next;
use axum::response::Response;
use input::secret::is_jwt;
use member::connection_limit::Permit;
use os::clock::wall_seconds;

use super::RouterState;
use super::exceeded::{Exceeded, RETRY_AFTER};
use super::idle::IdleTimer;
use super::reply::{problem, problem_as, record_refusal};
use crate::service::{Service, lookup_rate_exceeded, refused_credential, unauthenticated};

/// Paths that need no authentication. `/readyz` shows its details only to authenticated callers.
/// `/v1/join` checks an invitation itself.
const PUBLIC_PATHS: [&str; 4] = ["/v1/join", "/healthz", "/readyz", "/v1/openapi.json"];
/// Paths that a holder needs to keep its lease or to hand it over. A full member still serves them.
/// A client repeats its `hello` after a broken connection.
const HOLDER_PATHS: [&str; 5] = ["/v1/extend", "/v1/release", "/v1/jobs/finish", "/v1/hello", "/v1/session"];
/// The header with the id of the cluster that a request is meant for.
static CLUSTER_HEADER: HeaderName = HeaderName::from_static("tenure-cluster");
const SCHEME: &str = "bearer ";
/// How long a request with an unknown token waits for a leader, and for the cluster's first token.
/// This is shorter than a client's timeout for one endpoint.
const FIRST_TOKEN_WITHIN: Duration = Duration::from_millis(1_500);
const FIRST_TOKEN_POLL: Duration = Duration::from_millis(20);

/// Facts about the connection of a request.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionInfo {
    /// The client's address.
    pub(crate) peer: SocketAddr,
    /// The client certificate, if one was presented.
    pub(crate) presented: Option<Arc<ClientCertificate>>,
}

/// Extractor for the authenticated caller and the service.
pub(super) struct RequestContext {
    pub(super) service: Arc<Service>,
    pub(super) caller: Arc<Caller>,
}

impl FromRequestParts<RouterState> for RequestContext {
    type Rejection = Response;

    async fn from_request_parts(
        parts: &mut Parts,
        protocols: &RouterState,
    ) -> Result<RequestContext, Response> {
        let caller = parts.extensions.get::<Arc<Caller>>().cloned();
        let caller = caller.ok_or_else(|| problem(unauthenticated()))?;
        Ok(RequestContext { service: Arc::clone(&protocols.service), caller })
    }
}

/// Authenticates the request and passes it on, or rejects it.
pub(super) async fn authenticate(service: &Service, mut request: Request, next: Next) -> Response {
    let connection = request.extensions().get::<ConnectionInfo>().cloned();
    let peer = connection.as_ref().map(|connection| connection.peer);
    let presented = connection.and_then(|connection| connection.presented);
    // Public paths skip authentication, so that they never cause a read barrier.
    if is_public(request.uri().path()) {
        return next.run(request).await;
    }
    // Checked first, because another cluster's credential would only fail as `unauthenticated`.
    if is_misdirected(service, request.headers()) {
        let message = "this member is not in the cluster that Tenure-Cluster names. Nothing was done; check the \
             endpoints, or call GET /v1/hello without the header";
        let error = Problem::new(Code::BadRequest, message).in_field("Tenure-Cluster");
        return problem_as(StatusCode::MISDIRECTED_REQUEST, error);
    }
    let token = bearer(request.headers());
    let caller = match principal_of(service, token.as_deref(), peer, presented.as_deref()).await {
        Ok(principal) => service.access_control.admit(principal, peer),
        Err(AuthError::Unknown(why)) => {
            let error = refused_credential(&why);
            service.access_control.audit_auth_failure(peer, why);
            return challenge(error);
        }
        Err(AuthError::TooMany(why)) => return problem(lookup_rate_exceeded(&why)),
        Err(AuthError::NotYet) => {
            let message = if token.is_some_and(|token| is_jwt(token.trim())) {
                "this member does not have the JWT's key yet, and is asking the issuer: try again. `tenure \
                 status` shows if that fails"
            } else {
                "this member cannot authenticate requests yet: it has no leader, or the first token is \
                 being installed. A new cluster needs all its voters; try again, or use a client certificate"
            };
            return problem(Problem::new(Code::NoLeader, message).retry_after_ms(500));
        }
    };
    // This second check registers the credential's expiry with the cache.
    if let Err(error) = service.reauthenticate(&caller) {
        return challenge(error);
    }
    let version = request.version();
    let exceeded = count_connection(&request, &caller);
    let is_for_holders = is_for_holders(request.uri().path());
    // The connection must close after this request, to make room for the next holder.
    let is_last = exceeded.is_some() && is_for_holders;
    match exceeded {
        // `overflow::rejection` has let the request pass, and an operator's session stays open.
        Some(Exceeded::Member(_)) if !is_for_holders || caller.principal.is_privileged() => {}
        Some(exceeded) if is_for_holders => drop(request.extensions_mut().insert(exceeded)),
        Some(exceeded) => return closing(problem(exceeded.problem(RETRY_AFTER)), version),
        None => {}
    }
    if let Some(idle_timer) = request.extensions().get::<Arc<IdleTimer>>() {
        idle_timer.record_authentication();
    }
    // A session names its agent in its hello, and its header may be that of a WebSocket library.
    let agent = request.headers().get(header::USER_AGENT).and_then(|value| value.to_str().ok());
    let is_session = request.headers().contains_key(header::UPGRADE);
    if let Some(agent) = agent.filter(|agent| !is_session || agent.starts_with("tenure")) {
        caller.record_agent(agent);
    }
    let caller = Arc::new(caller);
    request.extensions_mut().insert(Arc::clone(&caller));
    let response = record_refusal(&caller, next.run(request).await);
    let is_upgraded = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    if is_last && !is_upgraded { closing(response, version) } else { response }
}

/// Counts the connection against the credential name. Returns the limit that it is beyond, if any.
fn count_connection(request: &Request, caller: &Caller) -> Option<Exceeded> {
    let permit = request.extensions().get::<Arc<Permit>>()?;
    permit.beyond().map(Exceeded::Member).or_else(|| permit.assign(caller).err().map(Exceeded::Credential))
}

/// Whether the request is meant for another cluster. A connection pool or a load balancer can
/// change servers unnoticed, so an HTTP client cannot rely on its `hello`.
fn is_misdirected(service: &Service, headers: &HeaderMap) -> bool {
    headers.get(&CLUSTER_HEADER).is_some_and(|id| {
        id.to_str().ok().and_then(|id| u128::from_str_radix(id, 16).ok()) != Some(service.identity().0)
    })
}

/// Whether a path needs no authentication.
pub(super) fn is_public(path: &str) -> bool {
    PUBLIC_PATHS.contains(&path)
}

/// Whether a path is served beyond the limits on connections.
pub(super) fn is_for_holders(path: &str) -> bool {
    HOLDER_PATHS.contains(&path)
}

/// Authenticates a request from local state only, without a read barrier for an unknown token.
pub(super) fn authenticate_locally(service: &Service, request: &Request) -> Option<Arc<Principal>> {
    if service.access_control.is_open() {
        return Some(Principal::anyone());
    }
    let presented = || request.extensions().get::<ConnectionInfo>()?.presented.clone();
    match bearer(request.headers()) {
        Some(token) if is_jwt(token.trim()) => by_jwt(service, &token).ok(),
        Some(token) => service.authenticate(&token).ok(),
        None => by_certificate(service, &*presented()?).ok(),
    }
}

/// Why a request was not authenticated.
pub(super) enum AuthError {
    /// The credential is missing or invalid.
    Unknown(AuthFailure),
    /// The rate limit for looking up unknown tokens is exceeded.
    TooMany(LookupRateExceeded),
    /// The member cannot verify the token yet.
    NotYet,
}

/// The principal of a request with this token, or else with this certificate.
pub(super) async fn principal_of(
    service: &Service,
    token: Option<&str>,
    peer: Option<SocketAddr>,
    presented: Option<&ClientCertificate>,
) -> Result<Arc<Principal>, AuthError> {
    if service.access_control.is_open() {
        // A development server may have taken the port of a sidecar that is down.
        if token.is_some_and(|token| is_of_sidecar(token) && service.authenticate(token).is_err()) {
            return Err(AuthError::Unknown(AuthFailure::OfSidecar));
        }
        return Ok(Principal::anyone());
    }
    match (token, presented) {
        (Some(token), _) => by_token(service, token, peer).await,
        (None, Some(presented)) => by_certificate(service, presented).map_err(AuthError::Unknown),
        (None, None) => Err(AuthError::Unknown(AuthFailure::Nothing)),
    }
}

fn is_of_sidecar(token: &str) -> bool {
    token.parse::<Secret>().is_ok_and(|secret| secret.id() == SIDECAR_TOKEN)
}

/// Authenticates a bearer token.
///
/// A new token may not have been replicated here yet, so an unknown token is looked up again after
/// a read barrier. The lookup also waits for a new cluster to install its first token. Lookups are
/// rate-limited because a barrier is work for the whole cluster.
pub(super) async fn by_token(
    service: &Service,
    token: &str,
    peer: Option<SocketAddr>,
) -> Result<Arc<Principal>, AuthError> {
    if is_jwt(token.trim()) {
        return by_jwt(service, token).map_err(|why| match service.access_control.check_lookup_rate(peer) {
            Err(exceeded) => AuthError::TooMany(exceeded),
            Ok(()) if why == Mismatch::KeyPending => AuthError::NotYet,
            Ok(()) => AuthError::Unknown(AuthFailure::Unbound(why)),
        });
    }
    match service.access_control.cache.authenticate(token) {
        Err(AuthFailure::NoSuch(_)) => {}
        result => return result.map_err(AuthError::Unknown),
    }
    let local = &service.access_control.local;
    if let Some(principal) = local.find(token) {
        return Ok(principal);
    }
    service.access_control.check_lookup_rate(peer).map_err(AuthError::TooMany)?;
    if let Some(principal) = local.look_up(token).await.map_err(|_| AuthError::NotYet)? {
        return Ok(principal);
    }
    let until = Instant::now() + FIRST_TOKEN_WITHIN;
    loop {
        match service.authenticate(token) {
            Err(AuthFailure::NoSuch(_)) => {}
            result => return result.map_err(AuthError::Unknown),
        }
        // Read the flag before the barrier. If the flag says that the first token is installed, the
        // barrier then makes that token visible here.
        // Without a leader, the barrier would outlast the client's timeout, and this member would
        // seem unreachable.
        if !service.waits_for_first_token() && service.status().leader.is_some() {
            service.barrier().await.map_err(|_| AuthError::NotYet)?;
            return service.authenticate(token).map_err(AuthError::Unknown);
        }
        if Instant::now() > until {
            return Err(AuthError::NotYet);
        }
        tokio::time::sleep(FIRST_TOKEN_POLL).await;
    }
}

fn by_jwt(service: &Service, token: &str) -> Result<Arc<Principal>, Mismatch> {
    let now = u64::try_from(wall_seconds()).unwrap_or_default();
    let (found, until) = service.access_control.bindings.of_jwt(token.trim(), now)?;
    let principal = Principal::certified(found.role, found.namespace, &found.name, until);
    Ok(Arc::new(Principal { source: Source::Jwt { until }, ..principal }))
}

/// The principal of a client certificate. The certificate was verified in the handshake, but may
/// have expired since.
fn by_certificate(service: &Service, presented: &ClientCertificate) -> Result<Arc<Principal>, AuthFailure> {
    let until = presented.until;
    if u64::try_from(wall_seconds()).is_ok_and(|now| now > until) {
        return Err(AuthFailure::CertificateExpired);
    }
    if let (None, Some((leaf, cas))) = (&presented.name, presented.bindable.as_deref()) {
        let found =
            service.access_control.bindings.of_certificate(leaf, cas).map_err(AuthFailure::Unbound)?;
        return Ok(Arc::new(Principal::certified(found.role, found.namespace, &found.name, until)));
    }
    let name = presented.name.as_ref().ok_or(AuthFailure::Nameless)?;
    match &name.role {
        _ if !service.accepts_certificates_of(name.cluster) => Err(AuthFailure::Nameless),
        Role::Operator(who) => Ok(Arc::new(Principal::certified(lease::Role::Operator, None, who, until))),
        Role::Client { role, namespace, who } => {
            Ok(Arc::new(Principal::certified(*role, namespace.as_deref(), who, until)))
        }
        Role::Member(_) | Role::ClientCa | Role::PeerCa => Err(AuthFailure::Nameless),
    }
}

/// The bearer token of a request. Any other `Authorization` scheme yields an invalid token.
fn bearer(headers: &HeaderMap) -> Option<String> {
    let value = headers.get(header::AUTHORIZATION)?;
    let text = String::from_utf8_lossy(value.as_bytes()).into_owned();
    let is_bearer = text.get(..SCHEME.len()).is_some_and(|scheme| scheme.eq_ignore_ascii_case(SCHEME));
    Some(if is_bearer { text[SCHEME.len()..].to_owned() } else { String::new() })
}

/// Makes `response` the last of an HTTP/1 connection.
fn closing(mut response: Response, version: Version) -> Response {
    if version != Version::HTTP_2 {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

fn challenge(why: Problem) -> Response {
    let mut response = problem(why);
    response
        .headers_mut()
        .insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"tenure\""));
    response
}
