//! The opening handshake. axum validates the request, but the connection stays a byte stream.

use axum::extract::FromRequestParts;
use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::{ConnectionNotUpgradable, WebSocketUpgradeRejection};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use hyper::upgrade::{OnUpgrade, Upgraded};
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

/// A valid request to open a WebSocket over HTTP/1.1.
pub(in crate::protocols) struct Upgrade {
    connection: OnUpgrade,
    accept_key: String,
}

impl<S: Send + Sync> FromRequestParts<S> for Upgrade {
    type Rejection = WebSocketUpgradeRejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Upgrade, Self::Rejection> {
        // axum's extractor removes the connection from the request.
        let connection = parts.extensions.get::<OnUpgrade>().cloned();
        drop(WebSocketUpgrade::from_request_parts(parts, state).await?);
        let key = parts.headers.get(header::SEC_WEBSOCKET_KEY);
        let (connection, key) = connection.zip(key).ok_or_else(ConnectionNotUpgradable::default)?;
        Ok(Upgrade { connection, accept_key: derive_accept_key(key.as_bytes()) })
    }
}

impl Upgrade {
    /// Returns the response. Once that is sent, `start` receives the connection.
    pub(super) fn accept(self, start: impl FnOnce(Upgraded) + Send + 'static) -> Response {
        tokio::spawn(async move {
            match self.connection.await {
                Ok(stream) => start(stream),
                Err(error) => tracing::debug!(%error, "WebSocket upgrade failed"),
            }
        });
        let headers = [
            (header::CONNECTION, "upgrade"),
            (header::UPGRADE, "websocket"),
            (header::SEC_WEBSOCKET_ACCEPT, &self.accept_key),
        ];
        (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
    }
}
