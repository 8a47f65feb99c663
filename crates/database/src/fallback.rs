//! Reports each *fallback*: a connection that asked for TLS and continued in plain text.
//!
//! The record belongs to the process, like the log. It covers every connection, whichever part of
//! the program opened it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio_postgres::tls::{MakeTlsConnect, TlsConnect};

/// The least time between two equal warnings. A server may reconnect many times a second.
const REPEAT_AFTER: Duration = Duration::from_secs(60);

/// What to do about a fallback.
pub const FALLBACK_REMEDY: &str = "remove the cause and restart the server, and set sslmode=verify-full or \
    sslmode=require to forbid plain text. If plain text is intended, set sslmode=disable";

/// The fallbacks by their description.
static RECORDS: Mutex<BTreeMap<String, Record>> = Mutex::new(BTreeMap::new());

struct Record {
    logged_at: Instant,
    /// Each open connection holds a clone.
    connections: Arc<()>,
}

/// Keeps a fallback on record while its connection is open.
#[derive(Debug)]
pub(crate) struct Fallback {
    _connections: Arc<()>,
}

impl Fallback {
    /// Records a fallback, and logs it unless an equal one was logged recently.
    pub(crate) fn report(description: String) -> Fallback {
        let (mut records, now) = (records(), Instant::now());
        let is_new = !records.contains_key(&description);
        let record = records
            .entry(description.clone())
            .or_insert(Record { logged_at: now, connections: Arc::default() });
        if is_new || record.logged_at.elapsed() >= REPEAT_AFTER {
            record.logged_at = now;
            tracing::warn!("{description}; {FALLBACK_REMEDY}");
        }
        Fallback { _connections: Arc::clone(&record.connections) }
    }
}

/// Describes this process's fallbacks to plain text that are still open, or were logged in the last
/// minute.
pub fn fallbacks() -> Vec<String> {
    records().keys().cloned().collect()
}

fn records() -> MutexGuard<'static, BTreeMap<String, Record>> {
    let mut records = RECORDS.lock().unwrap_or_else(PoisonError::into_inner);
    records.retain(|_, it| Arc::strong_count(&it.connections) > 1 || it.logged_at.elapsed() < REPEAT_AFTER);
    records
}

/// A TLS connector that notes whether it began a handshake. If the server declines TLS, the driver
/// continues in plain text and does not tell its caller.
pub(crate) struct HandshakeProbe<T> {
    pub(crate) connector: T,
    pub(crate) has_begun: Arc<AtomicBool>,
}

impl<S, T: MakeTlsConnect<S>> MakeTlsConnect<S> for HandshakeProbe<T> {
    type Stream = T::Stream;
    type TlsConnect = HandshakeProbe<T::TlsConnect>;
    type Error = T::Error;

    fn make_tls_connect(&mut self, domain: &str) -> Result<Self::TlsConnect, T::Error> {
        let connector = self.connector.make_tls_connect(domain)?;
        Ok(HandshakeProbe { connector, has_begun: Arc::clone(&self.has_begun) })
    }
}

impl<S, T: TlsConnect<S>> TlsConnect<S> for HandshakeProbe<T> {
    type Stream = T::Stream;
    type Error = T::Error;
    type Future = T::Future;

    fn connect(self, stream: S) -> T::Future {
        self.has_begun.store(true, Ordering::Relaxed);
        self.connector.connect(stream)
    }
}
