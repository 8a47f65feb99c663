//! Checks a database for `tenure doctor`, on a new connection and without writing.

use std::time::Duration;

use crate::about::{AboutRow, Owner, Purpose};
use crate::connect::{connect, within};
use crate::error::Error;
use crate::url::Url;

/// An operator waits for the result.
const INSPECTION_TIME_MAX: Duration = Duration::from_secs(5);

/// Checks that the URL's schema is the complete store of `cluster`, or of any cluster.
///
/// # Errors
/// Connecting failed, or the schema is missing, incomplete, newer or has another use.
pub async fn inspect_store(url: &Url, cluster: Option<u128>) -> Result<(), Error> {
    inspect(url, Purpose::Store, cluster).await
}

/// Like [`inspect_store`], for the mirror of a Raft cluster.
///
/// # Errors
/// As for [`inspect_store`].
pub async fn inspect_mirror(url: &Url, cluster: Option<u128>) -> Result<(), Error> {
    inspect(url, Purpose::Mirror, cluster).await
}

async fn inspect(url: &Url, purpose: Purpose, cluster: Option<u128>) -> Result<(), Error> {
    within(INSPECTION_TIME_MAX, async {
        let row = AboutRow::read(&connect(url).await?, url.schema(), purpose).await?;
        row.check(Owner { cluster: cluster.unwrap_or(row.about.cluster), purpose })
    })
    .await
}
