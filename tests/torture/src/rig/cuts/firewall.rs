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
pub(super) enum Way {
    Both,
    In,
    Out,
    Deaf,
    Mute,
    Kill,
}

/// The member that is cut off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum At {
    Leader,
    Follower,
}

/// A firewall mode and its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Cut {
    pub(super) at: At,
    pub(super) way: Way,
}

impl Way {
    const ALL: [(Way, &str); 6] = [
        (Way::Both, "both"),
        (Way::In, "in"),
        (Way::Out, "out"),
        (Way::Deaf, "deaf"),
        (Way::Mute, "mute"),
        (Way::Kill, "kill"),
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
            Way::Both => &[("in", "dport"), ("in", "sport"), ("out", "dport"), ("out", "sport")],
            Way::In => &[("in", "dport")],
            Way::Out => &[("out", "dport")],
            Way::Deaf => &[("in", "dport"), ("in", "sport")],
            Way::Mute => &[("out", "dport"), ("out", "sport")],
            Way::Kill => &[],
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
        let ats = [At::Leader, At::Follower].into_iter();
        ats.flat_map(|at| Way::ALL.map(|(way, _)| Cut { at, way })).collect()
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = match self.at {
            At::Leader => "leader",
            At::Follower => "follower",
        };
        let way = Way::ALL.iter().find(|(way, _)| *way == self.way).map_or("", |(_, word)| word);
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
        let rules = Way::In.rules();
        assert!(rules.contains("cut in tcp dport 7401 drop") && !rules.contains("sport"), "{rules}");
    }
}
