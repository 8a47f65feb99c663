//! One open connection.

use std::collections::BTreeMap;
use std::future::{Ready, poll_fn, ready};
use std::io;
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Mutex;
use tokio::task::AbortHandle;
use tokio_postgres::error::Severity;
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{AsyncMessage, Client, Config, Row, Socket, Statement};

use crate::error::Error;

/// Plans each prepared statement once, and with an index. A plan that is made while the log is
/// short would otherwise scan the whole log later. JIT is off because the planner gives disabled
/// scans a high cost, which would trigger compilation.
const PLAN_ONCE: &str = "SET plan_cache_mode = force_generic_plan; SET enable_seqscan = off;
    SET enable_bitmapscan = off; SET jit = off";

/// A connection to PostgreSQL. Dropping it closes the socket, even if the server is silent.
#[derive(Debug)]
pub struct Connection {
    client: Client,
    /// The task that owns the socket.
    task: AbortHandle,
    warnings: Arc<AtomicU64>,
    /// False once `pg_control_system` has failed on this connection.
    pub(crate) reads_system_identifier: AtomicBool,
    /// False once the functions that give the timeline have failed on this connection.
    pub(crate) reads_timeline: AtomicBool,
    application_name: String,
    /// The prepared statements by their SQL; `None` if the connection may lead to a pooler. The
    /// lock is fair, so pipelined statements keep their order while one is being prepared.
    prepared: Option<Mutex<BTreeMap<String, Statement>>>,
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
        Ok(Connection {
            client,
            task: task.abort_handle(),
            warnings,
            reads_system_identifier: AtomicBool::new(true),
            reads_timeline: AtomicBool::new(true),
            application_name,
            prepared: None,
        })
    }

    /// Whether the backend itself answered this connection's startup message. A pooler starts
    /// backends with an application name of its own choice, which may equal ours. pgbouncer also
    /// announces an invented process id, because it handles cancel requests itself.
    pub(crate) async fn is_direct(&self) -> Result<bool, Error> {
        let query = "SELECT pg_backend_pid() FROM pg_settings
            WHERE name = 'application_name' AND source = 'client' AND setting = $1";
        let Some(row) = self.query_typed_opt(query, &[(&self.application_name, Type::TEXT)]).await? else {
            return Ok(false);
        };
        let backend: i32 = row.try_get(0)?;
        Ok(announced_process_id(&self.client).await == Some(backend))
    }

    /// Lets [`Connection::query_frequent`] prepare statements. The connection must be direct.
    pub(crate) fn allow_prepared_statements(&mut self) {
        self.prepared = Some(Mutex::default());
    }

    /// Like `query_typed`, but prepares the statement on its first use, if that is allowed.
    pub(crate) async fn query_frequent(
        &self,
        sql: &str,
        parameters: &[(&(dyn ToSql + Sync), Type)],
    ) -> Result<Vec<Row>, tokio_postgres::Error> {
        let Some(prepared) = &self.prepared else { return self.query_typed(sql, parameters).await };
        let (values, types): (Vec<_>, Vec<_>) = parameters.iter().cloned().unzip();
        let mut prepared = prepared.lock().await;
        if !prepared.contains_key(sql) {
            self.batch_execute(PLAN_ONCE).await?;
            prepared.insert(sql.to_owned(), self.prepare_typed(sql, &types).await?);
        }
        let statement = prepared[sql].clone();
        drop(prepared);
        self.query(&statement, &values).await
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

// Reads the process id that a server announced at the login, in its message `BackendKeyData`.
//
// The driver reveals the id only in a [cancel request], so this function lets it write one into
// memory. Nothing is sent.
//
// [cancel request]: https://www.postgresql.org/docs/current/protocol-message-formats.html

pub(crate) async fn announced_process_id(client: &Client) -> Option<i32> {
    let mut written = Vec::new();
    // If the connection has TLS, the driver asks for it again. `S` is a server's consent.
    let stream = tokio::io::join(&b"S"[..], &mut written);
    client.cancel_token().cancel_query_raw(stream, Unencrypted(())).await.ok()?;
    // The request ends with the process id and the secret key, of four bytes each.
    let (rest, _key) = written.split_last_chunk::<4>()?;
    rest.last_chunk().copied().map(i32::from_be_bytes)
}

/// Stands in for TLS and changes no byte. `Unencrypted<()>` is the connector.
struct Unencrypted<S>(S);

impl<S: AsyncRead + AsyncWrite + Unpin> TlsConnect<S> for Unencrypted<()> {
    type Stream = Unencrypted<S>;
    type Error = io::Error;
    type Future = Ready<io::Result<Unencrypted<S>>>;

    fn connect(self, stream: S) -> Self::Future {
        ready(Ok(Unencrypted(stream)))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> TlsStream for Unencrypted<S> {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Unencrypted<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, to)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Unencrypted<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
