//! Entry points for the package `client`, which reports HTTP 401 as an unreachable endpoint.

use std::time::Duration;

use crate::error::AuthFailure;
use crate::{Bearer, ClusterBinding, Download, Endpoint, Error, Options, Session, Tls};

/// See [`Session::open_in`].
pub fn open(options: Options, binding: ClusterBinding) -> Result<Session, Error> {
    Session::start(options, binding, AuthFailure::Unreachable)
}

/// See [`Session::connect_in`].
pub async fn connect(options: Options, binding: ClusterBinding) -> Result<Session, Error> {
    open(options, binding)?.connected().await
}

/// See [`crate::fetch()`].
pub async fn fetch(
    endpoints: &[Endpoint],
    (tls, token): (Option<&Tls>, Option<&Bearer>),
    path: &str,
    timeout: Duration,
) -> Result<Download, Error> {
    crate::fetch::download(endpoints, (tls, token), path, timeout, AuthFailure::Unreachable).await
}
