//! The messages between members other than Raft's, and their encoding. Most carry client requests
//! to the leader.
//!
//! ```text
//! request  16 commands   count u32, each: deadline u64 ns │ flags │ grant │ length u32 │ lease::batches::Request
//!          17 read index no body
//!          18 sync       member, incarnation u64 │ registration u32 │ term, session, next update, first change u64
//!                        │ count u32, each a change
//!          19 members    deadline u64 ns │ change: members.rs
//!          20 stage      no body: requests the bootstrap stage
//!          21 data lost  index u64: the receiver lacks entries it acknowledged up to here; answered like 20
//!          23 version    no body: requests the highest supported cluster version
//!          24 members    credential u64 │ as 19
//!          25 handover   count u32, each: ticket │ retention u64 ns │ awaited u8 │ length u32 │ claim as in change 1
//!                        │ pool?: slots u32, waits u8; answered like 18
//! response 16 answers    count u32, each: length u32 │ answer
//!          17 read index index u64? : absent if the member does not lead
//!          18 sync       known u8 │ session, next change, first update u64 │ count u32, each an update
//!          19 members    result: members.rs
//!          20 stage      u8: 0 waiting, 1 forming, 2 ready, 3 begun
//!          22 removed    no body: an applied entry has removed the caller; may answer any request
//!          23 version    version u32
//!
//! flags    u8: 1 the successor need not be waiting, 2 a credential u64 follows
//! grant    u8: 0 nothing │ 1 key │ 2 key, instance u64 │ 3 key, holder text │ 4 key, instance u64, holder text
//! key      text namespace, text name; a text is its length as u16, then UTF-8
//! change   1 joins     id u64 │ ticket? │ length u32 │ lease::batches::Request with its claim
//!          2 given up  id u64        3 left  id u64
//!          4 joins a pool  as 1 │ slots u32 │ waits u8
//!          65, 68      id u64 │ credential u64 │ the rest of 1 or 4
//!          + 32        the acquire of 1, 4, 65 or 68 is direct
//! update   1 ticket    id u64 │ ticket
//!          2 answer    id u64 │ length u32 │ answer
//! ticket   term u64 │ number u64
//!
//! answer   1 decided       reading │ lease::Outcome      2 not yours    reading │ mismatch u8 │ held?: holder text, token u64
//!          3 queued        reading                       4 not waiting  reading        5 replaced  reading
//!          6 unavailable   why u8 │ retry after u64 ns   7 unknown      8 not its turn  reading
//!          9 slot          reading │ slot u32 │ lease::Outcome: granted
//!         10 one queued    reading │ name text                 11 unauthenticated
//! reading  revision u64 │ lease clock u64 ns
//! ```
//!
//! A field marked `?` is optional, and preceded by a presence byte. Integers are little-endian.
//! `places.rs` has the encodings of absent waiters.

mod answers;
mod members;
pub(crate) mod places;
mod waiters;

use lease::batches::Request;
use lease::{Claim, CredentialId, DecodeError, Holder, Instance, Key, Name, Ttl};

use super::frame::{
    WireError, expect_end, many, new_frame, option, put_option, put_sized, put_text, put_u32, put_u64,
    read_header, sized, text,
};
use crate::codec::Reader;
use crate::membership::bootstrap::BootstrapStage;
use crate::membership::members::{MemberChange, MemberChangeError, MemberView};
use crate::queue::{Absence, Place, Ticket};
use crate::request::{GrantIdentity, PoolRequest, TransferPolicy};
use crate::response::Answer;
use answers::{answer, put_answer};
use waiters::{change, place, put_change, put_place, put_update, update};

/// A request to another member, usually the leader.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum PeerRequest {
    /// Forwards commands.
    Commands(Vec<ForwardedCommand>),
    /// Requests the index that a linearizable read must wait for.
    ReadIndex,
    /// Syncs the sender's waiters.
    Sync(SyncRequest),
    /// Passes on the places of an earlier leader's waiters. The response is a sync response, which
    /// is `known` if the receiver leads.
    Handover(Vec<Place>),
    /// Forwards a membership change, with its credential and timeout.
    Members(MemberChange, Option<CredentialId>, Ttl),
    /// Requests the bootstrap stage.
    BootstrapStage,
    /// Requests the highest supported cluster version. Also serves as the failure detector's probe.
    Version,
    /// Reports that the receiver lacks entries it acknowledged up to this index. It responds with
    /// its bootstrap stage.
    DataLost(u64),
}

/// A command that a follower forwards for its client.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ForwardedCommand {
    pub(crate) request: Request,
    pub(crate) expected_grant: Option<GrantIdentity>,
    pub(crate) transfer_policy: TransferPolicy,
    pub(crate) credential: Option<CredentialId>,
    /// The caller's remaining timeout.
    pub(crate) deadline: Ttl,
}

/// The changes to a follower's waiters that the leader has not acknowledged.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SyncRequest {
    pub(crate) member: u64,
    /// The follower's incarnation. Its counters restart in each one.
    pub(crate) incarnation: u64,
    /// The number of the registration within that incarnation.
    pub(crate) registration: u32,
    /// The leader's term, as the member knows it.
    pub(crate) term: u64,
    /// The session id from the leader's earlier responses; 0 before the first response.
    pub(crate) session_id: u64,
    /// Acknowledges all updates before this number.
    pub(crate) next_update: u64,
    /// The number of the first change.
    pub(crate) from: u64,
    pub(crate) changes: Vec<WaiterChange>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum WaiterChange {
    /// A new acquire, with its ticket from an earlier leader if it has one.
    Joins {
        id: u64,
        claim: Claim,
        pool: Option<PoolRequest>,
        ticket: Option<Ticket>,
        credential: Option<CredentialId>,
        is_direct: bool,
    },
    /// The acquire was cancelled.
    GivenUp(u64),
    /// The acquire's connection is gone.
    Left(u64),
    /// The acquire's place outlasts its end, which the next change reports.
    KeepsPlace(u64, Absence),
}

/// The response to a [`PeerRequest`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum PeerResponse {
    Answers(Vec<Answer>),
    ReadIndex(Option<u64>),
    Sync(SyncResponse),
    Members(Result<Vec<MemberView>, MemberChangeError>),
    BootstrapStage(BootstrapStage),
    Version(u32),
    /// The responder has applied the caller's removal, and did not handle the request.
    Removed,
}

/// The leader's updates for a follower's waiters.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct SyncResponse {
    /// Whether the leader knows the registration. If not, the follower must register again.
    pub(crate) known: bool,
    /// The session's serial number, which distinguishes it from a dropped session of the same
    /// registration.
    pub(crate) session_id: u64,
    /// Acknowledges all changes before this number.
    pub(crate) next_change: u64,
    /// The number of the first update.
    pub(crate) from: u64,
    pub(crate) updates: Vec<WaiterUpdate>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum WaiterUpdate {
    /// The acquire was queued with this ticket.
    Ticket(u64, Ticket),
    /// The acquire was answered.
    Answer(u64, Answer),
}

/// The space that is reserved for each command or answer of a frame.
const ITEM_BYTES: usize = 96;

const COMMANDS: u8 = 16;
const INDEX: u8 = 17;
const SYNC: u8 = 18;
const MEMBERS: u8 = 19;
const BOOTSTRAP_STAGE: u8 = 20;
const LOST: u8 = 21;
const REMOVED: u8 = 22;
const VERSION: u8 = 23;
const MEMBERS_WITH_CREDENTIAL: u8 = 24;
const HANDOVER: u8 = 25;

impl PeerRequest {
    pub(crate) fn put(&self, to: &mut Vec<u8>) {
        match self {
            PeerRequest::Commands(commands) => {
                to.push(COMMANDS);
                put_u32(commands.len(), to);
                for ForwardedCommand { request, expected_grant, transfer_policy, credential, deadline } in
                    commands
                {
                    put_forwarded(
                        request,
                        expected_grant.as_ref(),
                        *transfer_policy,
                        *credential,
                        *deadline,
                        to,
                    );
                }
            }
            PeerRequest::ReadIndex => to.push(INDEX),
            PeerRequest::Sync(request) => {
                to.push(SYNC);
                put_u64(request.member, to);
                put_u64(request.incarnation, to);
                put_u32(request.registration as usize, to);
                [request.term, request.session_id, request.next_update, request.from]
                    .into_iter()
                    .for_each(|number| put_u64(number, to));
                put_u32(request.changes.len(), to);
                request.changes.iter().for_each(|change| put_change(change, to));
            }
            PeerRequest::Handover(places) => {
                to.push(HANDOVER);
                put_u32(places.len(), to);
                places.iter().for_each(|place| put_place(place, to));
            }
            PeerRequest::Members(change, credential, deadline) => {
                to.push(if credential.is_some() { MEMBERS_WITH_CREDENTIAL } else { MEMBERS });
                put_credential(*credential, to);
                put_u64(deadline.as_nanos(), to);
                members::put_change(change, to);
            }
            PeerRequest::BootstrapStage => to.push(BOOTSTRAP_STAGE),
            PeerRequest::Version => to.push(VERSION),
            PeerRequest::DataLost(had) => {
                to.push(LOST);
                put_u64(*had, to);
            }
        }
    }

    /// Decodes a request. Returns `None` if `kind` is unknown.
    pub(crate) fn read(kind: u8, from: &mut Reader<'_>) -> Result<Option<PeerRequest>, DecodeError> {
        Ok(Some(match kind {
            COMMANDS => PeerRequest::Commands(many(from, forwarded)?),
            INDEX => PeerRequest::ReadIndex,
            HANDOVER => PeerRequest::Handover(many(from, place)?),
            SYNC => PeerRequest::Sync(SyncRequest {
                member: from.u64()?,
                incarnation: from.u64()?,
                registration: from.u32()?,
                term: from.u64()?,
                session_id: from.u64()?,
                next_update: from.u64()?,
                from: from.u64()?,
                changes: many(from, change)?,
            }),
            MEMBERS | MEMBERS_WITH_CREDENTIAL => {
                let credential = credential(from, kind == MEMBERS_WITH_CREDENTIAL)?;
                let deadline = Ttl::from_nanos(from.u64()?);
                PeerRequest::Members(members::change(from)?, credential, deadline)
            }
            BOOTSTRAP_STAGE => PeerRequest::BootstrapStage,
            VERSION => PeerRequest::Version,
            LOST => PeerRequest::DataLost(from.u64()?),
            _ => return Ok(None),
        }))
    }
}

impl PeerResponse {
    pub(crate) fn put(&self, to: &mut Vec<u8>) {
        match self {
            PeerResponse::Answers(answers) => {
                to.push(COMMANDS);
                to.reserve(answers.len() * ITEM_BYTES);
                put_u32(answers.len(), to);
                answers.iter().for_each(|answer| put_sized(to, |to| put_answer(answer, to)));
            }
            PeerResponse::ReadIndex(index) => {
                to.push(INDEX);
                put_option(index.as_ref(), to, |index, to| put_u64(*index, to));
            }
            PeerResponse::Sync(response) => {
                to.push(SYNC);
                to.push(u8::from(response.known));
                [response.session_id, response.next_change, response.from]
                    .into_iter()
                    .for_each(|number| put_u64(number, to));
                put_u32(response.updates.len(), to);
                response.updates.iter().for_each(|update| put_update(update, to));
            }
            PeerResponse::Members(result) => {
                to.push(MEMBERS);
                members::put_result(result, to);
            }
            PeerResponse::BootstrapStage(stage) => to.extend([BOOTSTRAP_STAGE, stage.number()]),
            PeerResponse::Version(version) => {
                to.push(VERSION);
                to.extend(version.to_le_bytes());
            }
            PeerResponse::Removed => to.push(REMOVED),
        }
    }

    /// Decodes a response. Returns `None` if `kind` is unknown.
    pub(crate) fn read(kind: u8, from: &mut Reader<'_>) -> Result<Option<PeerResponse>, DecodeError> {
        Ok(Some(match kind {
            COMMANDS => PeerResponse::Answers(many(from, |from| sized(from, answer))?),
            INDEX => PeerResponse::ReadIndex(option(from, |from| from.u64())?),
            SYNC => PeerResponse::Sync(SyncResponse {
                known: from.flag()?,
                session_id: from.u64()?,
                next_change: from.u64()?,
                from: from.u64()?,
                updates: many(from, update)?,
            }),
            MEMBERS => PeerResponse::Members(members::result(from)?),
            BOOTSTRAP_STAGE => PeerResponse::BootstrapStage(
                BootstrapStage::numbered(from.u8()?).ok_or_else(|| from.damaged())?,
            ),
            VERSION => PeerResponse::Version(from.u32()?),
            REMOVED => PeerResponse::Removed,
            _ => return Ok(None),
        }))
    }
}

/// Encodes a request as a frame.
pub(crate) fn encode_request(request: &PeerRequest) -> Vec<u8> {
    let mut to = new_frame();
    request.put(&mut to);
    to
}

/// Decodes a frame as a request.
///
/// # Errors
/// [`WireError`], also for a Raft message.
pub(crate) fn decode_request(bytes: &[u8]) -> Result<PeerRequest, WireError> {
    let mut from = read_header(bytes)?;
    let kind = from.u8()?;
    let request = PeerRequest::read(kind, &mut from)?.ok_or_else(|| from.damaged())?;
    expect_end(&from)?;
    Ok(request)
}

/// Encodes a response as a frame.
pub(crate) fn encode_response(response: &PeerResponse) -> Vec<u8> {
    let mut to = new_frame();
    response.put(&mut to);
    to
}

/// Decodes a frame as a response.
///
/// # Errors
/// [`WireError`], also for a Raft message.
pub(crate) fn decode_response(bytes: &[u8]) -> Result<PeerResponse, WireError> {
    let mut from = read_header(bytes)?;
    let kind = from.u8()?;
    let response = PeerResponse::read(kind, &mut from)?.ok_or_else(|| from.damaged())?;
    expect_end(&from)?;
    Ok(response)
}

/// Whether a response says that the caller was removed.
pub(crate) fn says_removed(bytes: &[u8]) -> bool {
    read_header(bytes).is_ok_and(|mut from| from.rest() == [REMOVED])
}

/// Starts a frame of `count` commands, each of which [`put_forwarded`] must add.
pub(crate) fn commands_frame(count: usize) -> Vec<u8> {
    let mut to = new_frame();
    to.push(COMMANDS);
    put_u32(count, &mut to);
    to.reserve(count * ITEM_BYTES);
    to
}

/// Encodes the fields of a [`ForwardedCommand`].
pub(crate) fn put_forwarded(
    request: &Request,
    expected_grant: Option<&GrantIdentity>,
    transfer_policy: TransferPolicy,
    credential: Option<CredentialId>,
    deadline: Ttl,
    to: &mut Vec<u8>,
) {
    put_u64(deadline.as_nanos(), to);
    to.push(u8::from(transfer_policy == TransferPolicy::Claim) | u8::from(credential.is_some()) << 1);
    put_credential(credential, to);
    put_expected_grant(expected_grant, to);
    put_sized(to, |to| request.encode(to));
}

fn forwarded(from: &mut Reader<'_>) -> Result<ForwardedCommand, DecodeError> {
    let deadline = Ttl::from_nanos(from.u64()?);
    let flags @ 0..=3 = from.u8()? else { return Err(from.damaged()) };
    let transfer_policy = if flags & 1 != 0 { TransferPolicy::Claim } else { TransferPolicy::Wait };
    let credential = credential(from, flags & 2 != 0)?;
    let expected_grant = expected_grant(from)?;
    let length = from.u32()? as usize;
    Ok(ForwardedCommand {
        request: Request::decode(from.take(length)?)?,
        expected_grant,
        transfer_policy,
        credential,
        deadline,
    })
}

/// An earlier field says whether a credential follows.
fn put_credential(credential: Option<CredentialId>, to: &mut Vec<u8>) {
    if let Some(credential) = credential {
        put_u64(credential.0, to);
    }
}

fn credential(from: &mut Reader<'_>, is_present: bool) -> Result<Option<CredentialId>, DecodeError> {
    is_present.then(|| from.u64().map(CredentialId)).transpose()
}

fn put_key(key: &Key, to: &mut Vec<u8>) {
    put_text(key.namespace.as_str(), to);
    put_text(key.name.as_str(), to);
}

fn key(from: &mut Reader<'_>) -> Result<Key, DecodeError> {
    Ok(Key { namespace: from.namespace()?, name: text(from, Name::parse)? })
}

fn put_expected_grant(expected_grant: Option<&GrantIdentity>, to: &mut Vec<u8>) {
    let Some(GrantIdentity { key, instance, holder }) = expected_grant else { return to.push(0) };
    // A holder is sent only once the cluster version supports credentials, so every member can
    // decode it.
    to.push(1 + u8::from(instance.is_some()) + 2 * u8::from(holder.is_some()));
    put_key(key, to);
    if let Some(instance) = instance {
        put_u64(instance.0, to);
    }
    if let Some(holder) = holder {
        put_text(holder.as_str(), to);
    }
}

fn expected_grant(from: &mut Reader<'_>) -> Result<Option<GrantIdentity>, DecodeError> {
    let kind = match from.u8()? {
        0 => return Ok(None),
        kind @ 1..=4 => kind,
        _ => return Err(from.damaged()),
    };
    Ok(Some(GrantIdentity {
        key: key(from)?,
        instance: if kind % 2 == 0 { Some(Instance(from.u64()?)) } else { None },
        holder: if kind > 2 { Some(text(from, Holder::parse)?) } else { None },
    }))
}

#[cfg(test)]
pub(crate) mod tests;
