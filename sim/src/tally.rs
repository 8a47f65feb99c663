//! Counts faults and outcomes, to show what the runs have actually covered.

use std::collections::BTreeMap;
use std::fmt;

macro_rules! happenings {
    ($($happened:ident = $text:literal,)*) => {
        /// A kind of event that is counted.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Happened {
            $(#[doc = $text] $happened,)*
        }

        impl Happened {
            const ALL: &[Happened] = &[$(Happened::$happened,)*];

            const fn as_str(self) -> &'static str {
                match self { $(Happened::$happened => $text,)* }
            }
        }
    };
}

happenings! {
    Killed = "members killed",
    PowerCut = "power cuts of a member",
    PowerCutOfAll = "power cuts of all members",
    SyncFailed = "failed syncs",
    TailCut = "torn tails truncated",
    UnprovableCut = "tails truncated with the operator's consent",
    DiskFull = "disks full, and cleared",
    DiskStalled = "disks stalled",
    DiskDecayed = "bits flipped at rest",
    DecayRefused = "corrupt disks rejected",
    CutInSync = "power lost while a sync was pending",
    CutAfterVote = "power lost right after a vote",
    CutInRename = "power lost at a snapshot's rename",
    Paused = "members paused",
    ClientPaused = "clients paused",
    NetworkCut = "network partitions",
    ConnectionBroken = "connections broken",
    ClockStrayed = "clocks outside rho",
    Elected = "elections won",
    LeadHandedOn = "leadership transfers",
    ObserverAdded = "observers added",
    VoterPromoted = "voters promoted",
    MemberRemoved = "members removed",
    VoterReplaced = "voters replaced",
    MemberMoved = "members moved to another address",
    MemberDrained = "members drained",
    DrainEnded = "drains ended",
    SnapshotTaken = "snapshots taken",
    SnapshotInstalled = "snapshots installed",
    WaitMetSnapshot = "waits pending when a snapshot was installed",
    WaitFreedBySnapshot = "waits for a lease that the snapshot freed",
    SegmentPurged = "log segments purged",
    Applied = "distinct entries applied",
    Granted = "grants",
    Extended = "extends",
    Released = "releases",
    HandedOn = "transfers",
    Expired = "expiries",
    Unconfirmed = "grants never confirmed",
    Revoked = "revokes",
    Succeeded = "grants to the next waiter",
    WaitTold = "waits answered",
    WaitEnded = "waits cancelled or rejected",
    AcquireEnded = "acquires that ended without a grant",
    Unknown = "unknown answers",
}

/// The counts of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally(BTreeMap<Happened, u64>);

impl Tally {
    pub(crate) fn count(&mut self, happened: Happened) {
        self.add(happened, 1);
    }

    pub(crate) fn add(&mut self, happened: Happened, times: u64) {
        if times > 0 {
            *self.0.entry(happened).or_default() += times;
        }
    }
}

/// The counts of many runs. `Display` prints how often each event occurred, and in how many runs.
#[derive(Clone, Debug, Default)]
pub struct Totals(BTreeMap<Happened, (u64, u64)>);

impl Totals {
    /// Adds the counts of a run.
    pub fn add(&mut self, tally: &Tally) {
        for (happened, count) in &tally.0 {
            let (sum, runs) = self.0.entry(*happened).or_default();
            (*sum, *runs) = (*sum + count, *runs + 1);
        }
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return Ok(());
        }
        writeln!(f, "{:>12}  in seeds", "times")?;
        for happened in Happened::ALL {
            let (sum, runs) = self.0.get(happened).copied().unwrap_or_default();
            writeln!(f, "{sum:>12}  {runs:>8}  {}", happened.as_str())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_includes_zero_counts() {
        let (mut tally, mut totals) = (Tally::default(), Totals::default());
        tally.count(Happened::Paused);
        tally.count(Happened::Paused);
        totals.add(&tally);
        totals.add(&Tally::default());
        let table = totals.to_string();
        assert!(table.contains("           2         1  members paused\n"), "{table}");
        assert!(table.contains("           0         0  members killed\n"), "{table}");
        assert_eq!(Totals::default().to_string(), "", "empty totals print no table");
    }
}
