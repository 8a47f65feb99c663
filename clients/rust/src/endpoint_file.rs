//! Follows the endpoints in an access file, so that a running program outlives its cluster's machines.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use input::access::{AccessFile, MALFORMED_ENDPOINT};

use crate::followed_file::{FollowedFile, Format};
use crate::{Endpoint, InvalidEndpoint};

/// A read of this age is good enough for a new connection. Thousands of sessions may share the file.
pub(crate) const RECENT: Duration = Duration::from_millis(100);
/// How long a download waits for the file.
const RELOAD_WAIT: Duration = Duration::from_millis(250);

const FORMAT: Format = Format {
    name: "endpoints",
    setting: input::access::VARIABLE,
    read: |path| Ok(AccessFile::read(path)?.endpoints.join(",")),
    check: check_replacement,
};

impl Endpoint {
    /// Parses the `list` in the access file at `path`. A session with these endpoints follows that
    /// file. Only for the `tenure` command.
    #[doc(hidden)]
    pub fn of_access_file(path: &Path, list: &str) -> Result<Vec<Endpoint>, InvalidEndpoint> {
        let file = FollowedFile::new(path, list.trim().into(), FORMAT);
        let mut endpoints = Endpoint::parse_list(list)?;
        for endpoint in &mut endpoints {
            endpoint.source.file = Some(file.clone());
        }
        Ok(endpoints)
    }

    /// These endpoints, or those that have replaced them in their access file. Reads no file. Only
    /// for the `tenure` command.
    #[doc(hidden)]
    pub fn latest(endpoints: &[Endpoint]) -> Vec<Endpoint> {
        let list = file_of(endpoints).and_then(|file| file.replacement());
        list.and_then(|list| Endpoint::parse_list(&list).ok()).unwrap_or_else(|| endpoints.to_vec())
    }
}

/// The access file of these endpoints, unless the program has added or removed one.
pub(crate) fn file_of(endpoints: &[Endpoint]) -> Option<&Arc<FollowedFile>> {
    let are_all_listed = endpoints.iter().all(|endpoint| endpoint.source.file.is_some());
    let file = endpoints.first()?.source.file.as_ref()?;
    (are_all_listed && file.first().split(',').count() == endpoints.len()).then_some(file)
}

/// Like [`Endpoint::latest`], but reads the file first.
pub(crate) async fn reload(endpoints: &[Endpoint]) -> Vec<Endpoint> {
    if let Some(file) = file_of(endpoints) {
        file.reload(RECENT, RELOAD_WAIT).await;
    }
    Endpoint::latest(endpoints)
}

/// A program without TLS has loaded no CA, and a program with TLS must not drop it unnoticed.
fn check_replacement(old: &str, new: &str) -> Result<(), &'static str> {
    let old = Endpoint::parse_list(old).unwrap_or_default();
    let new = Endpoint::parse_list(new).map_err(|_| MALFORMED_ENDPOINT)?;
    if new.iter().any(|endpoint| old.iter().all(|it| it.is_tls() != endpoint.is_tls())) {
        return Err("its endpoints turn TLS on or off, which needs a restart");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filtered_list_does_not_follow_its_file() {
        let listed = Endpoint::of_access_file(Path::new("access.json"), "a,b").unwrap();
        assert!(file_of(&listed).is_some());
        assert!(file_of(&listed[..1]).is_none());
    }

    #[test]
    fn new_endpoints_must_be_valid_and_keep_tls() {
        let accepts = |new| check_replacement("https://a", new).is_ok();
        assert_eq!(["https://b,https://c", "https://b,c", "https://b:0"].map(accepts), [true, false, false]);
    }
}
