//! One open connection.

use std::future::poll_fn;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::task::AbortHandle;
use tokio_postgres::error::Severity;
use tokio_postgres::tls::MakeTlsConnect;
use tokio_postgres::types::Type;
use tokio_postgres::{AsyncMessage, Client, Config, Socket};

use crate::error::Error;

/// A connection to PostgreSQL. Dropping it closes the socket, even if the server is silent.
#[derive(Debug)]
pub struct Connection {
    client: Client,
    /// The task that owns the socket.
    task: AbortHandle,
    warnings: Arc<AtomicU64>,
    application_name: String,
}

impl Connection {
    pub(crate) async fn open<T>(config: &Config, tls: T) -> Result<Connection, Error>
    where
        T: MakeTlsConnect<Socket, Stream: Send + 'static>,
    {
        let (client, mut socket) = config.connect(tls).await?;
        let warnings = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&warnings);
        let task = tokio::spawn(async move {
            while let Some(Ok(message)) = poll_fn(|context| socket.poll_message(context)).await {
                if let AsyncMessage::Notice(notice) = message
                    && notice.parsed_severity() == Some(Severity::Warning)
                {
                    counter.fetch_add(1, Ordering::SeqCst);
                    tracing::warn!(warning = notice.message(), "PostgreSQL sent a warning");
                }
            }
        });
        let application_name = config.get_application_name().unwrap_or_default().to_owned();
        Ok(Connection { client, task: task.abort_handle(), warnings, application_name })
    }

    /// Whether the backend received this connection's own startup message. A pooler starts backends
    /// itself, and passes the application name on with `SET` or not at all.
    pub(crate) async fn is_direct(&self) -> Result<bool, Error> {
        let query = "SELECT 1 FROM pg_settings WHERE name = 'application_name' AND source = 'client' AND setting = $1";
        Ok(self.query_typed_opt(query, &[(&self.application_name, Type::TEXT)]).await?.is_some())
    }

    /// The number of warnings so far. A statement's warning is counted before its result arrives.
    pub(crate) fn warnings(&self) -> u64 {
        self.warnings.load(Ordering::SeqCst)
    }
}

impl Deref for Connection {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl DerefMut for Connection {
    fn deref_mut(&mut self) -> &mut Client {
        &mut self.client
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}
