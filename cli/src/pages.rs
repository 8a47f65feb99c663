//! Reads a list of leases one page at a time.

use api::wire::{Lease, List, Stale};
use tenure_client::Session;

use crate::connect::{ClusterArgs, runtime};
use crate::exit::Failure;
use crate::output::{PipeState, format_millis, say};

/// The largest page that the server allows, to minimise the number of calls.
const PAGE: u64 = api::rules::PAGE_LEASES_MAX as u64;

/// Passes each page of `list` to `write`, until the list ends or the output is closed.
///
/// `write` may block for any time, for example behind a pager. If the member has closed the idle
/// session by then, the next call reconnects.
pub(crate) fn for_each_page(
    cluster: &ClusterArgs,
    list: List,
    mut write: impl AsyncFnMut(&Session, &[Lease]) -> Result<PipeState, Failure>,
) -> Result<(), Failure> {
    let mut list = List { limit: Some(PAGE), ..list };
    runtime()?.block_on(async {
        let session = cluster.connect().await?;
        loop {
            let page = session.list(list.clone()).await?;
            if list.after.is_none() {
                report_stale(page.stale);
            }
            if write(&session, &page.leases).await? == PipeState::Closed || page.next.is_none() {
                return Ok(());
            }
            list.after = page.next;
        }
    })
}

/// Reports which member served a stale read, and how old its state may be.
pub(crate) fn report_stale(stale: Option<Stale>) {
    let Some(Stale { member, heard_ago_ms }) = stale else { return };
    say(match heard_ago_ms {
        Some(millis) => {
            format!(
                "stale read from member {member}, which last had contact with its cluster {} ago",
                format_millis(millis)
            )
        }
        None => format!(
            "stale read of unknown age: member {member} has had no contact with its cluster since it \
             started"
        ),
    });
}
