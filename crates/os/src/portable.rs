//! Replaces `linux.rs` on macOS, with what a development server needs.
//!
//! Syncs need nothing here. Apple's fsync(2) leaves data in the drive's cache, but Rust's standard
//! library uses `F_FULLFSYNC` instead, and fails if the file system lacks that.

use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::net::TcpStream;
use std::os::unix::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use socket2::Socket;

/// Only `--dev` runs here.
pub const SUPPORTS_PRODUCTION: bool = false;

/// The hard limit is usually infinite, which Apple's setrlimit(2) rejects as a soft one.
pub fn open_files_max(hard: u64) -> u64 {
    const OPEN_MAX: u64 = 10_240;
    hard.min(OPEN_MAX)
}

/// Pings and TCP keepalive still detect a dead connection.
pub fn set_user_timeout(_: &Socket, _: Duration) -> io::Result<()> {
    Ok(())
}

/// With SO_REUSEADDR, `bind` lets a loopback listener take the clients of another process that listens
/// on all addresses, such as a container's server.
pub fn check_port_is_free(address: std::net::SocketAddr) -> io::Result<()> {
    let is_served = || TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok();
    if address.ip().is_loopback() && address.port() != 0 && is_served() {
        return Err(io::ErrorKind::AddrInUse.into());
    }
    Ok(())
}

pub(crate) fn abstract_address(_: &[u8]) -> io::Result<SocketAddr> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Does nothing.
pub fn rename_thread(_: &CStr) {}

/// Does nothing.
pub fn disable_huge_pages() {}

/// A `nice` value would apply to the whole process.
pub fn lower_thread_priority(_: i32) {}

/// Always fails, because only Linux has such files.
pub fn unnamed_file(_: &Path) -> io::Result<File> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Reports no weakness, because only a development server runs here.
pub fn weak_file_system(_: &Path) -> io::Result<Option<(&'static str, &'static str)>> {
    Ok(None)
}
