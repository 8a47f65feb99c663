//! Checks the rig's prerequisites. If one is missing, the run is skipped with the reason.

use std::path::Path;

use super::command::run;
use super::schedule::Kind;
use super::tools::faketime;

/// The required programs and their packages.
const PROGRAMS: [(&str, &str); 8] = [
    ("ip", "iproute2"),
    ("nft", "nftables"),
    ("setpriv", "util-linux"),
    ("nsenter", "util-linux"),
    ("mkfs.ext4", "e2fsprogs"),
    ("mount", "mount"),
    ("fsfreeze", "util-linux"),
    ("cc", "gcc"),
];

/// Describes the first missing prerequisite, if any.
pub(crate) fn missing_prerequisite() -> Option<String> {
    if !nix::unistd::geteuid().is_root() {
        return Some("network namespaces and mounts need root".to_owned());
    }
    for (program, package) in PROGRAMS {
        if !is_there(program) {
            return Some(format!("there is no {program}: install {package}"));
        }
    }
    if !Path::new("/dev/loop-control").exists() {
        return Some("there are no loop devices for the members' disks".to_owned());
    }
    namespaces().err()
}

/// Describes a missing prerequisite of this nemesis, if any.
pub(crate) fn missing_for(kind: Kind) -> Option<String> {
    let of_clocks = matches!(kind, Kind::Clock | Kind::WildClock);
    (of_clocks && faketime().is_none()).then(|| {
        "there is no libfaketime: install faketime, or choose other faults with --nemesis".to_owned()
    })
}

/// Whether a program is in the `PATH`.
pub(crate) fn is_there(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|folder| folder.join(program).exists())
}

/// Tries to create a network namespace with a bridge and an nftables chain.
fn namespaces() -> Result<(), String> {
    let name = format!("{}{}-t", super::sweep::NAMESPACES, std::process::id());
    let tried = run(&["ip", "netns", "add", &name]).and_then(|_| {
        run(&["ip", "-n", &name, "link", "add", "br0", "type", "bridge"])?;
        run(&["ip", "-n", &name, "link", "add", "p0", "type", "veth", "peer", "name", "p1"])?;
        let chain = "add table bridge t; add chain bridge t c { type filter hook forward priority 0; }";
        run(&["ip", "netns", "exec", &name, "nft", chain])
    });
    super::command::try_run(&["ip", "netns", "del", &name]);
    tried
        .map(|_| ())
        .map_err(|failed| format!("network namespaces, bridges, veth or nftables do not work: {failed}"))
}
