//! Entry points of earlier releases. The functions serve the package `client`, which keeps the
//! behaviour of the first release.

use std::time::Duration;

use api::wire;

use crate::error::ApiVersion;
use crate::{Bearer, ClusterBinding, Download, Endpoint, Error, Options, Session, Tls};

impl Session {
    /// [`Session::execute`] with the calls and replies of version 0.1.3.
    pub async fn call(&self, call: wire::Call, deadline: Duration) -> Result<wire::Reply, Error> {
        self.execute(call.into(), deadline).await?.try_into().map_err(|_| crate::session::unexpected())
    }
}

/// See [`Session::open_in`].
pub fn open(options: Options, binding: ClusterBinding) -> Result<Session, Error> {
    Session::start(options, binding, ApiVersion::FirstRelease)
}

/// See [`Session::connect_in`].
pub async fn connect(options: Options, binding: ClusterBinding) -> Result<Session, Error> {
    open(options, binding)?.connected().await
}

/// See [`crate::fetch()`]. Unlike that function, this one sends the token even without TLS.
pub async fn fetch(
    endpoints: &[Endpoint],
    (tls, token): (Option<&Tls>, Option<&Bearer>),
    path: &str,
    timeout: Duration,
) -> Result<Download, Error> {
    crate::fetch::download(endpoints, (tls, token), path, None, timeout, ApiVersion::FirstRelease).await
}
