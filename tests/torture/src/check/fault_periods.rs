//! The fault periods of a history. A period covers a fault and the time its effects need to settle.

use crate::history::{Fact, HOST_STALL, Nanos, Record};

/// Disjoint fault periods, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FaultPeriods {
    spans: Vec<(Nanos, Nanos)>,
    /// The end of the last injected fault, without its settling time.
    last_end: Option<(Nanos, usize)>,
    /// A fault that never ended.
    open: Option<usize>,
    /// When a clock's rate error first exceeded rho.
    beyond_rho: Option<Nanos>,
}

impl FaultPeriods {
    /// Reads the faults of an ordered history.
    pub(crate) fn read(records: &[Record], settle: Nanos) -> FaultPeriods {
        let mut faults = FaultPeriods::default();
        let mut open: Vec<(u64, Nanos, usize)> = Vec::new();
        for (index, record) in records.iter().enumerate() {
            let Fact::Fault(fault) = &record.what else { continue };
            if fault.beyond_rho {
                faults.beyond_rho.get_or_insert(record.at);
            }
            if fault.on {
                open.push((fault.fault, record.at, index));
            } else if let Some(i) = open.iter().position(|(number, ..)| *number == fault.fault) {
                let (_, from, _) = open.swap_remove(i);
                faults.spans.push((from, record.at.saturating_add(settle)));
                // A stall can end with the history, which leaves no time for a recovery.
                if fault.kind != HOST_STALL {
                    faults.last_end = Some((record.at, index));
                }
            }
        }
        faults.open = open.iter().map(|(_, _, index)| *index).min();
        faults.spans.extend(open.iter().map(|(_, from, _)| (*from, Nanos::MAX)));
        faults.merge();
        faults
    }

    /// Whether a fault period overlaps the interval.
    pub(crate) fn within(&self, from: Nanos, to: Nanos) -> bool {
        let next = self.spans.partition_point(|(_, end)| *end <= from);
        self.spans.get(next).is_some_and(|(start, _)| *start < to)
    }

    /// The total overlap of the fault periods with the interval.
    pub(crate) fn length(&self, from: Nanos, to: Nanos) -> Nanos {
        let next = self.spans.partition_point(|(_, end)| *end <= from);
        if to <= from {
            return 0;
        }
        let spans = self.spans[next..].iter().take_while(|(start, _)| *start < to);
        spans.map(|(start, end)| (*end).min(to) - (*start).max(from)).sum()
    }

    /// How many disjoint stretches of `length` fit into the interval outside the fault periods.
    pub(crate) fn calm_stretches(&self, mut from: Nanos, to: Nanos, length: Nanos) -> u64 {
        let next = self.spans.partition_point(|(_, end)| *end <= from);
        let mut count = 0;
        for (start, end) in self.spans[next..].iter().take_while(|(start, _)| *start < to) {
            count += start.saturating_sub(from) / length;
            from = *end;
        }
        count + to.saturating_sub(from) / length
    }

    /// When the last injected fault ended, and the index of that record.
    pub(crate) fn last_end(&self) -> Option<(Nanos, usize)> {
        self.last_end
    }

    /// A fault that never ended.
    pub(crate) fn open(&self) -> Option<usize> {
        self.open
    }

    /// Whether a clock's rate error had exceeded rho by time `by`.
    pub(crate) fn beyond_rho(&self, by: Nanos) -> bool {
        self.beyond_rho.is_some_and(|from| from <= by)
    }

    fn merge(&mut self) {
        self.spans.sort_unstable();
        let mut merged: Vec<(Nanos, Nanos)> = Vec::new();
        for (from, to) in std::mem::take(&mut self.spans) {
            match merged.last_mut() {
                Some((_, end)) if from <= *end => *end = to.max(*end),
                _ => merged.push((from, to)),
            }
        }
        self.spans = merged;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Fault;

    fn record(at: Nanos, fault: u64, on: bool) -> Record {
        let (kind, target) = ("kill".to_owned(), "member 1".to_owned());
        Record { at, what: Fact::Fault(Fault { fault, kind, target, on, beyond_rho: false }) }
    }

    #[test]
    fn overlapping_periods_merge_and_lengths_add_up() {
        let records = [
            record(10, 1, true),
            record(15, 2, true),
            record(20, 1, false),
            record(30, 2, false),
            record(50, 3, true),
        ];
        let faults = FaultPeriods::read(&records, 5);
        assert_eq!(faults.spans, [(10, 35), (50, Nanos::MAX)]);
        assert_eq!((faults.length(0, 100), faults.length(12, 13), faults.length(35, 50)), (75, 1, 0));
        assert_eq!(
            (faults.length(60, 55), faults.length(12, 12)),
            (0, 0),
            "an empty interval has no overlap"
        );
        assert!(faults.within(34, 36) && !faults.within(35, 50) && faults.within(49, 51));
        assert_eq!((faults.calm_stretches(0, 100, 5), faults.calm_stretches(20, 44, 5)), (5, 1));
        assert_eq!((faults.open(), faults.last_end()), (Some(4), Some((30, 3))));
    }
}
