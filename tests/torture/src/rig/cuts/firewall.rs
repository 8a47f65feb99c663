//! Firewall rules that drop peer traffic on one member's machine.
//!
//! | mode | dropped | still works |
//! |---|---|---|
//! | both | everything | nothing |
//! | in | incoming packets to the peer port | the member's outbound connections |
//! | out | outgoing packets to the peer port | its inbound connections |
//! | deaf | all incoming packets | sending, until TCP waits for acknowledgements |
//! | mute | all outgoing packets | receiving, with the same limit |
//! | kill | nothing: the process is killed, as a baseline | |

use std::fmt;
use std::str::FromStr;

use crate::rig::command::{CommandError, run_with, try_run};

const PORT: u16 = 7401;

/// Which packets are dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CutMode {
    Both,
    In,
    Out,
    Deaf,
    Mute,
    Kill,
}

/// The member that is cut off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CutTarget {
    Leader,
    Follower,
}

/// A firewall mode and its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cut {
    pub(super) at: CutTarget,
    pub(super) way: CutMode,
}

impl CutMode {
    const ALL: [(CutMode, &str); 6] = [
        (CutMode::Both, "both"),
        (CutMode::In, "in"),
        (CutMode::Out, "out"),
        (CutMode::Deaf, "deaf"),
        (CutMode::Mute, "mute"),
        (CutMode::Kill, "kill"),
    ];

    /// Installs the rules in `namespace`.
    pub(super) fn inject(self, namespace: &str) -> Result<(), CommandError> {
        let net = format!("--net=/run/netns/{namespace}");
        run_with(&["nsenter", &net, "nft", "-f", "-"], &self.rules()).map(drop)
    }

    /// Removes the rules.
    pub(super) fn heal(namespace: &str) {
        let net = format!("--net=/run/netns/{namespace}");
        try_run(&["nsenter", &net, "nft", "delete", "table", "inet", "cut"]);
    }

    fn rules(self) -> String {
        let mut rules = String::from(
            "add table inet cut\n\
             add chain inet cut in { type filter hook input priority 0; policy accept; }\n\
             add chain inet cut out { type filter hook output priority 0; policy accept; }\n",
        );
        let dropped: &[(&str, &str)] = match self {
            CutMode::Both => &[("in", "dport"), ("in", "sport"), ("out", "dport"), ("out", "sport")],
            CutMode::In => &[("in", "dport")],
            CutMode::Out => &[("out", "dport")],
            CutMode::Deaf => &[("in", "dport"), ("in", "sport")],
            CutMode::Mute => &[("out", "dport"), ("out", "sport")],
            CutMode::Kill => &[],
        };
        for (chain, port) in dropped {
            rules.push_str(&format!("add rule inet cut {chain} tcp {port} {PORT} drop\n"));
        }
        rules
    }
}

impl Cut {
    /// All combinations of mode and target.
    pub(super) fn all() -> Vec<Cut> {
        let ats = [CutTarget::Leader, CutTarget::Follower].into_iter();
        ats.flat_map(|at| CutMode::ALL.map(|(way, _)| Cut { at, way })).collect()
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = match self.at {
            CutTarget::Leader => "leader",
            CutTarget::Follower => "follower",
        };
        let way = CutMode::ALL.iter().find(|(way, _)| *way == self.way).map_or("", |(_, word)| word);
        write!(f, "{at}-{way}")
    }
}

impl FromStr for Cut {
    type Err = String;

    fn from_str(text: &str) -> Result<Cut, String> {
        let words = || Cut::all().iter().map(Cut::to_string).collect::<Vec<_>>().join(", ");
        let found = Cut::all().into_iter().find(|cut| cut.to_string() == text);
        found.ok_or_else(|| format!("there is no cut {text:?}: name one of {}", words()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cut_names_round_trip() {
        for cut in Cut::all() {
            assert_eq!(cut.to_string().parse(), Ok(cut));
        }
        assert!("leader".parse::<Cut>().unwrap_err().contains("follower-mute"));
    }

    #[test]
    fn incoming_cut_leaves_answers_to_the_members_own_requests() {
        let rules = CutMode::In.rules();
        assert!(rules.contains("cut in tcp dport 7401 drop") && !rules.contains("sport"), "{rules}");
    }
}
