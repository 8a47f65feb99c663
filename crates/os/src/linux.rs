//! The calls that only Linux has. `portable.rs` replaces this module on other systems.

use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use nix::fcntl::OFlag;
use nix::sys::statfs::{FsType, NFS_SUPER_MAGIC, SMB_SUPER_MAGIC, TMPFS_MAGIC, statfs};
use rustix::process::{getpriority_process, setpriority_process};
use socket2::Socket;

/// Whether a server may run without `--dev`.
pub const SUPPORTS_PRODUCTION: bool = true;

/// The highest soft limit on open files under this hard limit.
pub fn open_files_max(hard: u64) -> u64 {
    hard
}

/// Closes the connection once data has been unacknowledged for this long.
pub fn set_user_timeout(socket: &Socket, timeout: Duration) -> io::Result<()> {
    socket.set_tcp_user_timeout(Some(timeout))
}

/// `bind` detects every conflict by itself.
pub fn check_port_is_free(_: std::net::SocketAddr) -> io::Result<()> {
    Ok(())
}

pub(crate) fn abstract_address(name: &[u8]) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(name)
}

/// Sets the name that `top` shows for the calling thread.
pub fn rename_thread(name: &CStr) {
    let _ = nix::sys::prctl::set_name(name);
}

/// Many systems use transparent huge pages by default, which make unused parts of the heap resident.
pub fn disable_huge_pages() {
    if let Err(error) = nix::sys::prctl::set_thp_disable(true) {
        tracing::debug!(%error, "could not disable transparent huge pages");
    }
}

/// Adds to this thread's `nice` value.
pub fn lower_thread_priority(increment: i32) {
    // `None` means the calling thread.
    if let Err(error) = getpriority_process(None).and_then(|nice| setpriority_process(None, nice + increment))
    {
        tracing::debug!(%error, "could not lower the priority of a thread");
    }
}

/// Creates a file that never has a name, on the file system of `folder`.
pub fn unnamed_file(folder: &Path) -> io::Result<File> {
    File::options().write(true).mode(0o600).custom_flags(OFlag::O_TMPFILE.bits()).open(folder)
}

/// The type of the file system and its weakness, if it is volatile or has weak sync guarantees.
pub fn weak_file_system(path: &Path) -> io::Result<Option<(&'static str, &'static str)>> {
    Ok(weakness(statfs(path)?.filesystem_type()))
}

fn weakness(kind: FsType) -> Option<(&'static str, &'static str)> {
    match kind {
        TMPFS_MAGIC => Some(("tmpfs", "which loses all grants on a reboot")),
        NFS_SUPER_MAGIC => Some(("NFS", "which has weaker sync and lock guarantees than a local disk")),
        SMB_SUPER_MAGIC => Some(("SMB", "which has weaker sync and lock guarantees than a local disk")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weak_file_systems_are_named() {
        assert_eq!(weakness(TMPFS_MAGIC).map(|(kind, _)| kind), Some("tmpfs"));
        assert_eq!(weakness(NFS_SUPER_MAGIC).map(|(kind, _)| kind), Some("NFS"));
        assert_eq!(weakness(nix::sys::statfs::EXT4_SUPER_MAGIC), None);
    }
}
