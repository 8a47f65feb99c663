//! Failure detector: tracks which voters this member can reach, and which can reach it.
//!
//! Each pair of members has two connections, one for the requests of each. A firewall may cut only
//! one. A cut connection looks idle for seconds, because dropped packets cause no error. Every
//! member therefore sends each voter a small *probe* in every [`ROUND`]:
//!
//! ```text
//!   this member ──── probe ───▶ voter    a response shows that outgoing requests arrive
//!   this member ◀─── probe ──── voter    the probe shows that incoming requests arrive
//! ```
//!
//! From the probes, [`Contacts`] derives a [`Contact`]: which voters are *silent*, and whether this
//! member is *cut off*.
//!
//! The detector counts rounds instead of time, so a process that was paused for a second has missed
//! one round, not ten. Between far members, several rounds of probes count as one (`timing`). The
//! detector does no I/O: `raft/probe.rs` sends the probes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The interval between two probes of a voter.
pub(crate) const ROUND: Duration = Duration::from_millis(100);
/// The floor of a probe's timeout. A late response still proves connectivity, and gives a round trip.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// A voter is silent after this many unanswered rounds. The election timeout is longer: at least
/// 750 ms.
pub(crate) const SILENT_ROUNDS: u32 = 6;
/// A voter is unheard after this many unanswered rounds. It may only be slow.
const UNHEARD_ROUNDS: u32 = 3;
/// Voters behind the same partition fall silent within this many rounds of each other. A voter that
/// fell silent earlier is no evidence of that partition.
const TOGETHER_ROUNDS: u32 = 4;
/// A voter cannot reach this member if it responds but has sent no probe for this many rounds. This
/// is lower than `SILENT_ROUNDS`, because the responses show that the voter is not merely slow.
const UNPROBED_ROUNDS: u32 = 4;
/// After probes in this many consecutive rounds, a voter is expected to probe in every round. A
/// member that has just started or joined may not know the voters yet.
const REGULAR_ROUNDS: u32 = 5;

/// The observations of one round.
#[derive(Clone, Debug, Default)]
pub(crate) struct Round {
    /// The voters that answered a probe.
    pub(crate) answered: BTreeSet<u64>,
    /// The members that sent a probe.
    pub(crate) probed: BTreeSet<u64>,
    /// The members that opened a new connection, possibly after a restart.
    pub(crate) connected: BTreeSet<u64>,
}

/// This member's connectivity to the voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Contact {
    /// The voters that answer no probes.
    pub(crate) silent: BTreeSet<u64>,
    /// The other voters can continue without this member. Either a quorum of them fell silent
    /// together, or a quorum answers probes but cannot send requests to this member.
    pub(crate) is_cut_off: bool,
    /// No quorum responds, whether or not the others can continue.
    pub(crate) lacks_quorum: bool,
    /// No quorum has responded in the last `UNHEARD_ROUNDS` rounds. A leader then stops its
    /// heartbeats, because in a one-way partition they would only prevent an election.
    pub(crate) hears_no_quorum: bool,
}

/// The history of the probe rounds.
#[derive(Debug, Default)]
pub(crate) struct Contacts {
    voters: BTreeMap<u64, Voter>,
    /// A quorum has responded since this member started. Until then, the others may not have
    /// started yet.
    has_met_quorum: bool,
    /// A quorum of other voters fell silent together, and no quorum has responded since.
    is_isolated: bool,
}

/// The history of another voter. All counts are consecutive rounds.
#[derive(Debug, Default)]
struct Voter {
    unanswered: u32,
    probed: u32,
    unprobed: u32,
    probes_regularly: bool,
}

impl Voter {
    fn is_silent(&self) -> bool {
        self.unanswered >= SILENT_ROUNDS
    }

    fn is_heard(&self) -> bool {
        self.unanswered < UNHEARD_ROUNDS
    }

    /// Whether the voter is alive but its requests do not arrive here.
    fn cannot_ask(&self) -> bool {
        self.is_heard() && self.probes_regularly && self.unprobed >= UNPROBED_ROUNDS
    }

    fn take(&mut self, answered: bool, probed: bool, connected: bool) {
        if connected {
            (self.probed, self.unprobed, self.probes_regularly) = (0, 0, false);
        }
        self.unanswered = if answered { 0 } else { self.unanswered.saturating_add(1) };
        if probed {
            (self.probed, self.unprobed) = (self.probed.saturating_add(1), 0);
        } else {
            (self.probed, self.unprobed) = (0, self.unprobed.saturating_add(1));
        }
        self.probes_regularly |= self.probed >= REGULAR_ROUNDS;
    }
}

impl Contacts {
    /// Records a round of member `me`, and returns its connectivity to `voters`.
    pub(crate) fn take(&mut self, me: u64, voters: &BTreeSet<u64>, round: &Round) -> Contact {
        self.voters.retain(|id, _| voters.contains(id));
        for id in voters.iter().filter(|id| **id != me) {
            let voter = self.voters.entry(*id).or_default();
            // Only the leader probes an observer, so the absence of probes means nothing there.
            let probed = round.probed.contains(id) && voters.contains(&me);
            voter.take(round.answered.contains(id), probed, round.connected.contains(id));
        }
        let majority = voters.len() / 2 + 1;
        let myself = usize::from(voters.contains(&me));
        let answering = myself + self.voters.values().filter(|voter| !voter.is_silent()).count();
        let heard = myself + self.voters.values().filter(|voter| voter.is_heard()).count();
        let unable_to_ask = self.voters.values().filter(|voter| voter.cannot_ask()).count();
        let lost = |voter: &&Voter| voter.is_silent() && voter.unanswered < SILENT_ROUNDS + TOGETHER_ROUNDS;
        let lost_together = self.voters.values().filter(lost).count();
        self.is_isolated = answering < majority && (self.is_isolated || lost_together >= majority);
        self.has_met_quorum |= myself + round.answered.len() >= majority;
        Contact {
            silent: self.voters.iter().filter(|(_, voter)| voter.is_silent()).map(|(id, _)| *id).collect(),
            is_cut_off: self.has_met_quorum && (self.is_isolated || unable_to_ask >= majority),
            lacks_quorum: self.has_met_quorum && answering < majority,
            hears_no_quorum: self.has_met_quorum && heard < majority,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [u64; 2] = [2, 3];

    /// Runs `count` identical rounds on member 1 of three.
    fn rounds(contacts: &mut Contacts, count: u32, answered: &[u64], probed: &[u64]) -> Contact {
        let round = Round {
            answered: answered.iter().copied().collect(),
            probed: probed.iter().copied().collect(),
            connected: BTreeSet::new(),
        };
        (0..count).map(|_| contacts.take(1, &BTreeSet::from([1, 2, 3]), &round)).last().unwrap_or_default()
    }

    fn in_touch() -> Contacts {
        let mut contacts = Contacts::default();
        assert_eq!(rounds(&mut contacts, 10, &ALL, &ALL), Contact::default());
        contacts
    }

    #[test]
    fn one_silent_voter_is_no_partition() {
        let mut contacts = in_touch();
        assert_eq!(rounds(&mut contacts, SILENT_ROUNDS - 1, &[3], &[3]), Contact::default());
        let contact = rounds(&mut contacts, 100, &[3], &[3]);
        assert_eq!(contact, Contact { silent: BTreeSet::from([2]), ..Contact::default() });
        assert_eq!(rounds(&mut contacts, 1, &ALL, &[3]), Contact::default(), "one answer is enough");
    }

    #[test]
    fn member_without_answers_is_cut_off() {
        let mut contacts = in_touch();
        assert!(!rounds(&mut contacts, UNHEARD_ROUNDS - 1, &[], &ALL).hears_no_quorum);
        let contact = rounds(&mut contacts, SILENT_ROUNDS - UNHEARD_ROUNDS, &[], &ALL);
        assert!(contact.hears_no_quorum && !contact.is_cut_off);
        assert!(rounds(&mut contacts, 1, &[], &ALL).is_cut_off);
        assert!(!rounds(&mut contacts, 1, &[2], &ALL).is_cut_off);
    }

    /// One member is down, as in a rolling restart, and the other pauses. No other member can lead,
    /// so the waiters here keep their positions.
    #[test]
    fn pause_while_another_is_down_is_no_partition() {
        let mut contacts = in_touch();
        rounds(&mut contacts, 20, &[3], &[3]);
        let contact = rounds(&mut contacts, SILENT_ROUNDS + 2, &[], &[]);
        assert!(contact.lacks_quorum && !contact.is_cut_off);
    }

    #[test]
    fn unreachable_member_is_cut_off() {
        let mut contacts = in_touch();
        assert!(!rounds(&mut contacts, UNPROBED_ROUNDS - 1, &ALL, &[]).is_cut_off);
        assert!(rounds(&mut contacts, 1, &ALL, &[]).is_cut_off);
        assert!(rounds(&mut contacts, 1, &[], &[]).is_cut_off, "an answer may come a round late");
        assert!(!rounds(&mut contacts, 1, &ALL, &[3]).is_cut_off);
        // Voters that neither probe nor respond are more likely down.
        assert!(!rounds(&mut in_touch(), UNPROBED_ROUNDS, &[], &[]).is_cut_off);
    }

    #[test]
    fn new_voter_need_not_probe() {
        let mut contacts = Contacts::default();
        assert_eq!(rounds(&mut contacts, 100, &ALL, &[]), Contact::default());
        // The same holds after a restart, which opens a new connection.
        let mut contacts = in_touch();
        let back = Round { answered: ALL.into(), probed: BTreeSet::new(), connected: ALL.into() };
        contacts.take(1, &BTreeSet::from([1, 2, 3]), &back);
        assert_eq!(rounds(&mut contacts, 100, &ALL, &[]), Contact::default());
    }

    #[test]
    fn member_that_starts_first_is_not_cut_off() {
        assert!(!rounds(&mut Contacts::default(), 100, &[], &[]).is_cut_off);
    }

    #[test]
    fn observer_expects_no_probes() {
        let (mut contacts, voters) = (Contacts::default(), BTreeSet::from([1, 2, 3]));
        for probed in [voters.clone(), BTreeSet::new()] {
            let round = Round { answered: voters.clone(), probed, connected: BTreeSet::new() };
            assert!((0..10).all(|_| !contacts.take(4, &voters, &round).is_cut_off));
        }
    }

    #[test]
    fn observer_needs_a_quorum_of_voters() {
        let voters = BTreeSet::from([1, 2, 3]);
        let answers =
            |answered: &[u64]| Round { answered: answered.iter().copied().collect(), ..Round::default() };
        let mut contacts = Contacts::default();
        assert!(!contacts.take(4, &voters, &answers(&[1, 2])).is_cut_off);
        let contact = (0..10).map(|_| contacts.take(4, &voters, &answers(&[1]))).last().unwrap();
        assert!(contact.is_cut_off);
    }
}
