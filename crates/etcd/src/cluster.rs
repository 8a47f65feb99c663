//! The calls about the member itself: versions, status, members and login.

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use bytes::Bytes;
use serde_json::json;

use crate::call::{Call, Port};
use crate::error::Error;
use crate::service::{Right, Service};
use crate::transport::responses::json_response;
use crate::wire::{AuthStatusResponse, Member, MemberListResponse, StatusResponse};

/// The release of etcd whose behaviour this crate follows. Clients choose their own by it.
const SERVER_VERSION: &str = "3.5.30";
const CLUSTER_VERSION: &str = "3.5.0";

pub(crate) fn version() -> Response {
    let versions = json!({ "etcdserver": SERVER_VERSION, "etcdcluster": CLUSTER_VERSION });
    json_response(StatusCode::OK, Body::from(versions.to_string()))
}

pub(crate) fn status<S: Service>(call: &Call<S>) -> Result<Bytes, Error> {
    call.authorize(Right::ReadKeys)?;
    let (revision, db_size) = call.handle().peek(|table, _| {
        let keyspace = table.keyspace(call.namespace());
        (keyspace.revision(), keyspace.bytes() as i64)
    });
    let status = call.handle().status();
    Ok(call.encode(&StatusResponse {
        header: call.header(revision),
        version: SERVER_VERSION.to_owned(),
        db_size,
        leader: status.leader.unwrap_or(0),
        raft_index: status.last.max(status.applied),
        raft_term: status.term,
        raft_applied_index: status.applied,
        errors: status.trouble.iter().map(|why| Error::from(*why).to_string()).collect(),
        db_size_in_use: db_size,
        is_learner: false,
    }))
}

/// Answers a maintenance call that has nothing to do here, so that existing cron jobs keep working.
pub(crate) fn do_nothing<S: Service>(call: &Call<S>) -> Result<Bytes, Error> {
    call.authorize(Right::ReadKeys)?;
    Ok(call.encode_header(call.revision()))
}

/// It needs no credential, because Patroni lists the members before it logs in.
pub(crate) fn members<S: Service>(port: &Port<S>, request: &Parts) -> MemberListResponse {
    let members = port.service.members(request).into_iter().map(|member| Member {
        id: member.id,
        // Clients take a member without a name for one that has not started.
        name: format!("tenure-{}", member.id),
        peer_urls: Vec::new(),
        client_urls: member.client_urls,
        is_learner: !member.is_voter,
    });
    MemberListResponse { header: port.header(0), members: members.collect() }
}

pub(crate) fn auth_status<S: Service>(port: &Port<S>) -> AuthStatusResponse {
    AuthStatusResponse { header: port.header(0), enabled: port.service.authenticates() }
}
