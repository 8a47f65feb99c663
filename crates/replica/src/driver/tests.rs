//! Tests that an idle driver does not spin, and which requests it rejects first under overload.

mod acquires;

use std::future::{Pending as Never, pending, ready};
use std::pin::Pin;
use std::sync::Mutex;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;

use lease::batches::Batch;
use lease::{
    Claim, Holder, Instance, Key, Name, Namespace, READS_PRESSED_MAX, RETRY_AFTER_MIN, Seq, Table, Token,
};

use super::*;
use crate::clock::Clock;
use crate::events::Window;
use crate::handle::Handle;
use crate::log::DiskFull;
use crate::membership::contact::Contact;
use crate::membership::members::{MemberChange, MemberChangeError, MemberView};
use crate::network::{ResponseFuture, SendError};
use crate::peer::peer_messages::{
    PeerRequest, PeerResponse, SyncResponse, WaiterChange, WaiterUpdate, decode_request, encode_response,
};
use crate::request::{Proposal, Read};

fn initialized_table() -> Table {
    let mut table = Table::new(0);
    let initialize = Command::initialize(lease::CLUSTER_VERSION_KNOWN, None);
    table.apply_batch(0, &Batch::new(0, lease::Time::ZERO, 0, vec![Request::new(None, initialize)]));
    table
}

/// An engine that records requests and never responds.
#[derive(Default)]
struct SilentEngine {
    leadership: Leadership,
    asked: Arc<Mutex<Vec<Vec<u8>>>>,
    /// Whether `forward_extends` fails at once, instead of acting like `ask`.
    refuses_extends: bool,
    /// Whether it responds to a sync request, and ends the acquire in it.
    ends_acquires: bool,
}

impl Engine for SilentEngine {
    type ProposeFuture = Never<ProposeResult>;

    fn leadership(&self) -> Leadership {
        self.leadership
    }

    async fn propose(&self, _: Arc<Batch>) -> Option<Never<ProposeResult>> {
        None
    }

    fn read_barrier(&self) -> Pin<Box<dyn Future<Output = bool> + Send>> {
        Box::pin(pending())
    }

    async fn snapshot(&self) {}

    fn oldest_unsynced(&self) -> Option<Duration> {
        None
    }

    fn disk_full(&self) -> Option<DiskFull> {
        None
    }

    fn ask(&self, _: u64, frame: Vec<u8>, _: Duration) -> ResponseFuture {
        self.asked.lock().unwrap().push(frame.clone());
        if self.ends_acquires
            && let Ok(PeerRequest::Sync(request)) = decode_request(&frame)
            && let [WaiterChange::Joins { id, .. }] = request.changes[..]
        {
            let updates = vec![WaiterUpdate::Answer(id, Answer::Unknown)];
            let response = SyncResponse {
                known: true,
                session_id: 7,
                next_change: request.from + 1,
                from: request.next_update,
                updates,
            };
            return Box::pin(ready(Ok(encode_response(&PeerResponse::Sync(response)))));
        }
        Box::pin(pending())
    }

    fn forward_extends(&self, leader: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        if self.refuses_extends {
            return Box::pin(ready(Err(SendError::never_left("refused"))));
        }
        self.ask(leader, frame, timeout)
    }

    fn drains(&self) -> bool {
        false
    }

    fn quorum_contact_age(&self) -> Option<Duration> {
        None
    }

    fn change(
        &self,
        _: MemberChange,
    ) -> Pin<Box<dyn Future<Output = Result<Vec<MemberView>, MemberChangeError>> + Send>> {
        Box::pin(ready(Err(MemberChangeError::NoLeader)))
    }

    async fn transfer_leadership(&self) -> bool {
        false
    }
}

/// A clock that the test sets.
struct ManualClock(Mutex<Mono>);

impl Clock for ManualClock {
    fn now(&self) -> Mono {
        *self.0.lock().unwrap()
    }
}

fn claim() -> Claim {
    let namespace = Namespace::parse("n").unwrap();
    Claim {
        key: Key { namespace, name: Name::parse("a").unwrap() },
        holder: Holder::parse("h").unwrap(),
        instance: Instance(1),
        seq: Seq(1),
        ttl: Ttl::from_millis(10_000),
        value: None,
        options: lease::GrantOptions::default(),
    }
}

/// Regression test for seed 29 of the cluster simulation. The driver spun for up to 10 ms, between
/// the expiry of an absent waiter and the next timeout scan.
#[test]
fn expired_absent_waiter_does_not_spin_the_driver() {
    let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
    let shared =
        Arc::new(Shared::new(Arc::clone(&clock) as Arc<dyn Clock>, initialized_table(), Window::default()));
    let me = MemberIdentity { member: 1, incarnation: 1 };
    let mut driver = Driver::new(Arc::clone(&shared), SilentEngine::default(), me, SnapshotTrigger::never());
    let mut step_at = |at: Mono| {
        *clock.0.lock().unwrap() = at;
        step(&mut driver)
    };
    let forgotten_at = {
        let mut state = shared.state();
        state.queue.add(1, claim(), None, None, None, Box::new(drop));
        assert!(state.queue.join(1, 1, Reading::default()).is_none());
        state.queue.leave(1, Mono(0));
        state.queue.next_absent().unwrap()
    };
    // The last scan before the expiry. The next one is 10 ms later.
    let looked_at = Mono(forgotten_at.0 - 5_000_000);
    assert!(step_at(looked_at) > looked_at);
    let due = Mono(forgotten_at.0 + 1_000_000);
    let wake_at = step_at(due);
    assert!(wake_at > due, "the next step is at {wake_at:?}, and now is {due:?}");
    assert!(shared.state().queue.next_absent().is_some(), "the waiter stays until the next scan");
    step_at(wake_at);
    assert_eq!(shared.state().queue.next_absent(), None);
}

/// The leader drops an idle session, and would reject the next request of its registration.
#[test]
fn idle_follower_registers_again_before_its_next_acquire() {
    let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
    let shared =
        Arc::new(Shared::new(Arc::clone(&clock) as Arc<dyn Clock>, initialized_table(), Window::default()));
    let leadership = Leadership { term: 1, leader: Some(2), ..Leadership::default() };
    let engine = SilentEngine { leadership, ends_acquires: true, ..SilentEngine::default() };
    let asked = Arc::clone(&engine.asked);
    let me = MemberIdentity { member: 1, incarnation: 1 };
    let mut driver = Driver::new(Arc::clone(&shared), engine, me, SnapshotTrigger::never());
    let sessions = [0, 1_000, 4_000].map(|at_ms| {
        *clock.0.lock().unwrap() = Mono(0).after(Ttl::from_millis(at_ms));
        step(&mut driver);
        shared.acquire(claim(), Default::default(), None, Box::new(drop));
        step(&mut driver);
        driver.poll_outcomes(&mut Context::from_waker(std::task::Waker::noop()));
        step(&mut driver);
        let frame = asked.lock().unwrap().pop().unwrap();
        let Ok(PeerRequest::Sync(request)) = decode_request(&frame) else { panic!() };
        request.session_id
    });
    assert_eq!(sessions, [0, 7, 0]);
}

fn step(driver: &mut Driver<SilentEngine>) -> Mono {
    let mut step = std::pin::pin!(driver.step());
    match step.as_mut().poll(&mut Context::from_waker(std::task::Waker::noop())) {
        Poll::Ready(wake_at) => wake_at,
        Poll::Pending => panic!("this engine never blocks"),
    }
}

/// Sends requests to one member and records the rejections.
struct Flood {
    handle: Handle,
    overloaded: Arc<Mutex<Vec<Ttl>>>,
}

impl Flood {
    fn ask(&self, count: usize, command: impl Fn() -> Command) {
        let proposals =
            (0..count).map(|_| Proposal::new(command(), Ttl::from_millis(5_000), Box::new(self.note())));
        self.handle.propose_all(proposals);
    }

    fn read(&self) {
        let note = self.note();
        let reply = Box::new(move |read: Result<(&Table, Reading), Unavailable>| {
            if let Some(why) = read.err() {
                note(Answer::Unavailable(why));
            }
        });
        self.handle.read(Read { stale: false, deadline: Ttl::from_millis(5_000), reply });
    }

    fn note(&self) -> impl Fn(Answer) + Send + use<> {
        let overloaded = Arc::clone(&self.overloaded);
        move |answer| match answer {
            Answer::Unavailable(Unavailable::Overloaded { retry_after }) => {
                overloaded.lock().unwrap().push(retry_after);
            }
            answer => panic!("unexpected answer {answer:?}"),
        }
    }

    /// The number of rejections since the last call.
    fn count(&self) -> usize {
        let overloaded = std::mem::take(&mut *self.overloaded.lock().unwrap());
        assert!(overloaded.iter().all(|after| *after >= RETRY_AFTER_MIN), "each rejection has a retry hint");
        overloaded.len()
    }
}

#[test]
fn extends_wake_the_driver_only_to_start_or_end_a_delay() {
    let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
    let shared = Arc::new(Shared::new(clock, initialized_table(), Window::default()));
    let leadership = Leadership { term: 1, leader: Some(2), leads: false };
    let engine = SilentEngine { leadership, ..SilentEngine::default() };
    let me = MemberIdentity { member: 1, incarnation: 1 };
    let mut driver = Driver::new(Arc::clone(&shared), engine, me, SnapshotTrigger::never());
    let flood = Flood { handle: Handle { shared }, overloaded: Arc::default() };
    let mut wakes = |count, command: &Command| {
        flood.ask(count, || command.clone());
        let is_poked = driver.shared.poll_poked(&Context::from_waker(std::task::Waker::noop()));
        if is_poked {
            let wake_at = step(&mut driver);
            driver.set_wake_thresholds(wake_at);
        }
        is_poked
    };
    let extend = Command::Extend { token: Token::from_u64(7), ttl: Ttl::from_millis(10_000) };
    assert!(wakes(20, &extend), "a large frame delays the next one");
    assert!(wakes(1, &extend), "the driver must set its timer");
    assert!(!wakes(1, &extend));
    assert!(wakes(1, &Command::Claim(claim())), "claims have their own lane");
    assert!(!wakes(17, &extend));
    assert!(wakes(1, &extend), "as many extends as the frame had end the delay");
}

#[test]
fn resent_extends_let_the_engine_look_for_a_new_leader() {
    let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
    let shared = Arc::new(Shared::new(Arc::clone(&clock) as _, initialized_table(), Window::default()));
    let leadership = Leadership { term: 1, leader: Some(2), leads: false };
    let engine = SilentEngine { leadership, refuses_extends: true, ..SilentEngine::default() };
    let asked = Arc::clone(&engine.asked);
    let me = MemberIdentity { member: 1, incarnation: 1 };
    let mut driver = Driver::new(Arc::clone(&shared), engine, me, SnapshotTrigger::never());
    let flood = Flood { handle: Handle { shared }, overloaded: Arc::default() };
    flood.ask(1, || Command::Extend { token: Token::from_u64(7), ttl: Ttl::from_millis(10_000) });
    step(&mut driver);
    assert_eq!(asked.lock().unwrap().len(), 0, "the first attempt uses `forward_extends`");
    assert!(driver.poll_outcomes(&mut Context::from_waker(std::task::Waker::noop())));
    let retry_at = step(&mut driver);
    *clock.0.lock().unwrap() = retry_at;
    step(&mut driver);
    assert_eq!(asked.lock().unwrap().len(), 1);
}

// promise:overload
/// Runs on a follower of a leader that never responds.
#[test]
fn overload_rejects_reads_then_claims_but_not_extends() {
    const ROOM: usize = 100;
    let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
    let shared = Shared::new(clock, initialized_table(), Window::default()).with_capacity(ROOM);
    let shared = Arc::new(shared);
    let leadership = Leadership { term: 1, leader: Some(2), leads: false };
    let engine = SilentEngine { leadership, ..SilentEngine::default() };
    let asked = Arc::clone(&engine.asked);
    let me = MemberIdentity { member: 1, incarnation: 1 };
    let mut driver = Driver::new(Arc::clone(&shared), engine, me, SnapshotTrigger::never());
    let flood = Flood { handle: Handle { shared }, overloaded: Arc::default() };
    let a_claim = || Command::Claim(claim());
    // Fill the frames in flight, so that further claims wait here.
    for _ in 0..4 {
        flood.ask(1, a_claim);
        step(&mut driver);
    }
    assert_eq!(std::mem::take(&mut *asked.lock().unwrap()).len(), 4);
    flood.ask(ROOM / 2 - 1, a_claim);
    step(&mut driver);
    assert!(!flood.handle.is_under_pressure());
    flood.ask(1, a_claim);
    step(&mut driver);
    assert!(flood.handle.is_under_pressure(), "the claim queue is half full");

    (0..READS_PRESSED_MAX).for_each(|_| flood.read());
    assert_eq!(flood.count(), 0);
    flood.read();
    assert_eq!(flood.count(), 1, "few reads are admitted");
    flood.ask(ROOM / 2, a_claim);
    step(&mut driver);
    assert_eq!(flood.count(), 0, "claims are admitted up to the capacity");
    flood.ask(7, a_claim);
    assert_eq!(flood.count(), 7, "further claims are rejected without a step");

    let token = Token::from_u64(7);
    flood.ask(ROOM, || Command::Extend { token, ttl: Ttl::from_millis(10_000) });
    flood.ask(3, || Command::Release { token });
    asked.lock().unwrap().clear();
    step(&mut driver);
    assert_eq!(flood.count(), 0, "extends and releases have their own queues");
    let frames = std::mem::take(&mut *asked.lock().unwrap());
    let commands = frames.iter().filter_map(|frame| match decode_request(frame).unwrap() {
        PeerRequest::Commands(commands) => Some(commands.len()),
        _ => None,
    });
    assert_eq!(
        commands.collect::<Vec<_>>(),
        [ROOM + 3],
        "extends and releases overtake the claims in flight"
    );
}

#[test]
fn snapshots_of_members_are_staggered() {
    const EVERY: u64 = 64 << 20;
    let mut due_at = Vec::new();
    for member in 1..=3 {
        let written = Arc::<crate::codec::LogGrowth>::default();
        let mut trigger = SnapshotTrigger::new(Arc::clone(&written), EVERY, member);
        let mut last = 0;
        for at in (0..=3 * EVERY).step_by(EVERY as usize / 64) {
            written.bytes.store(at, Ordering::Relaxed);
            if trigger.take_due() {
                assert!(at - last <= EVERY, "member {member}: at {last}, and then at {at}");
                (due_at, last) = ([due_at, vec![at]].concat(), at);
            }
        }
        assert!(last > 2 * EVERY, "member {member}: the last at {last}");
    }
    due_at.sort_unstable();
    assert!(due_at.len() > 8, "{due_at:?}");
    assert!(due_at.windows(2).all(|two| two[1] - two[0] > EVERY / 8), "{due_at:?}");
}

#[test]
fn resent_extend_times_out_as_unknown() {
    let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
    let shared =
        Arc::new(Shared::new(Arc::clone(&clock) as Arc<dyn Clock>, initialized_table(), Window::default()));
    let leadership = Leadership { term: 1, leader: Some(2), leads: false };
    let engine = SilentEngine { leadership, ..SilentEngine::default() };
    let me = MemberIdentity { member: 1, incarnation: 1 };
    let mut driver = Driver::new(Arc::clone(&shared), engine, me, SnapshotTrigger::never());
    let deadline = Ttl::from_millis(1_000);
    let mut extend = || {
        let (sender, answer) = std::sync::mpsc::channel();
        let command = Command::Extend { token: Token::from_u64(7), ttl: deadline };
        let reply = Box::new(move |answer| _ = sender.send(answer));
        shared.submit([Proposal::new(command, deadline, reply)]);
        step(&mut driver);
        answer
    };

    let sent = extend();
    shared.set_contact(Contact { silent: [2].into(), ..Contact::default() });
    let unsent = extend();
    *clock.0.lock().unwrap() = Mono(0).after(deadline);
    step(&mut driver);
    assert_eq!(sent.try_recv(), Ok(Answer::Unknown));
    assert!(matches!(unsent.try_recv(), Ok(Answer::Unavailable(_))));
}

#[test]
fn late_claims_are_rejected_instead_of_sent() {
    assert_eq!(frames_of_claims_sent(Duration::from_millis(1)), 2);
}

#[test]
fn far_follower_sends_more_claims_at_a_time() {
    assert_eq!(frames_of_claims_sent(Duration::from_millis(60)), 4);
}

/// How many of six full frames of claims go to a leader that never responds. The others are shed.
fn frames_of_claims_sent(round_trip: Duration) -> usize {
    let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
    let shared = Arc::new(Shared::new(Arc::clone(&clock) as _, initialized_table(), Window::default()));
    let leadership = Leadership { term: 1, leader: Some(2), leads: false };
    let engine = SilentEngine { leadership, ..SilentEngine::default() };
    let me = MemberIdentity { member: 1, incarnation: 1 };
    let mut driver = Driver::new(Arc::clone(&shared), engine, me, SnapshotTrigger::never());
    let flood = Flood { handle: Handle { shared }, overloaded: Arc::default() };
    let timing = &flood.handle.shared.timing;
    timing.set_election_timeout_floor(Duration::from_millis(750));
    let quorum = crate::timing::Quorum::without_leader(1, Some(2), &[1, 2, 3].into());
    (0..2).for_each(|_| timing.end_round(&[(2, round_trip)].into(), &quorum));
    let mut rejected_at = |millis| {
        *clock.0.lock().unwrap() = Mono(0).after(Ttl::from_millis(millis));
        step(&mut driver);
        flood.count()
    };
    flood.ask(1, || Command::Claim(claim()));
    assert_eq!(rejected_at(5_000), 1, "the claim timed out while the driver was paused");

    flood.ask(6 * BATCH_COMMANDS_MAX, || Command::Claim(claim()));
    assert_eq!([5_000, 8_000].map(&mut rejected_at), [0, 0]);
    let shed = rejected_at(8_010);
    assert_eq!(shed % BATCH_COMMANDS_MAX, 0, "only full frames are sent");
    6 - shed / BATCH_COMMANDS_MAX
}
