//! Verifies a member's new address before the cluster uses it. A voter with a wrong address is as
//! unavailable as a stopped one.

use std::time::Duration;

use openraft::async_runtime::AsyncRuntime;

use super::Raft;
use crate::World;
use crate::membership::members::MemberChangeError;
use crate::network::Link as _;
use crate::peer::peer_messages::{PeerRequest, decode_response, encode_request};

/// The timeout of one attempt, including connection and handshake.
const TIMEOUT: Duration = Duration::from_millis(2_500);
/// The number of attempts if the connection closes early. That can happen because connections to
/// the old and the new address close each other.
const TRIES: u32 = 3;

impl<W: World> Raft<W> {
    /// Checks that `member` responds at `address`. The handshake proves its id and cluster.
    pub(super) async fn check_address(&self, member: u64, address: &str) -> Result<(), MemberChangeError> {
        let link = self.links.temporary_link(member, address);
        let mut why = String::new();
        for _ in 0..TRIES {
            // All versions understand this request.
            let asked = link.ask(encode_request(&PeerRequest::ReadIndex));
            match <W::Runtime as AsyncRuntime>::timeout(TIMEOUT, asked).await {
                Ok(Ok(bytes)) if decode_response(&bytes).is_ok() => return Ok(()),
                Ok(Ok(_)) => why = format!("member {member} at {address}: unexpected response"),
                Ok(Err(error)) => {
                    why = error.why;
                    if !error.may_have_arrived {
                        break;
                    }
                }
                Err(_) => {
                    why = format!("member {member} at {address}: no answer within {TIMEOUT:?}");
                    break;
                }
            }
        }
        Err(MemberChangeError::Refused(format!(
            "{why}. Nothing was changed: a member must respond at its new address first. Start member \
             {member} so that the others reach it at {address}, then retry. If it is permanently gone, \
             run `tenure members invite`, then `tenure members replace {member}` (or `remove` for an \
             observer)"
        )))
    }
}
