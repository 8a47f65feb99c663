//! Finds the TCP sockets of a process. On loopback, an address does not show who has connected.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::{fs, io};

/// The local and the remote port of a socket. The remote port of a listener is 0.
pub(super) type Ports = (u16, u16);

/// The IPv4 sockets that `pid` has open.
pub(super) fn of_process(pid: u32) -> io::Result<BTreeSet<Ports>> {
    let files = fs::read_dir(format!("/proc/{pid}/fd"))?;
    let open: BTreeSet<PathBuf> = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok()).collect();
    let port = |address: &str| u16::from_str_radix(address.split_once(':')?.1, 16).ok();
    let ports = |line: &str| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let socket = PathBuf::from(format!("socket:[{}]", columns.get(9)?));
        port(columns[1]).zip(port(columns[2])).filter(|_| open.contains(&socket))
    };
    Ok(fs::read_to_string("/proc/net/tcp")?.lines().filter_map(ports).collect())
}
