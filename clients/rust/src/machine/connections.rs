//! Chooses the endpoint, and manages the session's connections (*links*).
//!
//! A session sends on its *current* connection. While it switches, it also has *candidates* (see
//! `race`), and afterwards *draining* connections that still deliver responses.
//!
//! ```text
//!  connect ──▶ candidate ──welcomed──▶ current ──replaced──▶ draining ──answered, or 10 s──▶ closed
//!     ▲           │ lost                  │ lost
//!     └──backoff──┴───────────────────────┘
//! ```
//!
//! The first connection is used as soon as it opens, because it determines the session's cluster
//! (see `cluster_binding`).
//!
//! The first endpoint is the session's *home*. After a failover, the session eventually returns
//! there, so that a restarted member gets its share of the load again. Each time the home member
//! asks the session to leave, the session stays away twice as long.

mod liveness;
mod race;
mod silence;

use std::time::Duration;

use api::calls::{Call, ClientFrame};
use api::wire;

use self::liveness::IDLE_TIMEOUT;
use self::silence::Probe;
use super::op::Stage;
use super::steps::{Effect, Request};
use super::{LinkId, Machine, OpId, Timer};
use crate::{EndpointError, Instant, backoff};

/// How many times the delay before returning home can double.
const AWAY_DOUBLINGS: u32 = 4;
/// The jitter before a reconnect, for sessions that lose a member at the same time.
const RECONNECT_JITTER: Duration = Duration::from_millis(250);
/// How long a member may take to say which cluster it belongs to.
const WELCOME_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Connections {
    current: Option<Connection>,
    candidates: Vec<Connection>,
    /// How many more endpoints may join the race of the candidates.
    untried: usize,
    /// The oldest comes first.
    draining: Vec<Draining>,
    /// The index of the next endpoint to try.
    cursor: usize,
    /// Set if the latest current connection went to a host name.
    visit: Option<Visit>,
    /// Whether a candidate is an attempt to return home.
    homing: bool,
    /// When the session connected to home. `None` if it is elsewhere, or was asked to leave.
    home_since: Option<Instant>,
    /// How many consecutive times home has asked the session to leave.
    sent_away: u32,
    /// The number of consecutive connections that their members soon sent away.
    short_links: usize,
    /// The number of consecutive failures to connect.
    failures: u32,
    /// Each endpoint's latest failure since the last successful connection.
    causes: Vec<Option<String>>,
    /// The connections that the state machine closed in this step, with the reasons.
    closed: Vec<(LinkId, String)>,
    link_last: u64,
    /// See [`Machine::avoid_silent_members`].
    avoids_silence: bool,
    /// The silent endpoint that the session has left, until `take_silent_endpoint`.
    left_silent: Option<Box<str>>,
}

#[derive(Clone, Debug)]
struct Connection {
    id: LinkId,
    endpoint: usize,
    /// When it became the current connection.
    accepted_at: Instant,
    /// Whether its member has sent a go-away notice.
    is_sent_away: bool,
    heard_at: Instant,
    pinged_at: Option<Instant>,
    /// Set while the member must show that it is alive (see `silence`).
    probe: Option<Probe>,
    /// The frame id of the unanswered hello.
    hello: Option<u64>,
}

impl Connections {
    pub(super) fn new(endpoints: usize) -> Connections {
        Connections {
            current: None,
            candidates: Vec::new(),
            untried: 0,
            draining: Vec::new(),
            cursor: 0,
            visit: None,
            homing: false,
            home_since: None,
            sent_away: 0,
            short_links: 0,
            failures: 0,
            causes: vec![None; endpoints],
            closed: Vec::new(),
            link_last: 0,
            avoids_silence: false,
            left_silent: None,
        }
    }

    pub(super) fn current(&self) -> Option<LinkId> {
        self.current.as_ref().map(|link| link.id)
    }

    /// The index of the current endpoint, or of the next one to try.
    pub(super) fn endpoint(&self) -> usize {
        self.current.as_ref().map_or(self.cursor, |link| link.endpoint)
    }

    pub(super) fn heard(&mut self, now: Instant, id: LinkId) {
        if let Some(link) = self.link(id) {
            link.heard_at = now;
            link.pinged_at = None;
            link.probe = link.probe.map(Probe::after_data);
        }
    }

    fn open(&mut self, now: Instant) -> (LinkId, usize) {
        if self.omitted_endpoint(now) == Some(self.cursor) {
            self.cursor = (self.cursor + 1) % self.causes.len();
        }
        let endpoint = self.cursor;
        (self.open_at(now, endpoint), endpoint)
    }

    fn open_at(&mut self, now: Instant, endpoint: usize) -> LinkId {
        self.link_last += 1;
        let id = LinkId(self.link_last);
        self.cursor = (endpoint + 1) % self.causes.len();
        self.candidates.push(Connection {
            id,
            endpoint,
            accepted_at: now,
            is_sent_away: false,
            heard_at: now,
            pinged_at: None,
            probe: None,
            hello: None,
        });
        id
    }

    /// The current or draining connection with this id.
    fn link(&mut self, id: LinkId) -> Option<&mut Connection> {
        let draining = self.draining.iter_mut().map(|draining| &mut draining.link);
        self.current.iter_mut().chain(draining).find(|link| link.id == id)
    }

    /// Whether the link is open or about to be, and not in use yet.
    pub(super) fn is_candidate(&self, id: LinkId) -> bool {
        self.candidates.iter().any(|link| link.id == id)
    }

    fn candidate(&mut self, id: LinkId) -> Option<&mut Connection> {
        self.candidates.iter_mut().find(|link| link.id == id)
    }

    fn take_candidate(&mut self, id: LinkId) -> Option<Connection> {
        self.candidates.extract_if(.., |link| link.id == id).next()
    }

    /// If `frame` is the connection's hello, marks it as answered and returns the endpoint's index.
    pub(super) fn take_hello(&mut self, id: LinkId, frame: u64) -> Option<usize> {
        let link = if self.is_candidate(id) { self.candidate(id) } else { self.link(id) }?;
        link.hello.take_if(|hello| *hello == frame).map(|_| link.endpoint)
    }

    pub(super) fn forget_closed(&mut self) {
        self.closed.clear();
    }
}

impl Machine {
    /// Schedules a new connection. Backs off after each round in which all endpoints have failed.
    pub(super) fn schedule_connect(&mut self, now: Instant) {
        if !self.connections.candidates.is_empty() || self.timers.is_set(&Timer::Connect) {
            return;
        }
        let round = u32::try_from(self.endpoints()).unwrap_or(u32::MAX);
        let after = if self.connections.failures > 0 && self.connections.failures.is_multiple_of(round) {
            let (ttl, rounds) = (self.ttl_at_stake(), self.connections.failures / round);
            let pause = backoff::pause(rounds, ttl, &mut self.rng);
            let rejoins = rounds <= backoff::REJOIN_TRIES && self.has_acquire();
            if rejoins { backoff::rejoin_pause(pause, &mut self.rng) } else { pause }
        } else {
            Duration::ZERO
        };
        self.timers.set(Timer::Connect, Some(now.after(after)));
    }

    /// Cancels the delay that a go-away notice asked for. That delay spreads the reconnects of
    /// sessions that the member still serves, and must not hold up an extend or acquire that it has
    /// rejected.
    pub(super) fn cancel_go_away_delay(&mut self) {
        if self.connections.current.is_some() && self.connections.failures == 0 {
            self.timers.set(Timer::Connect, None);
        }
    }

    /// Ends the backoff, so that all endpoints are tried in turn without a pause.
    pub(crate) fn restart_connecting(&mut self, now: Instant) {
        self.connections.failures = 0;
        self.timers.set(Timer::Connect, Some(now));
    }

    /// When to try home again. The time has jitter, because many sessions may have left together.
    fn home_at(&mut self, now: Instant) -> Instant {
        // Back off from a member that keeps asking sessions to leave, as a draining member does.
        let after =
            self.config.home_after * (1 << self.connections.sent_away.saturating_sub(1).min(AWAY_DOUBLINGS));
        now.after(after).after(self.rng.up_to(after))
    }

    pub(super) fn home_due(&mut self, now: Instant) {
        if self.connections.current.is_none()
            || !self.connections.candidates.is_empty()
            || !self.connections.draining.is_empty()
        {
            let home_at = self.home_at(now);
            return self.timers.set(Timer::Home, Some(home_at));
        }
        self.connections.cursor = 0;
        self.connections.homing = true;
        self.connect_due(now);
    }

    /// The connection on which calls are sent, if any.
    pub fn link(&self) -> Option<LinkId> {
        self.connections.current()
    }

    /// Why the machine closed this link in its last step.
    pub fn why_closed(&self, link: LinkId) -> Option<&str> {
        self.connections.closed.iter().find(|(closed, _)| *closed == link).map(|(_, why)| why.as_str())
    }

    pub(super) fn opened(&mut self, now: Instant, id: LinkId) {
        if !self.connections.is_candidate(id) {
            return;
        }
        let hello = self.greet(id);
        if let Some(link) = self.connections.candidate(id) {
            link.hello = hello;
        }
        if hello.is_none() || !self.clusters.is_known() {
            return self.accept(now, id);
        }
        let within = self.ttl_at_stake().map_or(WELCOME_TIMEOUT, |ttl| WELCOME_TIMEOUT.min(ttl / 2));
        self.timers.set(Timer::Connection(id), Some(now.after(within)));
    }

    /// Makes a candidate the current connection.
    pub(super) fn accept(&mut self, now: Instant, id: LinkId) {
        let Some(mut link) = self.connections.take_candidate(id) else { return };
        self.end_race();
        self.connections.cursor = (link.endpoint + 1) % self.endpoints();
        link.accepted_at = now;
        link.heard_at = now;
        let at_home = link.endpoint == 0;
        self.connections.homing = false;
        if self.connections.home_since.is_some_and(|since| since.after(self.config.home_after) <= now) {
            // The session stayed at home for at least `home_after`, so reset the backoff.
            self.connections.sent_away = 0;
        }
        self.connections.home_since = at_home.then_some(now);
        self.connections.failures = 0;
        self.connections.causes.fill(None);
        let before = self.connections.current.replace(link);
        self.timers.set(Timer::Connection(id), Some(now.after(IDLE_TIMEOUT)));
        let home_at = (!at_home).then(|| self.home_at(now));
        self.timers.set(Timer::Home, home_at);
        if let Some(before) = before {
            self.connections.record_end(now, &before);
            self.record_silence(&before);
            self.drain(now, before);
        }
        self.dispatch_all(now);
        self.close_drained();
    }

    pub(super) fn lost(&mut self, now: Instant, id: LinkId, cause: &str) {
        self.timers.set(Timer::Connection(id), None);
        if let Some(link) = self.connections.take_candidate(id) {
            self.connections.causes[link.endpoint] = Some(cause.to_owned());
            // A failed reconnect to the first endpoint does not count as a failure while another
            // connection works.
            if std::mem::take(&mut self.connections.homing) && self.connections.current.is_some() {
                let home_at = self.home_at(now);
                self.timers.set(Timer::Home, Some(home_at));
            } else {
                self.connections.failures = self.connections.failures.saturating_add(1);
            }
            self.candidate_lost(now, link.heard_at);
        } else if let Some(link) = self.connections.current.take_if(|link| link.id == id) {
            self.connections.causes[link.endpoint] = Some(cause.to_owned());
            self.connections.record_end(now, &link);
            self.requeue_calls(now, id);
            if !self.connections.is_resting() || self.has_unsent_call() {
                self.schedule_reconnect(now);
            }
        } else if let Some(at) = self.connections.draining.iter().position(|it| it.link.id == id) {
            self.connections.draining.remove(at);
            self.requeue_calls(now, id);
            self.dispatch_all(now);
        }
    }

    // Adds jitter, because thousands of sessions may have lost the same member. A waiter does not
    // wait for the delay of a go-away notice.
    fn schedule_reconnect(&mut self, now: Instant) {
        let needs_timer = !self.timers.is_set(&Timer::Connect) || self.has_acquire();
        if needs_timer && self.connections.candidates.is_empty() {
            let most = self.ttl_at_stake().map_or(RECONNECT_JITTER, |ttl| RECONNECT_JITTER.min(ttl / 8));
            let after = self.rng.up_to(most);
            self.timers.set(Timer::Connect, Some(now.after(after)));
        }
    }

    pub(super) fn going(&mut self, now: Instant, id: LinkId, going: &wire::Going) {
        if self.connections.current() != Some(id) {
            return;
        }
        self.connections.record_going(now);
        // Without an alternative, the session stays until the member closes the connection.
        let nowhere = !self.has_alternative() || self.connections.is_resting();
        if nowhere || !self.connections.candidates.is_empty() {
            return;
        }
        if !self.timers.is_set(&Timer::Connect)
            && let Some(since) = self.connections.home_since.take()
        {
            let stayed = since.after(self.config.home_after) <= now;
            self.connections.sent_away =
                if stayed { 1 } else { self.connections.sent_away.saturating_add(1) };
        }
        let said = Duration::from_millis(going.reconnect_after_ms);
        let after = self.ttl_at_stake().map_or(said, |ttl| said.min(ttl / 8));
        self.timers.set(Timer::Connect, Some(now.after(after)));
    }

    /// Closes a connection and treats it as lost.
    pub(super) fn break_link(&mut self, now: Instant, id: LinkId, cause: &str) {
        self.out.push(Effect::Close { link: id });
        self.connections.closed.push((id, cause.to_owned()));
        self.lost(now, id, cause);
    }

    pub(super) fn endpoints(&self) -> usize {
        self.config.endpoints.len()
    }

    /// The endpoint of the current connection, or of a candidate.
    pub(super) fn endpoint_of(&self, id: LinkId) -> Option<&str> {
        let mut links = self.connections.current.iter().chain(&self.connections.candidates);
        links.find(|link| link.id == id).map(|link| self.config.endpoints[link.endpoint].as_str())
    }

    /// The endpoints that have failed since the last successful connection.
    pub(super) fn tries(&self) -> Vec<EndpointError> {
        let named = self.config.endpoints.iter().zip(&self.connections.causes);
        named
            .filter_map(|(endpoint, cause)| {
                Some(EndpointError { endpoint: endpoint.clone(), cause: cause.clone()? })
            })
            .collect()
    }

    fn has_acquire(&self) -> bool {
        self.ops.values().any(|op| op.is_acquire())
    }

    // Marks the calls in flight on a lost connection for resending.
    fn requeue_calls(&mut self, now: Instant, id: LinkId) {
        let stranded = |(_, on): &(OpId, LinkId)| *on == id;
        let frames: Vec<u64> =
            self.frames.iter().filter(|(_, at)| stranded(at)).map(|(frame, _)| *frame).collect();
        for frame in frames {
            let Some((id, _)) = self.frames.remove(&frame) else { continue };
            let Some(op) = self.ops.get_mut(&id) else { continue };
            op.cancelled(now, frame);
            if matches!(op.stage, Stage::InFlight { frame: present, .. } if present == frame) {
                op.stage = Stage::Unsent;
                // The timeout of a wait or acquire may have passed already.
                self.arm_op(id);
            }
        }
        self.lose_late_attempts(now, id);
    }

    /// Sends the hello and returns its frame id.
    fn greet(&mut self, link: LinkId) -> Option<u64> {
        let agent = self.config.agent.clone()?;
        let call = Call::Hello(wire::Hello { version: api::VERSION, agent, needs: None });
        let id = self.next_frame();
        self.out.push(Effect::Send { link, frame: ClientFrame::new(id, call) });
        Some(id)
    }

    fn fail_ready(&mut self) {
        let ready = self.ops.iter().filter(|(_, op)| *op.ask == Request::Ready).map(|(id, _)| *id);
        for id in ready.collect::<Vec<_>>() {
            self.finish_ready(id);
        }
    }
}

impl Machine {
    /// Replaces the endpoints, which must include that of the current connection. The session moves
    /// when it next returns home, or loses that connection.
    pub(crate) fn set_endpoints(&mut self, now: Instant, endpoints: Vec<String>, effects: &mut Vec<Effect>) {
        std::mem::swap(&mut self.out, effects);
        if !self.connections.candidates.is_empty() || self.timers.is_set(&Timer::Connect) {
            self.end_race();
            self.restart_connecting(now);
        }
        let old = std::mem::replace(&mut self.config.endpoints, endpoints);
        let new = &self.config.endpoints;
        let connections = &mut self.connections;
        let draining = connections.draining.iter_mut().map(|draining| &mut draining.link);
        for link in connections.current.iter_mut().chain(draining) {
            // The endpoint of a draining connection may be gone. Only a message would use it.
            link.endpoint = new.iter().position(|name| *name == old[link.endpoint]).unwrap_or(0);
        }
        match (&mut connections.visit, &connections.current) {
            (Some(visit), Some(link)) => visit.endpoint = link.endpoint,
            _ => connections.visit = None,
        }
        connections.cursor = new.iter().position(|name| !old.contains(name)).unwrap_or(0);
        connections.causes = vec![None; new.len()];
        connections.homing = false;
        let is_away = connections.current.as_ref().is_some_and(|link| link.endpoint != 0);
        let home_at = is_away.then(|| self.home_at(now));
        self.timers.set(Timer::Home, home_at);
        std::mem::swap(&mut self.out, effects);
    }

    /// Opens a second connection to the current member. The first stays in use until the second
    /// works. Returns `None` if the session is connecting already.
    pub(crate) fn renew_link(&mut self, now: Instant) -> Option<Effect> {
        let connections = &mut self.connections;
        let endpoint = connections.current.as_ref().filter(|_| connections.candidates.is_empty())?.endpoint;
        Some(Effect::Open { link: connections.open_at(now, endpoint), endpoint })
    }

    /// Stops sending on a connection whose credentials were refused. The next step reconnects.
    pub(crate) fn retire_link(&mut self, now: Instant, id: LinkId, effects: &mut Vec<Effect>) {
        let Some(link) = self.connections.current.take_if(|link| link.id == id) else { return };
        std::mem::swap(&mut self.out, effects);
        self.connections.cursor = link.endpoint;
        self.drain(now, link);
        self.restart_connecting(now);
        std::mem::swap(&mut self.out, effects);
    }
}

// Stops the reconnects of a session that every member sends away.
//
// A full member admits only a few short sessions, so that holders can extend, and soon ends each
// with `going`. A session that returned at once would take the turn of a holder. A *resting*
// session therefore connects only when a call needs it.

/// A connection is short if its member sends `going` within this time.
const SHORT: Duration = Duration::from_secs(3);
/// The shortest pause of a rejected wait, acquire or watch. Twice this time still keeps a place.
const PAUSE_MIN: Duration = Duration::from_secs(2);

impl Connections {
    /// Records a go-away notice on the current connection.
    fn record_going(&mut self, now: Instant) {
        let Some(link) = self.current.as_mut().filter(|link| !link.is_sent_away) else { return };
        link.is_sent_away = true;
        let is_short = now < link.accepted_at.after(SHORT);
        self.short_links = if is_short { self.short_links.saturating_add(1) } else { 0 };
    }

    /// Records the end of a current connection.
    fn record_end(&mut self, now: Instant, link: &Connection) {
        if !link.is_sent_away || link.accepted_at.after(SHORT) <= now {
            self.short_links = 0;
        }
    }

    /// Another endpoint may have room, so each gets one try before the session rests.
    fn is_resting(&self) -> bool {
        self.short_links > self.causes.len()
    }
}

impl Machine {
    /// Whether every member has sent the session away.
    pub(crate) fn is_resting(&self) -> bool {
        self.connections.is_resting()
    }

    /// The pause of a wait, acquire or watch that a full member has rejected, if the session rests.
    pub(in crate::machine) fn resting_pause(&mut self) -> Option<Duration> {
        self.connections.is_resting().then(|| PAUSE_MIN + self.rng.up_to(PAUSE_MIN))
    }
}

// Lets a session replace its connection by another one to the same endpoint.
//
// A host name can stand for several members, and the other endpoints may be machines that no
// longer exist. A name with three addresses therefore gets three connections in a row, before the
// other endpoints have their turn. `resolver` chooses the address.

/// A connection that lasts this long has worked, so the count of returns starts again.
const SETTLED_AFTER: Duration = Duration::from_secs(10);

/// Consecutive connections to one host name.
#[derive(Clone, Copy, Debug)]
struct Visit {
    endpoint: usize,
    /// At least 1.
    addresses: usize,
    /// The number of connections before the latest.
    returns: usize,
    /// When the latest connection was accepted.
    since: Instant,
}

impl Visit {
    fn returns(self, now: Instant) -> usize {
        if now < self.since.after(SETTLED_AFTER) { self.returns } else { 0 }
    }
}

impl Connections {
    /// Starts the next race at the latest endpoint, unless all its addresses have had their turn.
    fn prefer_next_address(&mut self, now: Instant) {
        if let Some(visit) = self.visit
            && !self.homing
            && (self.current.is_some() || self.failures == 0)
            && !(visit.returns(now) + 1).is_multiple_of(visit.addresses)
        {
            self.cursor = visit.endpoint;
        }
    }

    /// The endpoint that a race omits, because it would lead to the current member again.
    fn omitted_endpoint(&self, now: Instant) -> Option<usize> {
        // An access file lists the cluster's name first. With one address, it may be a balancer.
        let may_return = |it: Visit| it.addresses > 1 || (it.endpoint == 0 && it.returns(now) == 0);
        let link = self.current.as_ref()?;
        (!self.visit.is_some_and(may_return)).then_some(link.endpoint)
    }
}

impl Machine {
    /// Reports how many addresses the host of a new current connection has: 0 for an IP address.
    pub(crate) fn record_visit(&mut self, now: Instant, addresses: usize) {
        let endpoint = self.connections.endpoint();
        let earlier = self.connections.visit.filter(|visit| visit.endpoint == endpoint);
        let returns = earlier.map_or(0, |visit| visit.returns(now) + 1);
        self.connections.visit =
            (addresses > 0).then_some(Visit { endpoint, addresses, returns, since: now });
    }

    /// Whether the session knows another endpoint or address.
    pub(in crate::machine) fn has_alternative(&self) -> bool {
        self.endpoints() > 1 || self.connections.visit.is_some_and(|visit| visit.addresses > 1)
    }
}

// Connections that the session no longer sends on, and that still deliver responses.
//
// A draining connection is closed when all its frames are answered, or after 10 s. If it can still
// report a grant (see `late`), it stays open for up to 10 minutes.

/// How long a replaced connection stays open for outstanding responses.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// The same limit if the connection can still report a grant.
const LATE_TIMEOUT: Duration = Duration::from_mins(10);
/// The most draining connections. Each retry at a hanging member adds one, and each uses a socket.
const DRAINING_MAX: usize = 4;

#[derive(Debug)]
struct Draining {
    link: Connection,
    /// When the session stopped sending on it.
    since: Instant,
}

impl Machine {
    /// Starts to drain the former current connection. Older draining connections stay open, because
    /// a slow cluster answers the oldest attempt first. If there are too many, closes the oldest one
    /// that cannot report a grant, or else the oldest.
    fn drain(&mut self, now: Instant, link: Connection) {
        let older: Vec<LinkId> = self.connections.draining.iter().map(|it| it.link.id).collect();
        self.timers.set(Timer::Connection(link.id), Some(now.after(DRAIN_TIMEOUT)));
        self.move_waits(link.id);
        self.connections.draining.push(Draining { link, since: now });
        if older.len() >= DRAINING_MAX {
            let least_useful = older.iter().find(|id| !self.may_report_grant(**id)).unwrap_or(&older[0]);
            self.drop_link(now, *least_useful);
        }
    }

    fn draining_due(&mut self, now: Instant, id: LinkId, since: Instant) {
        let closes_at = since.after(LATE_TIMEOUT);
        if now < closes_at && self.may_report_grant(id) {
            return self.timers.set(Timer::Connection(id), Some(closes_at));
        }
        self.drop_link(now, id);
    }

    /// Closes the draining connections that have no unanswered frame.
    pub(in crate::machine) fn close_drained(&mut self) {
        while let Some(at) = self.connections.draining.iter().position(|it| self.is_drained(it.link.id)) {
            let id = self.connections.draining.remove(at).link.id;
            self.timers.set(Timer::Connection(id), None);
            self.out.push(Effect::Close { link: id });
        }
    }

    fn is_drained(&self, id: LinkId) -> bool {
        !self.frames.values().any(|(_, on)| *on == id) && !self.expects_late_response(id)
    }

    fn drop_link(&mut self, now: Instant, id: LinkId) {
        self.break_link(now, id, "replaced by another connection");
    }
}
