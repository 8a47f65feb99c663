//! Statistics that scenarios compute from a history: call latencies and lost leases.

use std::collections::BTreeMap;

use torture::history::{Answer, Call, Change, Fact, Nanos, Record};

/// A completed call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CompletedCall<'a> {
    pub(super) invoked: Nanos,
    pub(super) returned: Nanos,
    /// The only member that it was sent to.
    pub(super) through: u64,
    pub(super) call: &'a Call,
    pub(super) answer: &'a Answer,
}

impl CompletedCall<'_> {
    pub(super) fn is_acknowledged(&self) -> bool {
        matches!(self.answer, Answer::Granted { .. } | Answer::Done)
    }

    /// The latency in milliseconds.
    pub(super) fn took(&self) -> f64 {
        (self.returned - self.invoked) as f64 / 1e6
    }
}

/// The completed calls of the extenders, which each use a single member.
pub(super) fn through_one(records: &[Record]) -> Vec<CompletedCall<'_>> {
    let mut open = BTreeMap::new();
    let mut answered = Vec::new();
    for record in records {
        match &record.what {
            Fact::Invoke(invoke) if invoke.client.starts_with('x') => {
                open.insert(invoke.op, (record.at, invoke));
            }
            Fact::Return(answer) => {
                let Some((invoked, invoke)) = open.remove(&answer.op) else { continue };
                answered.push(CompletedCall {
                    invoked,
                    returned: record.at,
                    through: invoke.through.unwrap_or(0),
                    call: &invoke.call,
                    answer: &answer.answer,
                });
            }
            _ => {}
        }
    }
    answered
}

/// Statistics about the keepers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct KeeperStats {
    /// How many leases were kept.
    pub(super) kept: usize,
    /// The grants that ended although their session kept them alive.
    pub(super) lost: Vec<String>,
    /// How often a belief lapsed without a renewal.
    pub(super) lapses: usize,
    /// The client and length in milliseconds of each lapse, by the target of the latest fault.
    pub(super) by_target: BTreeMap<String, Vec<(String, Nanos)>>,
    pub(super) longest_lapse: Nanos,
}

/// Computes the keepers' statistics. A keeper's name starts with `k`, and is also its lease's name.
pub(super) fn kept(records: &[Record]) -> KeeperStats {
    let mut kept = KeeperStats::default();
    let mut lapsed: BTreeMap<&str, Nanos> = BTreeMap::new();
    let mut holders: BTreeMap<u64, &str> = BTreeMap::new();
    let mut target = "";
    let mut ended: BTreeMap<u64, (Nanos, &str)> = BTreeMap::new();
    for record in records {
        match &record.what {
            Fact::Believe(believe) if believe.client.starts_with('k') => {
                holders.insert(believe.token, &believe.client);
                if let Some(since) = lapsed.remove(believe.client.as_str()) {
                    let lapse = record.at.saturating_sub(since);
                    kept.longest_lapse = kept.longest_lapse.max(lapse);
                    let who = (believe.client.clone(), lapse / 1_000_000);
                    kept.by_target.entry(target.to_owned()).or_default().push(who);
                }
            }
            Fact::Doubt(doubt) if doubt.client.starts_with('k') && doubt.why == "expired" => {
                kept.lapses += 1;
                lapsed.insert(&doubt.client, record.at);
            }
            Fact::Fault(fault) if fault.on => target = &fault.target,
            Fact::Event(event) => {
                if let Change::Ended { token, why } = &event.change {
                    ended.entry(*token).or_insert((record.at, why));
                }
            }
            _ => {}
        }
    }
    kept.kept = holders.values().collect::<std::collections::BTreeSet<_>>().len();
    for (token, holder) in holders {
        if let Some((at, why)) = ended.get(&token).filter(|(_, why)| *why != "released") {
            let from = records.first().map_or(0, |record| record.at);
            let seconds = at.saturating_sub(from) as f64 / 1e9;
            kept.lost.push(format!("{holder} lost token {token} at {seconds:.3} s: {why}"));
        }
    }
    kept
}

/// The p50, p99 and maximum, or `None` if there are no values.
pub(super) fn spread(mut values: Vec<f64>) -> Option<(f64, f64, f64)> {
    values.sort_by(f64::total_cmp);
    let at = |per_mille: usize| values[(values.len() - 1) * per_mille / 1_000];
    (!values.is_empty()).then(|| (at(500), at(990), at(1_000)))
}

#[cfg(test)]
mod tests {
    use torture::history::{BeliefUpdate, Doubt, Event, Invoke, Return};

    use super::*;

    fn at(at: Nanos, what: Fact) -> Record {
        Record { at, what }
    }

    fn believe(token: u64) -> Fact {
        let (client, lease) = ("k1-0".to_owned(), "k1-0".to_owned());
        Fact::Believe(BeliefUpdate { client, lease, token, until: 0, ttl_ms: 3_000, kept: true })
    }

    #[test]
    fn expiry_counts_as_a_loss_but_a_lapse_does_not() {
        let why = "expired".to_owned();
        let doubt = Doubt { client: "k1-0".to_owned(), lease: "k1-0".to_owned(), token: 1, why: why.clone() };
        let change = Change::Ended { token: 1, why };
        let event = Event { member: 1, watch: 1, revision: 1, lease: "k1-0".to_owned(), change };
        let lapse = [at(1, believe(1)), at(5, Fact::Doubt(doubt)), at(9, believe(1))];
        let seen = kept(&lapse);
        assert_eq!((seen.kept, seen.lost.len(), seen.lapses, seen.longest_lapse), (1, 0, 1, 4));
        let seen = kept(&[&lapse[..], &[at(12, Fact::Event(event))]].concat());
        assert_eq!(seen.lost, ["k1-0 lost token 1 at 0.000 s: expired"]);
    }

    #[test]
    fn calls_are_paired_with_their_answers() {
        let call = Call::Extend { token: 4, ttl_ms: 3_000 };
        let invoke = Invoke { through: Some(2), ..Invoke::new(7, "x1-2-0", "x1-2-0", call) };
        let answer = Answer::Granted { token: 4 };
        let records = [
            at(1_000_000, Fact::Invoke(invoke)),
            at(3_500_000, Fact::Return(Return { op: 7, answer, lease: None })),
        ];
        let answered = through_one(&records);
        assert_eq!((answered[0].through, answered[0].took(), answered[0].is_acknowledged()), (2, 2.5, true));
        assert_eq!(spread(answered.iter().map(CompletedCall::took).collect()), Some((2.5, 2.5, 2.5)));
        assert_eq!(spread(Vec::new()), None);
    }
}
