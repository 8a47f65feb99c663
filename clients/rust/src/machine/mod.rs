//! The session's logic as a pure state machine. Most programs need only [`crate::Session`].
//!
//! ```text
//!     calls, responses, lost connections, time ──▶ handle(now, input) ──▶ effects
//! ```
//!
//! It does no I/O, reads no clock, and draws its randomness from a seed. The session's task drives
//! it with sockets, and the simulator drives the same code without them.
//!
//! Terms:
//! * An *operation* (op) is one call, from the request to its outcome.
//! * An *attempt* is one transmission of a call.
//! * A *link* is one connection to a member.
//! * *Belief* is the conclusion that the caller may act as the holder of a grant.
//!
//! Invariants:
//! * Belief ends `hold_ms` after the successful attempt was sent. It ends permanently as soon as
//!   the caller requests a release.
//! * A write with an unanswered attempt never ends as refused or unavailable, unless a response
//!   proves that no attempt had or will have an effect.
//! * The session checks whether an unanswered attempt has won a grant, and releases that grant.
//!   It also releases a grant that a response reports after its call has ended.
//!
//! | module | purpose |
//! |---|---|
//! | [`steps`] | inputs and effects |
//! | `op`, `dispatch` | the state of a call; sending, retries and timeouts |
//! | `acquire`, `watch` | what these two calls need in addition |
//! | `runs` | the grants of a job's attempt |
//! | `hold_all` | waiting for several leases, in name order |
//! | `responses`, `reply_classifier` | handling a reply; what it proves |
//! | `late` | replies to calls that have ended |
//! | `withdrawal` | the cleanup before a close |
//! | `connections`, `cluster_binding` | which endpoint and cluster to use |
//! | `lease_state`, `leases`, `keep_alive` | the state of each lease; how calls change it; automatic extends and cleanup |
//! | `part`, `lease_name`, `spelling` | the leases that a call names |
//! | `instance`, `assignment` | the session's instances; which one a call uses |
//! | `deadlines`, `timers` | the deadlines of attempts; wake-ups |

mod acquire;
mod assignment;
mod cluster_binding;
mod connections;
mod deadlines;
mod dispatch;
mod hold_all;
mod instance;
mod keep_alive;
mod late;
mod lease_name;
mod lease_state;
mod leases;
mod op;
mod part;
mod reply_classifier;
mod responses;
mod runs;
mod spelling;
pub mod steps;
mod timers;
mod watch;
mod withdrawal;

use std::collections::BTreeMap;

use api::wire::Problem;
pub(crate) use assignment::takes_lease;
use cluster_binding::Clusters;
pub use cluster_binding::ForeignEndpoint;
use connections::Connections;
use hold_all::HoldAll;
pub use instance::Instance;
use instance::Instances;
use late::LateAttempt;
use lease_name::LeaseName;
use lease_state::LeaseState;
use op::Op;
pub use spelling::normalized;
pub use steps::{Config, End, LinkId, OpId};
use timers::{Timer, Timers};

use crate::backoff::Rng;
use crate::belief::Belief;
use crate::small_map::SmallMap;
use crate::{Error, Instant, Unknown};

/// One session, without its sockets.
#[derive(Debug)]
pub struct Machine {
    config: Config,
    rng: Rng,
    /// The calls without an outcome. Boxed, because a B-tree node has space for eleven values.
    ops: SmallMap<OpId, Box<Op>>,
    /// Which call and link each unanswered frame belongs to.
    frames: SmallMap<u64, (OpId, LinkId)>,
    /// The unanswered claims and acquires of calls that have ended, by frame.
    late: BTreeMap<u64, LateAttempt>,
    /// The leases that a call or a grant of this session names; `keep_alive` removes unused ones.
    leases: BTreeMap<LeaseName, Box<LeaseState>>,
    /// The leases of locally expired grants, by token, until `forget_lapsed`.
    lapsed: BTreeMap<u64, LeaseName>,
    /// The pending [`steps::Request::HoldAll`] requests. Between steps, each has one call in `ops`.
    hold_alls: BTreeMap<OpId, Box<HoldAll>>,
    instances: Instances,
    connections: Connections,
    clusters: Clusters,
    timers: Timers,
    response_times: deadlines::ResponseTimes,
    /// The latest frame id. Ids are unique across connections.
    frame_last: u64,
    /// The latest id of the session's own calls, from `OWN_OPS_START`.
    own_op_last: u64,
    /// The latest sequence number of a claim or acquire.
    seq_last: u64,
    /// The caller's list of effects during a step. Empty between steps.
    out: Vec<steps::Effect>,
}

// The machine's own calls are numbered from this value. Callers' calls are numbered from 1.
const OWN_OPS_START: u64 = 1 << 63;

impl Machine {
    /// Creates a disconnected session. The first call or [`steps::Request::Ready`] makes it connect.
    pub fn new(config: Config) -> Machine {
        assert!(!config.endpoints.is_empty(), "a session needs an endpoint");
        Machine {
            rng: Rng::new(config.seed),
            connections: Connections::new(config.endpoints.len()),
            instances: Instances::new(config.instance),
            config,
            hold_alls: BTreeMap::new(),
            ops: SmallMap::default(),
            frames: SmallMap::default(),
            late: BTreeMap::new(),
            leases: BTreeMap::new(),
            lapsed: BTreeMap::new(),
            clusters: Clusters::default(),
            timers: Timers::default(),
            response_times: deadlines::ResponseTimes::default(),
            frame_last: 0,
            own_op_last: OWN_OPS_START,
            seq_last: 0,
            out: Vec::new(),
        }
    }

    /// Handles one input, and appends the resulting effects in order. `now` must never decrease.
    pub fn handle(&mut self, now: Instant, input: steps::Input, effects: &mut Vec<steps::Effect>) {
        use steps::Input;
        std::mem::swap(&mut self.out, effects);
        let wake_before = self.timers.first();
        self.connections.forget_closed();
        match input {
            Input::Ask { op, ask, ends } => self.ask(now, op, ask, ends),
            Input::Abandon { op } => self.abandon(now, op),
            Input::Disown { namespace, name, token, instance } => {
                self.disown(now, &LeaseName::new(&namespace, &name, instance), token)
            }
            Input::Keep { namespace, name, token, instance } => {
                self.keep(now, &LeaseName::new(&namespace, &name, instance), token)
            }
            Input::Opened { link } => self.opened(now, link),
            Input::Lost { link, cause } => self.lost(now, link, &cause),
            Input::Heard { link } => self.connections.heard(now, link),
            Input::Answer { link, frame } => self.answer(now, link, frame),
            Input::Wake => {}
            Input::Close => self.close(),
        }
        self.run_due(now);
        std::mem::swap(&mut self.out, effects);
        match self.timers.first() {
            Some(at) if Some(at) != wake_before => effects.push(steps::Effect::Wake(at)),
            _ => {}
        }
    }

    /// When the machine wants [`steps::Input::Wake`], if at all.
    pub fn next_wake(&self) -> Option<Instant> {
        self.timers.first()
    }

    /// Whether the session's caller may act as the holder of this lease at `now`.
    pub fn is_held(&self, namespace: &str, name: &str, now: Instant) -> bool {
        self.beliefs_in(namespace, name).any(|belief| belief.is_held(now))
    }

    /// The beliefs of all the session's instances in one lease.
    fn beliefs_in(&self, namespace: &str, name: &str) -> impl Iterator<Item = &Belief> {
        self.states_of(namespace, name).filter_map(|(_, lease)| lease.belief())
    }

    /// The states of all the session's instances for one lease.
    fn states_of(
        &self,
        namespace: &str,
        name: &str,
    ) -> impl Iterator<Item = (&LeaseName, &LeaseState)> + use<'_> {
        let name = LeaseName::new(namespace, name, None);
        let leases = self.leases.range(&name..).take_while(move |(key, _)| key.parts() == name.parts());
        leases.map(|(name, lease)| (name, &**lease))
    }

    /// The beliefs behind [`Machine::is_held`], as namespace, name, token and `safe_until`.
    pub fn beliefs(&self) -> impl Iterator<Item = (&str, &str, u64, Instant)> {
        self.leases.iter().filter_map(|(name, lease)| {
            let belief = lease.belief()?;
            let (namespace, name) = name.parts();
            Some((namespace, name, belief.token(), belief.safe_until()?))
        })
    }

    /// Ends a caller's request with `problem`, because waiting cannot help, or without one as closed.
    /// The outcome is unknown if an earlier attempt may have taken effect.
    pub(crate) fn fail(
        &mut self,
        now: Instant,
        id: OpId,
        problem: Option<Problem>,
        effects: &mut Vec<steps::Effect>,
    ) {
        // A session that lingers after its close can still record a job's end.
        if problem.is_none() && self.ops.get(&id).is_some_and(|op| op.starts_cooldown()) {
            return;
        }
        std::mem::swap(&mut self.out, effects);
        let call = self.hold_alls.get(&id).map_or(Some(id), |request| request.call);
        let error = match call.and_then(|call| op::in_doubt(self.ops.get(&call)?)) {
            Some(unknown) => Error::Unknown(Unknown { last: problem, ..unknown }),
            None => problem.map_or(Error::Unavailable(crate::Unavailable::Closed), Error::Refused),
        };
        if self.hold_alls.contains_key(&id) {
            self.fail_hold_all(now, id, Err(error));
        } else {
            self.finish(now, id, Err(error));
        }
        std::mem::swap(&mut self.out, effects);
    }

    fn run_due(&mut self, now: Instant) {
        while let Some(timer) = self.timers.pop_due(now) {
            match timer {
                Timer::Op(op) => self.op_due(now, op),
                Timer::Lease(name) => {
                    if let Some(lease) = self.leases.get_mut(&name) {
                        lease.timer = None;
                    }
                    self.lease_due(now, &name);
                }
                Timer::Connection(link) => self.link_due(now, link),
                Timer::Connect => self.connect_due(now),
                Timer::HeadStart => self.head_start_due(now),
                Timer::Probe => self.probe_due(now),
                Timer::Home => self.home_due(now),
                Timer::HoldAll(id) => self.hold_all_due(now, id),
            }
        }
    }

    fn next_own_op(&mut self) -> OpId {
        self.own_op_last += 1;
        OpId(self.own_op_last)
    }

    fn next_frame(&mut self) -> u64 {
        self.frame_last += 1;
        self.frame_last
    }

    fn next_seq(&mut self) -> u64 {
        self.seq_last += 1;
        self.seq_last
    }
}

#[cfg(test)]
mod tests;
