//! Passes a night in virtual time.

use std::collections::BTreeMap;
use std::rc::Rc;

use api::calls::{GetPlan, JobRecordView};
use api::wire::{Occurrence, SchedulePlan};
use lease::Token;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::cluster::Cluster;
use super::script::{CRON, Deployment, Fault, Fleet, Night, Replica, Work};
use super::trace::{End, Trace};
use crate::tests::ms;
use crate::{DAY_MS, HOUR_MS, Schedule};

/// A night lasts from this long before its scheduled time, for a day.
const EVENING_MS: u64 = 4 * HOUR_MS;
/// A real scheduler sees a change within this time.
const POLL_MS: u64 = 10_000;

pub(super) struct World {
    pub(super) rng: SmallRng,
    pub(super) fleet: Fleet,
    pub(super) night: Night,
    pub(super) trace: Trace,
    pub(super) cluster: Cluster,
    pub(super) schedule: Rc<Schedule>,
    /// The processes that are alive, by their ids.
    pub(super) processes: BTreeMap<usize, Process>,
    /// By time, and then in the order of their creation.
    events: BTreeMap<(u64, usize), Event>,
    /// Numbers events, processes, callers and places in queues.
    counter: usize,
    /// The ends of the faults that last.
    pub(super) refuses_until: u64,
    pub(super) loses_reports_until: u64,
    pub(super) is_down_until: u64,
}

pub(super) enum Event {
    Fault(Fault),
    /// Starts a process of a replica.
    Start(Replica),
    /// The next step of a deployment, which has yet to replace these processes.
    Replace(Deployment, Vec<usize>),
    /// Ends a canary.
    Stop(usize),
    Resume,
    /// A caller repeats its call for a run.
    Repeat {
        caller: usize,
        key: Option<String>,
        again: bool,
    },
    /// Another program takes the job's lease for a moment.
    Touch,
    /// All idle schedulers poll, although nothing has changed.
    Poll,
    /// A grant expires.
    Tick,
}

pub(super) struct Process {
    pub(super) replica: Replica,
    pub(super) schedule: Rc<Schedule>,
    pub(super) request: GetPlan,
    /// The true time of its start.
    pub(super) start: u64,
    pub(super) step: Step,
    /// When it polls, its wait times out, or its work ends.
    pub(super) wake: u64,
    /// Its offers since its last run.
    pub(super) offers: Vec<u64>,
}

pub(super) enum Step {
    Idle,
    /// It waits for the marker, or with that for the job's lease.
    Queued {
        offer: Offer,
        place: usize,
        marker: Option<Token>,
    },
    Running(Attempt),
}

pub(super) struct Offer {
    pub(super) key: String,
    pub(super) plan: SchedulePlan,
    pub(super) time: u64,
}

pub(super) struct Attempt {
    pub(super) offer: Offer,
    /// Its position in the trace.
    pub(super) run: usize,
    pub(super) token: Token,
    /// `None` if the marker was released before the start.
    pub(super) marker: Option<Token>,
    /// How it will end, unless a fault comes first.
    pub(super) end: End,
    /// Whether it neither extends its grants nor reacts.
    pub(super) is_blocked: bool,
}

impl Process {
    pub(super) fn clock(&self, now: u64) -> u64 {
        now.strict_add_signed(self.replica.skew_ms)
    }

    fn extended(&self) -> [Option<Token>; 2] {
        match &self.step {
            Step::Queued { marker, .. } => [*marker, None],
            Step::Running(attempt) if !attempt.is_blocked => [attempt.marker, Some(attempt.token)],
            _ => [None, None],
        }
    }
}

impl World {
    pub(super) fn new(fleet: Fleet, rng: SmallRng) -> World {
        let now = ms("2027-01-05T03:00") - EVENING_MS;
        let mut world = World {
            rng,
            cluster: Cluster::new(now),
            fleet,
            night: Night { work: Work::Succeeds, length_ms: 0, faults: Vec::new() },
            trace: Trace::default(),
            schedule: World::prepared(CRON, now),
            processes: BTreeMap::new(),
            events: BTreeMap::new(),
            counter: 0,
            refuses_until: 0,
            loses_reports_until: 0,
            is_down_until: 0,
        };
        for replica in world.fleet.replicas.clone().into_iter().filter(|it| !it.is_cron) {
            world.after(0, Event::Start(replica));
        }
        world
    }

    pub(super) fn prepared(cron: &str, now: u64) -> Rc<Schedule> {
        Rc::new(Schedule::parse(cron, "UTC").unwrap().prepared(now).unwrap())
    }

    pub(super) fn next_number(&mut self) -> usize {
        self.counter += 1;
        self.counter
    }

    pub(super) fn after(&mut self, delay_ms: u64, event: Event) {
        let number = self.next_number();
        self.events.insert((self.cluster.now + delay_ms, number), event);
    }

    /// Returns the job's page at the end of the night.
    pub(super) fn pass(&mut self, night: Night) -> JobRecordView {
        let end = self.cluster.now + DAY_MS;
        let tonight = self.schedule.after(self.cluster.now).next().unwrap();
        self.begin(tonight, night);
        while !self.trace.has_spun {
            let event = self.events.first_key_value().map_or(end, |(key, _)| key.0);
            let process =
                self.processes.iter().map(|(id, it)| (it.wake, *id)).min().filter(|it| it.0 < event);
            let time = process.map_or(event, |it| it.0).min(end);
            if time > self.cluster.now {
                let extended = Vec::from_iter(self.processes.values().flat_map(Process::extended).flatten());
                self.cluster.advance(time, &extended);
            }
            match process {
                _ if time == end => break,
                Some((_, id)) => self.wake(id),
                None => {
                    let (_, event) = self.events.pop_first().unwrap();
                    self.handle(event);
                }
            }
            self.settle();
        }
        self.cluster.page()
    }

    fn begin(&mut self, tonight: Occurrence, night: Night) {
        for (offset, fault) in &night.faults {
            self.after(EVENING_MS.strict_add_signed(*offset), Event::Fault(*fault));
        }
        for replica in self.fleet.replicas.clone().into_iter().filter(|it| it.is_cron) {
            self.after(EVENING_MS.strict_add_signed(-replica.skew_ms), Event::Start(replica));
        }
        self.after(DAY_MS - 2 * POLL_MS, Event::Poll);
        self.keep_history(lease::HISTORY_MAX);
        self.night = night;
        self.trace.tonight = tonight;
        self.trace.first_run = self.trace.runs.len();
        self.trace.late_exits.clear();
        self.trace.refusals.clear();
    }

    /// Serves the queues, and lets idle schedulers notice a change at their next poll.
    fn settle(&mut self) {
        while std::mem::take(&mut self.cluster.has_changed) {
            let place = |(id, it): (&usize, &Process)| match it.step {
                Step::Queued { place, .. } => Some((place, *id)),
                _ => None,
            };
            let mut waiters = Vec::from_iter(self.processes.iter().filter_map(place));
            waiters.sort_unstable();
            for (_, id) in waiters {
                self.acquire(id);
            }
            let now = self.cluster.now;
            for process in self.processes.values_mut() {
                if matches!(process.step, Step::Idle)
                    && !process.replica.is_cron
                    && process.wake > now + POLL_MS
                {
                    process.wake = now + self.rng.random_range(1..=POLL_MS);
                }
            }
        }
    }
}
