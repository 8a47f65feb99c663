//! Decides between two processes that call as the same member.
//!
//! The listener connects to the member's registered address, and keeps the process that answers
//! there. If none answers, it keeps the newcomer, because the member may have moved. A caller's
//! source address decides nothing, because NAT and proxies change it.

use tokio::time::timeout;

use super::hello::{self, ProcessId};
use super::{HELLO_WITHIN, PeerIdentity, Security, socket};

/// Describes a duplicate, for the log and the status.
pub fn describe_duplicate(member: u64) -> String {
    format!(
        "two processes are member {member}: keep the process at the address in `tenure members list`, \
         and stop its clone"
    )
}

/// Whether another process than `newcomer` answers as `member` at `address`. If so, that process
/// gets a notice.
pub(super) async fn is_duplicate(
    me: PeerIdentity,
    security: &Security,
    member: u64,
    address: &str,
    newcomer: ProcessId,
) -> bool {
    // An open connection is no evidence: its process may be gone.
    let Ok((mut stream, proof)) = socket::connect(address, security).await else { return false };
    if proof.identity.is_some_and(|found| found != PeerIdentity { member, ..me }) {
        return false;
    }
    let registered = timeout(HELLO_WITHIN, hello::identify(&mut stream, me, member)).await;
    let is_duplicate = matches!(registered, Ok(Ok(process)) if process != newcomer);
    if is_duplicate {
        drop(hello::send_process(&mut stream, ProcessId::DUPLICATE_NOTICE).await);
    }
    is_duplicate
}
