//! Notifications for systemd, as described in sd_notify(3).
//!
//! | message | sent |
//! |---|---|
//! | `READY=1` | when the member has read its data and accepts connections |
//! | `WATCHDOG=1` | repeatedly, while the client threads and the replica's thread respond |
//! | `STOPPING=1` | when a graceful shutdown begins |
//!
//! None of them depends on a quorum. Otherwise the first voter of a cluster could not start, and a
//! network partition would restart healthy members. `/readyz` reports the quorum.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// The watchdog is reset this many times within its timeout, so that one lost message is harmless.
const RESETS_PER_TIMEOUT: u32 = 4;

/// The connection to the service manager. Without a service manager, it sends nothing.
pub struct Notifier(Option<(UnixDatagram, SocketAddr)>);

/// Whether a service manager expects notifications from this process.
pub fn is_supervised() -> bool {
    socket_name().is_some()
}

impl Notifier {
    /// Opens the socket now, because a busy member may have no file descriptor left later.
    pub fn from_env() -> Notifier {
        let open = |name: OsString| -> io::Result<_> {
            let address = match name.as_bytes() {
                [b'@', name @ ..] => super::system::abstract_address(name)?,
                _ => SocketAddr::from_pathname(&name)?,
            };
            let socket = UnixDatagram::unbound()?;
            socket.set_write_timeout(Some(Duration::from_secs(1)))?;
            Ok((socket, address))
        };
        Notifier(socket_name().map(open).transpose().unwrap_or_else(|error| {
            tracing::warn!(%error, "NOTIFY_SOCKET cannot be used, so systemd gets no notifications");
            None
        }))
    }

    /// Sends one message. A failure is only logged.
    pub fn send(&self, message: &str) {
        if let Some((socket, address)) = &self.0
            && let Err(error) = socket.send_to_addr(message.as_bytes(), address)
        {
            tracing::warn!(%error, notification = message, "systemd could not be notified");
        }
    }

    /// Resets the watchdog each time that `probe` completes. Returns if there is no watchdog.
    pub async fn reset_watchdog<F: Future>(&self, probe: impl Fn() -> F) {
        let Some(timeout) = watchdog_timeout() else { return };
        loop {
            probe().await;
            self.send("WATCHDOG=1");
            tokio::time::sleep(timeout / RESETS_PER_TIMEOUT).await;
        }
    }
}

fn socket_name() -> Option<OsString> {
    std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty())
}

fn watchdog_timeout() -> Option<Duration> {
    let number = |name| std::env::var(name).ok()?.parse::<u64>().ok();
    // The variables may be inherited from a parent that has its own watchdog.
    let is_ours = number("WATCHDOG_PID").is_none_or(|pid| pid == u64::from(std::process::id()));
    number("WATCHDOG_USEC").filter(|micros| is_ours && *micros > 0).map(Duration::from_micros)
}
