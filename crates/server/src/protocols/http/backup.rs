//! Streams a backup: a snapshot of the whole state, frozen at one applied entry.
//!
//! ```text
//!   read barrier ─▶ freeze ─▶ blocking thread encodes ── channel of one chunk ──▶ body ─▶ client
//! ```
//!
//! Only a few chunks are in memory at a time, and the client sets the pace. A client that reads
//! nothing for the stall timeout is disconnected, because the frozen state uses the member's
//! memory. An incomplete stream is aborted and has no trailer, so it cannot be mistaken for a
//! backup.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use api::wire::{ErrorBody, Problem};
use auth::identity::{AuditOutcome, Caller, Operation, Scope};
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use member::connection_limit::Permit;
use replica::FrozenState;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use crate::protocols::RouterState;
use crate::protocols::authentication::RequestContext;
use crate::protocols::listener::listen::stopped;
use crate::protocols::reply::problem;
use crate::service::unanswered;

/// Timeout for the read barrier, slightly longer than the barrier's own deadline.
const FROZEN_WITHIN: Duration = Duration::from_millis(5_500);

/// A chunk of the backup, or the end marker.
enum Chunk {
    Piece(Vec<u8>),
    End,
}

/// Download a backup of all grants, pins, settings and history.
///
/// It includes every change acknowledged before the request. docs/internals/format.md describes the format.
/// Keep backups secret: they contain the instances that may extend a grant.
#[utoipa::path(
    get, path = "/v1/backup", tag = "operator",
    responses(
        (status = 200, description = "The backup. It is complete only if it ends with its trailer", content_type = "application/octet-stream"),
        (status = 503, description = "`overloaded` while another backup is running, `behind`, `no_leader`, `stopping`", body = ErrorBody),
    )
)]
pub(super) async fn backup(State(protocols): State<RouterState>, context: RequestContext) -> Response {
    let permit = match protocols.service.permit(&context.caller, Operation::Backup, Scope::Cluster) {
        Ok(permit) => permit,
        Err(error) => return problem(error),
    };
    let begun = begin(&protocols).await;
    let outcome = begun.as_ref().map_or_else(AuditOutcome::of, |_| AuditOutcome::Effective("begun"));
    permit.finish(outcome, None);
    let place = match begun {
        Ok(place) => place,
        Err(error) => return problem(error),
    };
    let (cluster, member) = protocols.service.identity();
    let (pieces, taken) = mpsc::channel(1);
    let here = Handle::current();
    tokio::task::spawn_blocking(move || {
        // Freezing holds the state's lock, so it must not run on a thread that serves clients.
        let frozen = protocols.service.freeze();
        encode(&frozen, (cluster, member), |sent| {
            here.block_on(send(&protocols, &context.caller, &pieces, sent))
        });
        drop(place);
    });
    let octets = HeaderValue::from_static("application/octet-stream");
    ([(header::CONTENT_TYPE, octets)], body(taken)).into_response()
}

/// Takes a backup permit and waits for a read barrier.
async fn begin(protocols: &RouterState) -> Result<Arc<Permit>, Problem> {
    let place = protocols.service.enter_backup()?;
    tokio::time::timeout(FROZEN_WITHIN, protocols.service.barrier())
        .await
        .map_err(|_| unanswered(false))??;
    Ok(place)
}

/// The client can no longer receive the backup.
struct Disconnection;

fn encode(frozen: &FrozenState, of: (u128, u64), mut send: impl FnMut(Chunk) -> Result<(), Disconnection>) {
    let given = frozen.encode(of.0, of.1, |piece| send(Chunk::Piece(piece)));
    if given.and_then(|()| send(Chunk::End)).is_err() {
        tracing::warn!(revision = frozen.reading().revision.0, "a backup was aborted before it was complete");
    }
}

async fn send(
    protocols: &RouterState,
    caller: &Caller,
    pieces: &mpsc::Sender<Chunk>,
    sent: Chunk,
) -> Result<(), Disconnection> {
    // Checked for each chunk, so that a revoked credential cannot complete a backup.
    protocols.service.reauthenticate(caller).map_err(|_| Disconnection)?;
    let mut stop = protocols.stop.clone();
    tokio::select! {
        sent = pieces.send_timeout(sent, protocols.times.stall_after) => sent.map_err(|_| Disconnection),
        () = stopped(&mut stop) => Err(Disconnection),
    }
}

fn body(taken: mpsc::Receiver<Chunk>) -> Body {
    Body::from_stream(stream::unfold(Some(taken), |taken| async {
        let mut taken = taken?;
        match taken.recv().await {
            Some(Chunk::Piece(piece)) => Some((Ok(Bytes::from(piece)), Some(taken))),
            Some(Chunk::End) => None,
            None => Some((Err(io::Error::other("the backup was aborted")), None)),
        }
    }))
}
