//! The test network: a namespace for each member and one for the clients. A bridge in another
//! namespace connects them and drops packets.
//!
//! ```text
//!   tt<pid>-1 ── eth0 ─┐                                 10.99.0.1
//!   tt<pid>-2 ── eth0 ─┤ bridge in tt<pid>-s, nft drops  10.99.0.2
//!   tt<pid>-3 ── eth0 ─┤ by source and destination       10.99.0.3
//!   tt<pid>-c ── eth0 ─┘                                 10.99.0.100
//! ```
//!
//! The host's own network is unaffected. Dropping [`Network`] removes everything; after a kill, the
//! next run's sweep does.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::command::{CommandError, run, run_with, try_run};

/// A node on the bridge: the number of a member or a database server, or [`CLIENTS`].
pub(crate) type NodeId = u64;

/// The clients' node.
pub(crate) const CLIENTS: NodeId = 100;

/// A rule that drops packets in one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Drop {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    /// The percentage of packets to drop.
    pub(crate) percent: u64,
}

impl Drop {
    /// Drops all packets in one direction.
    pub(crate) fn all(from: NodeId, to: NodeId) -> Drop {
        Drop { from, to, percent: 100 }
    }

    /// Drops all packets in both directions.
    pub(crate) fn between(a: NodeId, b: NodeId) -> [Drop; 2] {
        [Drop::all(a, b), Drop::all(b, a)]
    }
}

/// The bridge and its nodes.
pub(crate) struct Network {
    prefix: String,
    /// The rules of each active fault.
    drops: BTreeMap<u64, Vec<Drop>>,
    members: u64,
}

impl Network {
    /// Creates the namespaces, with names that start with `prefix`.
    pub(crate) fn make(prefix: &str, members: u64) -> Result<Network, CommandError> {
        // Construct this first, so that its `Drop` cleans up if a later step fails.
        let network = Network { prefix: prefix.to_owned(), drops: BTreeMap::new(), members };
        let switch = network.switch();
        run(&["ip", "netns", "add", &switch])?;
        run(&["ip", "-n", &switch, "link", "add", "br0", "type", "bridge"])?;
        run(&["ip", "-n", &switch, "link", "set", "br0", "up"])?;
        network.nodes().try_for_each(|node| network.plug_in(node))?;
        Ok(network)
    }

    /// A node's namespace.
    pub(crate) fn namespace(&self, node: NodeId) -> String {
        match node {
            CLIENTS => format!("{}-c", self.prefix),
            member => format!("{}-{member}", self.prefix),
        }
    }

    /// Drops packets until the fault is healed.
    pub(crate) fn inject(&mut self, fault: u64, drops: Vec<Drop>) -> Result<(), CommandError> {
        self.drops.insert(fault, drops);
        self.apply()
    }

    /// Removes a fault's rules.
    pub(crate) fn heal(&mut self, fault: u64) -> Result<(), CommandError> {
        self.drops.remove(&fault);
        self.apply()
    }

    /// Whether nothing is dropped.
    pub(crate) fn is_whole(&self) -> bool {
        self.drops.is_empty()
    }

    fn apply(&self) -> Result<(), CommandError> {
        let rules = rules(self.drops.values().flatten());
        // Avoid `ip netns exec`, which holds a copy of all mounts while it runs. That would keep
        // another rig's disk mounted during a power cut.
        let switch = format!("--net=/run/netns/{}", self.switch());
        run_with(&["nsenter", &switch, "nft", "-f", "-"], &rules).map(|_| ())
    }

    fn plug_in(&self, node: NodeId) -> Result<(), CommandError> {
        let (switch, namespace) = (self.switch(), self.namespace(node));
        let (port, address) = (format!("p{node}"), format!("{}/24", address(node)));
        run(&["ip", "netns", "add", &namespace])?;
        run(&["ip", "-n", &namespace, "link", "set", "lo", "up"])?;
        let (link, peer) =
            (["link", "add", &port, "type", "veth"], ["peer", "name", "eth0", "netns", &namespace]);
        run(&[&["ip", "-n", &switch][..], &link, &peer].concat())?;
        run(&["ip", "-n", &switch, "link", "set", &port, "master", "br0", "up"])?;
        run(&["ip", "-n", &namespace, "addr", "add", &address, "dev", "eth0"])?;
        run(&["ip", "-n", &namespace, "link", "set", "eth0", "up"]).map(|_| ())
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> {
        (1..=self.members).chain([CLIENTS])
    }

    fn switch(&self) -> String {
        format!("{}-s", self.prefix)
    }
}

impl std::ops::Drop for Network {
    fn drop(&mut self) {
        for node in self.nodes() {
            try_run(&["ip", "netns", "del", &self.namespace(node)]);
        }
        try_run(&["ip", "netns", "del", &self.switch()]);
    }
}

/// A node's IP address.
pub(crate) fn address(node: NodeId) -> String {
    format!("10.99.0.{node}")
}

/// The client addresses of all members, separated by commas. `first` selects the member that comes
/// first.
pub(crate) fn endpoints(members: u64, first: u64) -> String {
    let all = (0..members).map(|i| format!("{}:7400", address((first + i) % members + 1)));
    all.collect::<Vec<_>>().join(",")
}

/// An nftables script that replaces all rules, so that no stale rule remains.
fn rules<'a>(drops: impl Iterator<Item = &'a Drop>) -> String {
    let mut rules = String::from(
        "add table bridge torture\n\
         add chain bridge torture way { type filter hook forward priority 0; policy accept; }\n\
         flush chain bridge torture way\n",
    );
    for Drop { from, to, percent } in drops {
        let (from, to) = (address(*from), address(*to));
        let some = if *percent < 100 { format!("numgen random mod 100 < {percent} ") } else { String::new() };
        let _ = writeln!(rules, "add rule bridge torture way ip saddr {from} ip daddr {to} {some}drop");
    }
    rules
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_name_both_ends_and_the_percentage() {
        let drops = [Drop { from: 1, to: 2, percent: 100 }, Drop { from: CLIENTS, to: 3, percent: 30 }];
        let rules = rules(drops.iter());
        assert!(rules.ends_with(
            "add rule bridge torture way ip saddr 10.99.0.1 ip daddr 10.99.0.2 drop\n\
             add rule bridge torture way ip saddr 10.99.0.100 ip daddr 10.99.0.3 numgen random mod 100 < 30 drop\n"
        ));
        assert!(rules.contains("flush chain"), "old rules must be flushed: {rules}");
    }
}
