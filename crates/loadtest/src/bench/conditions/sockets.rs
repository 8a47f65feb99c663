//! Finds the TCP sockets of a process. On loopback, an address does not show who has connected.

use std::collections::{BTreeMap, BTreeSet};
use std::{fs, io};

/// The local and the remote port of a socket. The remote port of a listener is 0.
pub(super) type Ports = (u16, u16);

/// The IPv4 sockets of one process. Closed ones stay, because their bytes may still be under way.
pub(super) struct Sockets {
    pid: u32,
    by_inode: BTreeMap<u64, Ports>,
}

impl Sockets {
    pub(super) fn of_process(pid: u32) -> io::Result<Sockets> {
        let mut sockets = Sockets { pid, by_inode: BTreeMap::new() };
        sockets.refresh()?;
        Ok(sockets)
    }

    pub(super) fn contains(&self, ports: Ports) -> bool {
        self.by_inode.values().any(|own| *own == ports)
    }

    /// Adds the sockets that the process has opened since the last call.
    pub(super) fn refresh(&mut self) -> io::Result<()> {
        let files = fs::read_dir(format!("/proc/{}/fd", self.pid))?;
        let open = files.filter_map(|file| socket_inode(&file.ok()?));
        let new: BTreeSet<u64> = open.filter(|inode| !self.by_inode.contains_key(inode)).collect();
        // Reading the table takes milliseconds, and etcd opens dozens of connections at once.
        if !new.is_empty() {
            let table = fs::read_to_string("/proc/net/tcp")?;
            let rows = table.lines().filter_map(parse_row);
            self.by_inode.extend(rows.filter(|(inode, _)| new.contains(inode)));
        }
        Ok(())
    }
}

fn socket_inode(file: &fs::DirEntry) -> Option<u64> {
    fs::read_link(file.path()).ok()?.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

fn parse_row(line: &str) -> Option<(u64, Ports)> {
    let port = |address: &str| u16::from_str_radix(address.split_once(':')?.1, 16).ok();
    let columns: Vec<&str> = line.split_whitespace().collect();
    Some((columns.get(9)?.parse().ok()?, (port(columns[1])?, port(columns[2])?)))
}
