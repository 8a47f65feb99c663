//! HTTP handlers for invitations, and for the machines that join with them.

use std::net::SocketAddr;
use std::sync::Arc;

use api::wire::{Code, ErrorBody, InvitationChange, Invitations, Problem};
use auth::https::AnyError;
use auth::identity::{AuditOutcome, AuthFailure, CallPermit, Operation, Scope};
use auth::tls::fingerprints;
use axum::extract::{FromRequest, Request, State};
use axum::response::Response;
use member::config::Config;
use member::setup::join::{JoinRequest, JoinResponse, callback};

use super::body::Body;
use crate::protocols::RouterState;
use crate::protocols::authentication::{ConnectionInfo, RequestContext};
use crate::protocols::reply::{json_or_problem, problem};
use crate::service::{Applicant, InvitationService, lookup_rate_exceeded, unanswered};

/// List the invitations of new members.
#[utoipa::path(
    get, path = "/v1/invitations", operation_id = "list_invitations", tag = "operator",
    responses(
        (status = 200, description = "The invitations", body = Invitations),
        (status = 409, description = "`members`: the certificates are not managed", body = ErrorBody),
    )
)]
pub(super) async fn list(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    let listed = async {
        context.service.permit(&context.caller, Operation::Members, Scope::Cluster)?;
        let ca = read_files(&protocols, own_ca).await?;
        context.service.barrier().await?;
        Ok(Invitations { invitations: invitations(&protocols).list(), ca })
    };
    json_or_problem(listed.await)
}

/// Create or revoke an invitation. Its secret gives access to the keys of the CAs.
#[utoipa::path(
    post, path = "/v1/invitations", operation_id = "change_invitations", tag = "operator", request_body = InvitationChange,
    responses(
        (status = 200, description = "The invitations after the change", body = Invitations),
        (status = 409, description = "`members`: the message names the rule; `version`", body = ErrorBody),
    )
)]
pub(super) async fn change(
    State(protocols): State<RouterState>,
    context: RequestContext,
    Body(change): Body<InvitationChange>,
) -> Response {
    let about = match &change {
        InvitationChange::Create { id, invitees, .. } => {
            format!("create invitation {id:.16} for {invitees:?}")
        }
        InvitationChange::Revoke { id } => format!("revoke invitation {id:.16}"),
    };
    let permit = match context.service.permit(&context.caller, Operation::ChangeMembers, Scope::Cluster) {
        Ok(permit) => permit.about(about),
        Err(error) => return problem(error),
    };
    let changed = async {
        let ca = read_files(&protocols, own_ca).await?;
        if matches!(change, InvitationChange::Create { .. }) {
            // The operator should learn of a fault, not the joiner.
            read_files(&protocols, JoinResponse::read).await?;
        }
        invitations(&protocols).change(context.caller.credential(), change).await?;
        Ok(Invitations { invitations: invitations(&protocols).list(), ca })
    };
    json_or_problem(audited(permit, changed.await))
}

/// Join with an invitation. Only `tenure join` makes this call.
#[utoipa::path(
    post, path = "/v1/join", tag = "member", request_body = JoinRequest,
    responses(
        (status = 200, description = "The new member's id, CAs and settings", body = JoinResponse),
        (status = 401, description = "`unauthenticated`: the cluster has no such invitation", body = ErrorBody),
        (status = 409, description = "`members`: the message names the rule", body = ErrorBody),
        (status = 503, description = "`overloaded`, `no_leader`", body = ErrorBody),
    )
)]
pub(super) async fn join(State(protocols): State<RouterState>, request: Request) -> Response {
    let peer = request.extensions().get::<ConnectionInfo>().map(|connection| connection.peer);
    // The path is public, so this precedes the body.
    if let Err(exceeded) = protocols.service.access_control.check_lookup_rate(peer) {
        return problem(lookup_rate_exceeded(&exceeded));
    }
    let wants_callback = request.headers().contains_key(callback::HEADER);
    match Body::from_request(request, &()).await {
        Ok(Body(request)) => json_or_problem(admit(&protocols, peer, request, wants_callback).await),
        Err(response) => response,
    }
}

async fn admit(
    protocols: &RouterState,
    peer: Option<SocketAddr>,
    request: JoinRequest,
    wants_callback: bool,
) -> Result<JoinResponse, Problem> {
    let access = &protocols.service.access_control;
    let unsigned =
        || Problem::new(Code::Unauthenticated, "the secret or the signature is malformed: use `tenure join`");
    let (secret, key) = request.verify().ok_or_else(unsigned)?;
    let id = secret.id();
    let invitations = invitations(protocols);
    invitations.authenticate(&secret).await.inspect_err(|why| {
        if why.code == Code::Unauthenticated {
            access.audit_auth_failure(peer, AuthFailure::NoInvitation(id));
        }
    })?;
    let about = format!("join at {}", request.address);
    let permit = invitations.audit_permit(id, peer).about(&about);
    let admitted = async {
        // A member that cannot read its keys must not spend a use.
        let mut response = read_files(protocols, JoinResponse::read).await?;
        if let Some(config) = &protocols.managed {
            let checked = callback::check(config, &request.address, wants_callback.then_some(key)).await;
            checked.map_err(|why| {
                Problem::new(Code::Members, format!("{why}. No use of the invitation was spent"))
            })?;
        }
        response.member = invitations.admit(Applicant { secret, key, address: request.address }).await?;
        Ok(response)
    };
    let result = admitted.await;
    let member = result.as_ref().map_or(String::new(), |it| format!(" as member {}", it.member));
    audited(permit.about(about + &member), result)
}

fn audited<T>(permit: CallPermit, result: Result<T, Problem>) -> Result<T, Problem> {
    permit.finish(result.as_ref().map_or_else(AuditOutcome::of, |_| AuditOutcome::Effective("done")), None);
    result
}

/// The fingerprint of the CA that follows the client port's certificate.
fn own_ca(config: &Config) -> Result<String, AnyError> {
    let chain = config.tls.as_ref().map(|files| fingerprints(&files.cert)).transpose()?.unwrap_or_default();
    Ok(chain.get(1).ok_or("this member has not renewed its certificate: see `tenure status`")?.to_string())
}

/// Calls `read` on a blocking thread, if this member is managed.
async fn read_files<T: Send + 'static>(
    protocols: &RouterState,
    read: fn(&Config) -> Result<T, AnyError>,
) -> Result<T, Problem> {
    let config = protocols.managed.clone().ok_or_else(|| {
        let message = "invitations need a member with tls.managed and authentication: opt in \
             (docs/reference/certificates.md), or get a join token with `tenure members invite ID`";
        Problem::new(Code::Members, message)
    })?;
    let read = tokio::task::spawn_blocking(move || read(&config)).await;
    read.map_err(|_| unanswered(false))?.map_err(|error| Problem::new(Code::Members, error.to_string()))
}

fn invitations(protocols: &RouterState) -> InvitationService {
    let uses_raft = protocols.managed.as_ref().is_some_and(|config| config.store.is_none());
    InvitationService { service: Arc::clone(&protocols.service), uses_raft }
}
