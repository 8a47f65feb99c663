//! Reads a list of leases one page at a time.

use std::pin::pin;
use std::time::{Duration, Instant};

use api::wire::{Lease, List, Stale};
use command::connect::{ClusterArgs, runtime};
use command::exit::Failure;
use command::output::{PipeState, format_millis, say};
use futures_util::FutureExt;
use tenure_client::Session;

/// The largest page that the server allows, to minimise the number of calls.
const PAGE: u64 = api::rules::PAGE_LEASES_MAX as u64;

/// A longer write may have made the request for the next page time out.
const SLOW_WRITE: Duration = Duration::from_millis(50);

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
        let mut page = session.list(list.clone()).await?;
        report_stale(page.stale.take());
        while let Some(after) = page.next.take() {
            list.after = Some(after);
            let began = Instant::now();
            let mut next = pin!(session.list(list.clone()));
            // The member prepares the next page while this one is written.
            let early = next.as_mut().now_or_never();
            tokio::task::yield_now().await;
            if write(&session, &page.leases).await? == PipeState::Closed {
                return Ok(());
            }
            let was_slow = began.elapsed() > SLOW_WRITE;
            let result = match early {
                Some(result) => result,
                None => next.await,
            };
            page = match result {
                Err(_) if was_slow => session.list(list.clone()).await?,
                result => result?,
            };
        }
        write(&session, &page.leases).await.map(drop)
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
