//! Tests a leader's claims: their batches, and acquires that lose their caller before the grant.
// promise:waiting-in-order

mod batches;
mod keep_alive_delay;
mod revocations;

use tokio::sync::oneshot;

use super::*;
use crate::engine::EntryResult;
use crate::log::LogId;
use crate::request::WaitId;

const TERM: u64 = 1;
/// The ttl that each acquire requests.
const WANTED: Ttl = Ttl::from_millis(600_000);

type Proposals = Arc<Mutex<Vec<(Arc<Batch>, oneshot::Sender<ProposeResult>)>>>;

/// A single-voter engine that commits only when the test says so.
#[derive(Default)]
struct ManualEngine {
    proposals: Proposals,
    leads: bool,
    /// The leader while this member does not lead.
    follows: Option<u64>,
}

impl Engine for ManualEngine {
    type ProposeFuture = Pin<Box<dyn Future<Output = ProposeResult> + Send>>;

    fn leadership(&self) -> Leadership {
        Leadership { term: TERM, leader: self.leads.then_some(1).or(self.follows), leads: self.leads }
    }

    async fn propose(&self, batch: Arc<Batch>) -> Option<Self::ProposeFuture> {
        let (sender, proposed) = oneshot::channel();
        self.proposals.lock().unwrap().push((batch, sender));
        Some(Box::pin(async move { proposed.await.unwrap_or(ProposeResult::Ended) }))
    }

    fn read_barrier(&self) -> Pin<Box<dyn Future<Output = bool> + Send>> {
        Box::pin(ready(true))
    }

    async fn snapshot(&self) {}

    fn oldest_unsynced(&self) -> Option<Duration> {
        None
    }

    fn disk_full(&self) -> Option<DiskFull> {
        None
    }

    fn ask(&self, _: u64, _: Vec<u8>, _: Duration) -> ResponseFuture {
        Box::pin(ready(Err(SendError::unanswered("the leader is dead"))))
    }

    fn drains(&self) -> bool {
        false
    }

    fn quorum_contact_age(&self) -> Option<Duration> {
        Some(Duration::ZERO)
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

struct Rig {
    driver: Driver<ManualEngine>,
    shared: Arc<Shared>,
    proposals: Proposals,
    index: u64,
}

impl Rig {
    fn new(leads: bool) -> (Rig, Arc<ManualClock>) {
        let clock = Arc::new(ManualClock(Mutex::new(Mono(0))));
        let table = initialized_table();
        let shared = Arc::new(Shared::new(Arc::clone(&clock) as Arc<dyn Clock>, table, Window::default()));
        let engine = ManualEngine { leads, ..ManualEngine::default() };
        let proposals = Arc::clone(&engine.proposals);
        let me = MemberIdentity { member: 1, incarnation: 1 };
        let driver = Driver::new(Arc::clone(&shared), engine, me, SnapshotTrigger::never());
        (Rig { driver, shared, proposals, index: 0 }, clock)
    }

    /// The leader of a cluster, past its grace.
    fn leading() -> Rig {
        let (mut rig, clock) = Rig::new(true);
        rig.apply(None);
        rig.step();
        *clock.0.lock().unwrap() = Mono(1_000_000_000);
        rig.step();
        assert!(rig.take_claims().is_empty());
        rig
    }

    /// A leader that has granted [`claim`].
    fn holding() -> Rig {
        let mut rig = Rig::leading();
        submit(&rig.shared, Command::Claim(claim()));
        rig.step();
        rig.commit();
        rig
    }

    fn apply(&mut self, batch: Option<&Batch>) -> EntryResult {
        self.index += 1;
        let id = LogId { term: TERM, index: self.index };
        let (applied, reading) = self.shared.apply(id, batch);
        EntryResult { outcomes: applied.outcomes, reading }
    }

    fn step(&mut self) {
        let mut cx = Context::from_waker(std::task::Waker::noop());
        self.driver.poll_outcomes(&mut cx);
        let mut step = std::pin::pin!(self.driver.step());
        assert!(step.as_mut().poll(&mut cx).is_ready(), "this engine never blocks");
    }

    fn acquire(&mut self) -> (WaitId, oneshot::Receiver<Answer>) {
        let (sender, answered) = oneshot::channel();
        let claim = Claim { ttl: WANTED, ..claim() };
        let handle = Handle { shared: Arc::clone(&self.shared) };
        let id = handle.acquire(claim, Box::new(move |answer| _ = sender.send(answer)));
        (id, answered)
    }

    /// The ttls of the claims that are proposed but not yet committed.
    fn take_claims(&self) -> Vec<Ttl> {
        let proposals = self.proposals.lock().unwrap();
        let requests = proposals.iter().flat_map(|(batch, _)| &batch.requests);
        let claims = requests.filter_map(|request| match &request.command {
            Command::Claim(claim) => Some(claim.ttl),
            _ => None,
        });
        claims.collect()
    }

    /// Commits all proposals and steps the driver.
    fn commit(&mut self) {
        let proposals = std::mem::take(&mut *self.proposals.lock().unwrap());
        for (batch, sender) in proposals {
            let done = self.apply(Some(&batch));
            assert!(sender.send(ProposeResult::Applied(done)).is_ok(), "the driver waits for it");
        }
        self.step();
    }

    /// The ttl of the current grant.
    fn held_for(&self) -> Option<Ttl> {
        self.shared.state().table.get(&claim().key)?.grant.map(|grant| grant.ttl)
    }
}

fn submit(shared: &Shared, command: Command) {
    shared.submit([Proposal::new(command, WANTED, Box::new(drop))]);
}

fn granted(answered: &mut oneshot::Receiver<Answer>) -> (Ttl, bool) {
    match answered.try_recv() {
        Ok(Answer::Decided { outcome: Outcome::Granted(granted), .. }) => (granted.ttl, granted.confirmed),
        other => panic!("not granted: {other:?}"),
    }
}

#[test]
fn waiting_caller_gets_the_full_ttl() {
    let mut rig = Rig::leading();
    let (_, mut answered) = rig.acquire();
    rig.step();
    rig.commit();
    assert!(answered.try_recv().is_err(), "the short first claim is not answered");
    assert_eq!(rig.take_claims(), [WANTED]);
    rig.commit();
    assert_eq!((granted(&mut answered), rig.held_for()), ((WANTED, true), Some(WANTED)));
}

#[test]
fn disconnected_caller_leaves_only_a_short_grant() {
    let mut rig = Rig::leading();
    let (id, _) = rig.acquire();
    rig.step();
    assert!(rig.take_claims().iter().all(|ttl| *ttl <= lease::CONFIRM_MAX));
    rig.shared.leave(id);
    rig.commit();
    assert!(rig.take_claims().is_empty());
    assert!(rig.held_for().is_some_and(|ttl| ttl <= lease::CONFIRM_MAX));
}

#[test]
fn cancelled_acquire_gets_an_unconfirmed_grant() {
    let mut rig = Rig::leading();
    let (id, mut answered) = rig.acquire();
    rig.step();
    rig.shared.give_up(id);
    rig.commit();
    let held_for = rig.held_for().expect("it is held");
    assert_eq!(granted(&mut answered), (held_for, false), "the answer has the grant's actual ttl");
    assert!(rig.take_claims().is_empty());
    assert!(rig.held_for().is_some_and(|ttl| ttl <= lease::CONFIRM_MAX));
}

#[test]
fn failed_second_claim_yields_an_unconfirmed_grant() {
    let mut rig = Rig::leading();
    let (_, mut answered) = rig.acquire();
    rig.step();
    rig.commit();
    assert_eq!(rig.take_claims(), [WANTED]);
    for (_, sender) in std::mem::take(&mut *rig.proposals.lock().unwrap()) {
        assert!(sender.send(ProposeResult::Unknown).is_ok(), "the driver waits for it");
    }
    rig.step();
    let (_, confirmed) = granted(&mut answered);
    assert!(!confirmed && rig.held_for().is_some());
}

#[test]
fn deposed_leader_rejects_a_forwarded_claim_that_was_not_appended() {
    let mut rig = Rig::leading();
    let (slots, answers) = crate::batching::frame_answers::answer_slots(1);
    let forwarded = crate::peer::peer_messages::ForwardedCommand {
        request: Request::new(None, Command::Claim(claim())),
        expected_grant: None,
        transfer_policy: TransferPolicy::Wait,
        credential: None,
        deadline: WANTED,
    };
    rig.shared.inbox().incoming.push(InboundRequest::Commands(vec![forwarded], slots));
    rig.step();
    (rig.driver.engine.leads, rig.driver.engine.follows) = (false, Some(2));
    let (_, sender) = rig.proposals.lock().unwrap().remove(0);
    assert!(sender.send(ProposeResult::NotAppended).is_ok(), "the driver waits for it");
    rig.step();
    let answers = futures_util::FutureExt::now_or_never(answers);
    assert_eq!(answers, Some(vec![Answer::Unavailable(Unavailable::NoLeader)]));
}

#[test]
fn abandoned_acquire_makes_no_claim() {
    for leaves in [false, true] {
        let mut rig = Rig::leading();
        let (id, mut answered) = rig.acquire();
        if leaves {
            rig.shared.leave(id)
        } else {
            rig.shared.give_up(id)
        }
        rig.step();
        assert!(rig.take_claims().is_empty());
        assert_eq!(matches!(answered.try_recv(), Ok(Answer::NotGranted { .. })), !leaves);
    }
}

#[test]
fn acquire_without_a_leader_is_not_begun() {
    let (mut rig, _) = Rig::new(false);
    let (id, mut answered) = rig.acquire();
    rig.step();
    rig.shared.give_up(id);
    rig.step();
    assert_eq!(answered.try_recv(), Ok(Answer::NotBegun(Unavailable::NoLeader)));
}

/// Regression test: the unhandled response woke the driver for ever.
#[test]
fn new_leader_drops_its_sync_with_the_old_one() {
    let (mut rig, _) = Rig::new(false);
    rig.driver.engine.follows = Some(2);
    let _waiter = rig.acquire();
    rig.step();
    let mut cx = Context::from_waker(std::task::Waker::noop());
    assert!(rig.driver.poll_outcomes(&mut cx), "the sync request has failed");
    rig.driver.engine.leads = true;
    rig.step();
    assert!(!rig.driver.poll_outcomes(&mut cx));
}

#[test]
fn acquire_after_a_release_in_its_batch_makes_a_short_claim() {
    let mut rig = Rig::holding();
    let token = rig.shared.state().table.get(&claim().key).unwrap().grant.unwrap().token;
    submit(&rig.shared, Command::Release { token });
    rig.shared.acquire(
        Claim { ttl: WANTED, seq: Seq(2), ..claim() },
        Default::default(),
        None,
        Box::new(drop),
    );
    rig.step();
    assert_eq!(rig.take_claims(), [lease::CONFIRM_MAX]);
}

/// The holder's grant can expire between the check of its claim and the entry.
#[test]
fn next_waiter_precedes_the_claim_of_the_holder() {
    let mut rig = Rig::holding();
    rig.shared.acquire(
        Claim { holder: Holder::parse("waiter").unwrap(), ..claim() },
        Default::default(),
        None,
        Box::new(drop),
    );
    rig.step();
    submit(&rig.shared, Command::Claim(Claim { seq: Seq(2), ..claim() }));
    rig.step();
    let (batch, _) = rig.proposals.lock().unwrap().remove(0);
    let commands = Vec::from_iter(batch.requests.iter().map(|request| &request.command));
    assert!(matches!(commands[..], [Command::GrantNext(_), Command::Claim(_)]), "{commands:?}");
}

#[test]
fn deposed_leader_does_not_forward_the_claim_of_an_acquire() {
    let mut rig = Rig::leading();
    let _waiter = rig.acquire();
    rig.step();
    let (_, sender) = rig.proposals.lock().unwrap().remove(0);
    sender.send(ProposeResult::NotAppended).unwrap();
    (rig.driver.engine.leads, rig.driver.engine.follows) = (false, Some(2));
    rig.step();
    assert!(!rig.driver.forwarding.has_any() && rig.driver.batcher.len() == 0);
}
