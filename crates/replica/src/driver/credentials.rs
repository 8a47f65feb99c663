//! Keeps the commands of a revoked credential out of the log.
//!
//! A member authenticates its clients against its own applied state, which can be a minute old if
//! the member cannot follow the log. Each request therefore carries the id of its credential, and
//! the leader checks that id again.
//!
//! The leader guarantees that no such request is ordered after the revocation:
//! * A revocation is the last command of its batch.
//! * No batch is sealed, and no membership change begins, while that batch is in flight.
//! * Waiters and commands are checked against the applied table just before a batch is sealed.
//!
//! An older leader cannot decode the ids. Below [`SINCE`], a follower therefore asks the leader for
//! its version before it forwards anything.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use lease::batches::Command;
use lease::{Change, CredentialId, Table, Ttl};

use super::Driver;
use crate::batching::batch::{PendingCommand, SealedBatch};
use crate::clock::Mono;
use crate::engine::Engine;
use crate::network::ResponseFuture;
use crate::peer::peer_messages::{PeerRequest, PeerResponse, decode_response, encode_request};
use crate::queue::Absence;
use crate::response::{Answer, send_all};
use crate::shared::State;

/// Programs that support this cluster version check the credentials of forwarded requests.
const SINCE: u32 = 4;
/// How long a version is trusted after its request was sent. A member that lags may not notice that
/// its leader was upgraded or rolled back, and elected again.
const VERSION_VALID_FOR: Ttl = Ttl::from_millis(1_000);
/// A follower asks again before then, so that its commands need not wait for the response.
const VERSION_REFRESH_AFTER: Ttl = Ttl::from_millis(400);
const VERSION_TIMEOUT: Duration = Duration::from_secs(2);

/// What a follower knows about the program that its leader runs.
#[derive(Default)]
pub(super) struct LeaderVersion {
    /// The member and the term that the other fields describe.
    leader: (u64, u64),
    /// The request in flight, and when it was sent.
    request: Option<(ResponseFuture, Mono)>,
    /// The last response, and when its request was sent.
    version: Option<(u32, Mono)>,
}

impl LeaderVersion {
    /// Returns whether a response has arrived. A failure does not wake the driver, so that a dead
    /// leader causes no busy loop.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        let Some((request, asked_at)) = &mut self.request else { return false };
        let (Poll::Ready(response), asked_at) = (Pin::new(request).poll(cx), *asked_at) else { return false };
        self.request = None;
        let Ok(Ok(PeerResponse::Version(version))) = response.map(|bytes| decode_response(&bytes)) else {
            return false;
        };
        self.version = Some((version, asked_at));
        true
    }
}

impl<E: Engine> Driver<E> {
    /// Whether requests to `leader` may carry credentials. `None` means that nothing may be sent
    /// yet. The driver is woken when the version arrives.
    pub(super) fn leader_checks_credentials(&mut self, leader: u64, now: Mono) -> Option<bool> {
        let state = self.shared.state();
        let settings = state.table.settings();
        if settings.cluster_version >= SINCE || settings.credentials.is_empty() {
            return Some(settings.cluster_version >= SINCE);
        }
        drop(state);
        let known = &mut self.leader_version;
        if known.leader != (leader, self.leadership.term) {
            *known = LeaderVersion { leader: (leader, self.leadership.term), ..LeaderVersion::default() };
        }
        let age = known.version.map(|(_, asked_at)| now.since(asked_at));
        let is_fresh = age.is_some_and(|age| age < VERSION_VALID_FOR);
        if age.is_none_or(|age| age >= VERSION_REFRESH_AFTER) && known.request.is_none() {
            let request = encode_request(&PeerRequest::Version);
            known.request = Some((self.engine.ask(leader, request, VERSION_TIMEOUT), now));
        }
        // An outdated "yes" can only make a frame fail. An outdated "no" would skip the check.
        known.version.map(|(version, _)| version >= SINCE).filter(|checks| *checks || is_fresh)
    }

    /// Whether this leader's applied table has every revocation that it has proposed or inherited.
    pub(super) fn knows_all_revocations(&self) -> bool {
        self.role.is_active_leader() && !self.proposed.has_revocation()
    }

    /// Answers all acquires with an invalid credential, once for each change of the settings.
    pub(super) fn dismiss_revoked_waiters(&mut self) {
        let Some(leader) = self.role.active_leader_mut() else { return };
        let mut state = self.shared.state();
        let at = state.reading();
        let State { table, queue, .. } = &mut *state;
        let version = table.settings().version;
        if leader.waiters_checked_at.replace(version) == Some(version) {
            return;
        }
        let due = queue.dismiss_by_credential(|id| is_revoked(table, Some(id)), at, self.shared.clock.now());
        drop(state);
        send_all(due);
    }

    /// Answers the new acquire `id` if this member leads and the credential is invalid. Acquires
    /// that arrive before the lease clock starts are left to [`Driver::dismiss_revoked_waiters`].
    pub(super) fn dismiss_if_revoked(&mut self, id: u64) {
        let mut state = self.shared.state();
        if self.role.is_active_leader() && is_revoked(&state.table, state.queue.credential(id)) {
            state.queue.keep_place(id, Absence::Skipped, self.shared.clock.now());
            let due = state.queue.take(id).map(|reply| (reply, Answer::Unauthenticated));
            drop(state);
            send_all(due);
        }
    }

    /// Removes the commands with an invalid credential from `sealed`, and moves its revocations to
    /// the end. Returns whether it has any revocation.
    pub(super) fn enforce_revocations(&mut self, sealed: &mut SealedBatch) -> bool {
        let state = self.shared.state();
        let is_denied = |pending: &mut PendingCommand| is_revoked(&state.table, pending.credential);
        let denied: Vec<_> = sealed.pending.extract_if(.., is_denied).collect();
        drop(state);
        let has_revocation = sealed.pending.iter().any(revokes);
        if has_revocation || !denied.is_empty() {
            sealed.pending.sort_by_key(revokes);
            sealed.batch.requests = sealed.pending.iter().map(|pending| pending.request.clone()).collect();
        }
        self.answer_all(denied, &Answer::Unauthenticated);
        has_revocation
    }
}

/// Whether `credential` was revoked or deleted. Each member checks the expiry by its own clock.
pub(super) fn is_revoked(table: &Table, credential: Option<CredentialId>) -> bool {
    credential.is_some_and(|id| table.settings().credentials.get(&id).is_none_or(|it| it.revoked))
}

fn revokes(pending: &PendingCommand) -> bool {
    let Command::Set { changes, .. } = &pending.request.command else { return false };
    changes
        .iter()
        .any(|change| matches!(change, Change::Credential(_, it) if it.as_ref().is_none_or(|it| it.revoked)))
}
