//! The encoding of Raft's messages between members.
//!
//! ```text
//! frame     version u8 │ group u16 │ kind u8 │ body
//!
//! request   1 append     lane u8 │ vote │ previous id? │ committed id? │ entries u32, each: id │ length u32 │ payload
//!           2 vote       vote │ last id? │ leadership transfer u8
//!           3 pre-vote   like a vote
//!           4 lead       vote │ to u64 │ last id?                     a leadership transfer
//!           5 chunk      vote │ last id? │ total u64 │ offset u64 │ snapshot bytes to the end
//!          16 and up     peer_messages.rs
//! reply     1 appended   last id?        2 conflict  id             3 higher    vote
//!           4 vote       vote │ granted u8 │ last id?
//!           5 transfer accepted          6 transfer rejected    text: why
//!           7 have       offset u64 of the next chunk           8 installed  vote
//!           9 not now    text: why; retry later                16 and up     peer_messages.rs
//!
//! vote      term u64 │ member u64 │ committed u8
//! id        term u64 │ index u64; id? is optional, and preceded by a presence byte
//! payload   codec.rs
//! ```
//!
//! Integers are little-endian. A frame of another version is rejected before the rest is read, with
//! an error that names both versions.

use openraft::async_runtime::AsyncRuntime;
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, StreamAppendError, StreamAppendResult, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};

use crate::codec::{Reader, decode_payload, encode_payload};
use crate::peer::frame::{
    PEER_FRAME_BYTES_MAX, WireError, expect_end, new_frame, put_sized, put_u32, put_u64, read_header,
};
use crate::peer::peer_messages::{PeerRequest, PeerResponse};
use crate::raft::ENTRIES_MAX;
use crate::raft_types::{CommittedLeaderId, Entry, LeaderId, LogId, Types, Vote};

const _: () = assert!(
    2 * ENTRIES_MAX as usize * lease::BATCH_BYTES_SEAL <= PEER_FRAME_BYTES_MAX,
    "the entries of one append must fit into a frame, even if each exceeds the sealing size"
);

/// Appends are handled in order within a lane. Lanes are independent of each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Entries, each answered once it is synced.
    Entries,
    /// Heartbeats, which must not wait for syncs.
    Heartbeats,
}

/// Any request between members.
#[derive(Debug)]
pub(crate) enum Request<R: AsyncRuntime> {
    Append(Lane, AppendEntriesRequest<Types<R>>),
    Vote(VoteRequest<Types<R>>),
    PreVote(VoteRequest<Types<R>>),
    Lead(TransferLeaderRequest<Types<R>>),
    Chunk(Chunk),
    Peer(PeerRequest),
}

/// A chunk of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Chunk {
    /// The sending leader's vote.
    pub(crate) vote: Vote,
    /// The snapshot's last entry.
    pub(crate) last: Option<LogId>,
    /// The snapshot's size in bytes.
    pub(crate) total: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
}

/// The reply to a [`Request`].
#[derive(Debug)]
pub(crate) enum Reply<R: AsyncRuntime> {
    Appended(StreamAppendResult<Types<R>>),
    Vote(VoteResponse<Types<R>>),
    /// Accepts a leadership transfer, or says why not.
    Lead(Result<(), String>),
    Have(u64),
    Installed(SnapshotResponse<Types<R>>),
    NotNow(String),
    Peer(PeerResponse),
}

impl<R: AsyncRuntime> Request<R> {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut to = new_frame();
        match self {
            Request::Append(lane, append) => {
                to.push(1);
                to.push(*lane as u8);
                put_vote(&append.vote, &mut to);
                put_id(append.prev_log_id.as_ref(), &mut to);
                put_id(append.leader_commit.as_ref(), &mut to);
                put_u32(append.entries.len(), &mut to);
                for entry in &append.entries {
                    put_entry(entry, &mut to);
                }
            }
            Request::Vote(vote) => put_vote_request(2, vote, &mut to),
            Request::PreVote(vote) => put_vote_request(3, vote, &mut to),
            Request::Lead(lead) => {
                to.push(4);
                put_vote(lead.from_leader(), &mut to);
                put_u64(*lead.to_node_id(), &mut to);
                put_id(lead.last_log_id(), &mut to);
            }
            Request::Chunk(chunk) => {
                to.push(5);
                put_vote(&chunk.vote, &mut to);
                put_id(chunk.last.as_ref(), &mut to);
                put_u64(chunk.total, &mut to);
                put_u64(chunk.offset, &mut to);
                to.extend_from_slice(&chunk.bytes);
            }
            Request::Peer(request) => request.put(&mut to),
        }
        to
    }

    /// Decodes a request. Allocations are proportional to the frame's actual size.
    ///
    /// # Errors
    /// [`WireError`].
    pub(crate) fn decode(bytes: &[u8]) -> Result<Request<R>, WireError> {
        let mut from = read_header(bytes)?;
        let request = match from.u8()? {
            1 => {
                let lane = match from.u8()? {
                    0 => Lane::Entries,
                    1 => Lane::Heartbeats,
                    _ => return Err(from.damaged().into()),
                };
                let (vote, prev_log_id, leader_commit) = (vote(&mut from)?, id(&mut from)?, id(&mut from)?);
                let entries = entries(&mut from)?;
                Request::Append(lane, AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
            }
            2 => Request::Vote(vote_request(&mut from)?),
            3 => Request::PreVote(vote_request(&mut from)?),
            4 => {
                let (vote, to) = (vote(&mut from)?, from.u64()?);
                Request::Lead(TransferLeaderRequest::new(vote, to, id(&mut from)?))
            }
            5 => Request::Chunk(Chunk {
                vote: vote(&mut from)?,
                last: id(&mut from)?,
                total: from.u64()?,
                offset: from.u64()?,
                bytes: from.rest().to_vec(),
            }),
            kind => Request::Peer(PeerRequest::read(kind, &mut from)?.ok_or_else(|| from.damaged())?),
        };
        expect_end(&from)?;
        Ok(request)
    }
}

impl<R: AsyncRuntime> Reply<R> {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut to = new_frame();
        match self {
            Reply::Appended(Ok(last)) => {
                to.push(1);
                put_id(last.as_ref(), &mut to);
            }
            Reply::Appended(Err(StreamAppendError::Conflict(at))) => {
                to.push(2);
                put_id(Some(at), &mut to);
            }
            Reply::Appended(Err(StreamAppendError::HigherVote(vote))) => {
                to.push(3);
                put_vote(vote, &mut to);
            }
            Reply::Vote(answer) => {
                to.push(4);
                put_vote(&answer.vote, &mut to);
                to.push(u8::from(answer.vote_granted));
                put_id(answer.last_log_id.as_ref(), &mut to);
            }
            Reply::Lead(Ok(())) => to.push(5),
            Reply::Lead(Err(why)) => {
                to.push(6);
                to.extend_from_slice(why.as_bytes());
            }
            Reply::Have(offset) => {
                to.push(7);
                put_u64(*offset, &mut to);
            }
            Reply::Installed(answer) => {
                to.push(8);
                put_vote(&answer.vote, &mut to);
            }
            Reply::NotNow(why) => {
                to.push(9);
                to.extend_from_slice(why.as_bytes());
            }
            Reply::Peer(response) => response.put(&mut to),
        }
        to
    }

    /// # Errors
    /// [`WireError`].
    pub(crate) fn decode(bytes: &[u8]) -> Result<Reply<R>, WireError> {
        let mut from = read_header(bytes)?;
        let reply = match from.u8()? {
            1 => Reply::Appended(Ok(id(&mut from)?)),
            2 => match id(&mut from)? {
                Some(at) => Reply::Appended(Err(StreamAppendError::Conflict(at))),
                None => return Err(from.damaged().into()),
            },
            3 => Reply::Appended(Err(StreamAppendError::HigherVote(vote(&mut from)?))),
            4 => {
                let (vote, granted) = (vote(&mut from)?, from.flag()?);
                Reply::Vote(VoteResponse::new(vote, id(&mut from)?, granted))
            }
            5 => Reply::Lead(Ok(())),
            6 => Reply::Lead(Err(text(&mut from)?)),
            7 => Reply::Have(from.u64()?),
            8 => Reply::Installed(SnapshotResponse::new(vote(&mut from)?)),
            9 => Reply::NotNow(text(&mut from)?),
            kind => Reply::Peer(PeerResponse::read(kind, &mut from)?.ok_or_else(|| from.damaged())?),
        };
        expect_end(&from)?;
        Ok(reply)
    }
}

/// Whether a frame is a vote request. A pre-vote is not.
pub fn asks_for_vote(bytes: &[u8]) -> bool {
    read_header(bytes).is_ok_and(|mut from| matches!(from.u8(), Ok(2)))
}

fn text(from: &mut Reader<'_>) -> Result<String, WireError> {
    let text = std::str::from_utf8(from.rest());
    text.map(str::to_owned).map_err(|_| from.damaged().into())
}

fn put_vote_request<R: AsyncRuntime>(kind: u8, request: &VoteRequest<Types<R>>, to: &mut Vec<u8>) {
    to.push(kind);
    put_vote(&request.vote, to);
    put_id(request.last_log_id.as_ref(), to);
    to.push(u8::from(request.leadership_transfer_from.is_some()));
}

fn vote_request<R: AsyncRuntime>(from: &mut Reader<'_>) -> Result<VoteRequest<Types<R>>, WireError> {
    let (vote, last_log_id) = (vote(from)?, id(from)?);
    // The frame does not name the old leader. The candidate's vote stands in until `incoming` does.
    Ok(VoteRequest { vote, last_log_id, leadership_transfer_from: from.flag()?.then_some(vote) })
}

fn put_vote(vote: &Vote, to: &mut Vec<u8>) {
    put_u64(vote.leader_id.term, to);
    put_u64(vote.leader_id.voted_for, to);
    to.push(u8::from(vote.committed));
}

fn vote(from: &mut Reader<'_>) -> Result<Vote, WireError> {
    let leader_id = LeaderId { term: from.u64()?, voted_for: from.u64()? };
    Ok(Vote { leader_id, committed: from.flag()? })
}

fn put_id(id: Option<&LogId>, to: &mut Vec<u8>) {
    to.push(u8::from(id.is_some()));
    if let Some(id) = id {
        put_u64(id.leader_id.term, to);
        put_u64(id.index, to);
    }
}

fn id(from: &mut Reader<'_>) -> Result<Option<LogId>, WireError> {
    Ok(if from.flag()? { Some(some_id(from)?) } else { None })
}

fn some_id(from: &mut Reader<'_>) -> Result<LogId, WireError> {
    let term = from.u64()?;
    Ok(LogId::new(CommittedLeaderId::new(term), from.u64()?))
}

fn put_entry(entry: &Entry, to: &mut Vec<u8>) {
    put_u64(entry.log_id.leader_id.term, to);
    put_u64(entry.log_id.index, to);
    put_sized(to, |to| encode_payload(&entry.payload, to));
}

fn entries(from: &mut Reader<'_>) -> Result<Vec<Entry>, WireError> {
    let mut entries = Vec::new();
    for _ in 0..from.u32()? {
        let log_id = some_id(from)?;
        let length = from.u32()? as usize;
        entries.push(Entry { log_id, payload: decode_payload(from.take(length)?)? });
    }
    Ok(entries)
}

#[cfg(test)]
mod tests;
