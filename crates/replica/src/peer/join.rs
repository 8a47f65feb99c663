//! The join request, which a new member sends to the leader before it starts its replica.
//!
//! A member that does not lead rejects the request without forwarding it. The caller then tries the
//! next member.

use lease::Ttl;

use super::peer_messages::{PeerRequest, PeerResponse, decode_response, encode_request};
use crate::membership::members::{MemberChange, MemberChangeError};
use crate::network::{Link, SendError};

/// Whether this data folder has tried to join before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinAttempt {
    /// The first attempt. If the id is already in use, it belongs to a different member.
    First,
    /// A retry: the earlier attempt may have succeeded although its response was lost.
    Again,
}

/// Asks the member at `link` to add member `id` with the peer address `address`.
///
/// # Errors
/// The outer [`SendError`] means that there was no response. The inner error says why the member
/// was not added.
pub async fn ask_to_join(
    link: &impl Link,
    id: u64,
    address: &str,
    asks: JoinAttempt,
    within: Ttl,
) -> Result<Result<(), MemberChangeError>, SendError> {
    let address = address.to_owned();
    let change = match asks {
        JoinAttempt::First => MemberChange::Join { id, address },
        JoinAttempt::Again => MemberChange::Add { id, address },
    };
    let bytes = link.ask(encode_request(&PeerRequest::Members(change, None, within))).await?;
    match decode_response(&bytes) {
        Ok(PeerResponse::Members(done)) => Ok(done.map(drop)),
        _ => Err(SendError::unanswered("this version cannot decode the member's response")),
    }
}
