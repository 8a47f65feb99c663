//! A fake replica. It responds at once from a real table, or stays silent and records the requests.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::ThreadId;
use std::time::Duration;

use lease::batches::{Batch, Command, Request};
use lease::{Key, Revision, Table, Time, Token, Ttl};
use replica::metrics::{GrantAge, Metrics};
use replica::{
    Age, Answer, EventPage, FrozenState, Link, MemberChange, MemberChangeError, MemberView, NoNetwork,
    Proposal, Read, Reading, ReplyFn, ResponseFuture, Status, TokenMismatch, WaitOutcome, WaiterView, Wake,
    WatchError, WatchTarget,
};

use super::backend::MembershipResult;
use super::{Backend, CallResult, Responder};
use replica::WaitId;

impl Responder for std::sync::mpsc::Sender<CallResult> {
    fn respond(self, result: CallResult) {
        drop(self.send(result));
    }
}

/// A replica for tests.
pub(crate) struct Fake {
    state: Mutex<State>,
    /// The thread that is in a read callback. The state is locked then, so its proposals are
    /// deferred to `inbox`.
    reading: Mutex<Option<ThreadId>>,
    inbox: Mutex<Vec<Proposal>>,
}

struct State {
    table: Table,
    now: Time,
    mute: bool,
    /// Proposals received while silent.
    proposals: Vec<Proposal>,
    reads: Vec<Read>,
    waits: Vec<(WaitId, Key, ReplyFn<WaitOutcome>)>,
    cancelled: Vec<WaitId>,
    last_id: u64,
    next: Option<Answer>,
}

impl Fake {
    pub(crate) fn new() -> Fake {
        let mut table = Table::new(0);
        let initialize = Request::new(None, Command::initialize(lease::CLUSTER_VERSION_KNOWN, None));
        table.apply_batch(1, &Batch::new(1, Time::ZERO, 0, vec![initialize]));
        let state = State {
            table,
            now: Time::from_nanos(1_000_000_000),
            mute: false,
            proposals: Vec::new(),
            reads: Vec::new(),
            waits: Vec::new(),
            cancelled: Vec::new(),
            last_id: 0,
            next: None,
        };
        Fake { state: Mutex::new(state), reading: Mutex::default(), inbox: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Stops responding.
    pub(crate) fn fall_silent(&self) {
        self.state().mute = true;
    }

    /// Responds again, and first to the reads that arrived meanwhile.
    pub(crate) fn resume(&self) {
        self.state().mute = false;
        let reads = std::mem::take(&mut self.state().reads);
        for read in reads {
            self.read(read);
        }
    }

    /// Overrides the response to the next proposal.
    pub(crate) fn answer_next(&self, answer: Answer) {
        self.state().next = Some(answer);
    }

    /// Advances the lease clock.
    pub(crate) fn pass(&self, ttl: Ttl) {
        let mut state = self.state();
        state.now = state.now.after(ttl);
    }

    /// Takes the unanswered proposals.
    pub(crate) fn kept(&self) -> Vec<Proposal> {
        std::mem::take(&mut self.state().proposals)
    }

    /// The ids of the cancelled waits.
    pub(crate) fn cancelled(&self) -> Vec<WaitId> {
        self.state().cancelled.clone()
    }

    fn answer(state: &mut State, proposal: &Proposal) -> Answer {
        if let Some(answer) = state.next.take() {
            return answer;
        }
        let mut command = proposal.command.clone();
        // The real leader makes the same check.
        if let (Some(named), Some(grant)) =
            (&proposal.expected_grant, command.token().and_then(|it| state.table.grant_owner(it)))
            && !grant.is_of(&named.key)
        {
            return Answer::NotYours {
                mismatch: TokenMismatch::OtherLease,
                held: None,
                at: reading(&state.table),
            };
        }
        if let Command::Extend { token, ttl } = &mut command
            && *ttl == Ttl::ZERO
        {
            *ttl = state.table.grant(*token).map_or(lease::TTL_DEFAULT, |(_, grant)| grant.ttl);
        }
        let request = Request::new(None, command);
        let batch = Batch::new(1, state.now, 10, vec![request]);
        let outcome = state.table.apply_batch(1, &batch).outcomes.pop().unwrap();
        Answer::Decided { outcome, at: reading(&state.table) }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn reading(table: &Table) -> Reading {
    Reading { revision: table.revision(), now: table.now() }
}

impl Backend for Fake {
    fn propose(&self, proposal: Proposal) {
        if *lock(&self.reading) == Some(std::thread::current().id()) {
            return lock(&self.inbox).push(proposal);
        }
        let answer = {
            let mut state = self.state();
            if state.mute {
                return state.proposals.push(proposal);
            }
            Fake::answer(&mut state, &proposal)
        };
        (proposal.reply)(answer);
        let freed: Vec<_> = {
            let mut state = self.state();
            let waits = std::mem::take(&mut state.waits);
            let (free, held) = waits.into_iter().partition(|(_, key, _)| state.table.is_free(key));
            state.waits = held;
            let at = reading(&state.table);
            free.into_iter().map(|(_, _, reply)| (reply, at)).collect()
        };
        for (reply, at) in freed {
            reply(WaitOutcome::Free(at));
        }
    }

    fn propose_all(&self, proposals: Vec<Proposal>) {
        for proposal in proposals {
            self.propose(proposal);
        }
    }

    fn read(&self, read: Read) {
        let mut state = self.state();
        if state.mute {
            return state.reads.push(read);
        }
        *lock(&self.reading) = Some(std::thread::current().id());
        (read.reply)(Ok((&state.table, reading(&state.table))));
        *lock(&self.reading) = None;
        drop(state);
        let proposals = std::mem::take(&mut *lock(&self.inbox));
        self.propose_all(proposals);
    }

    fn peek(&self, look: &mut dyn FnMut(&Table, Reading)) {
        let state = self.state();
        look(&state.table, reading(&state.table));
    }

    fn wait(&self, key: Key, after: Option<Revision>, reply: ReplyFn<WaitOutcome>) -> WaitId {
        let mut state = self.state();
        state.last_id += 1;
        let id = WaitId::from_raw(state.last_id);
        let at = reading(&state.table);
        let ahead = after.filter(|after| *after > at.revision);
        let waited = match ahead {
            _ if state.mute => None,
            Some(after) => Some(WaitOutcome::Ahead { after, newest: at.revision }),
            None => state.table.is_free(&key).then_some(WaitOutcome::Free(at)),
        };
        match waited {
            Some(waited) => {
                drop(state);
                reply(waited);
            }
            None => state.waits.push((id, key, reply)),
        }
        id
    }

    /// A pool's acquire claims slot 0, because the fake has no queues.
    fn acquire(
        &self,
        _: Option<lease::CredentialId>,
        mut claim: lease::Claim,
        options: replica::AcquireOptions,
        reply: ReplyFn<Answer>,
    ) -> WaitId {
        if options.pool.is_some() {
            claim.key = claim.key.pool_slot(0).unwrap();
        }
        let proposal = Proposal::new(Command::Claim(claim), lease::DEADLINE_DEFAULT, reply);
        self.propose(proposal);
        WaitId::from_raw(0)
    }

    fn give_up(&self, _: WaitId) {}

    fn keep_place(&self, _: WaitId, _: replica::Absence) {}

    fn leave(&self, id: WaitId) {
        self.cancel(id);
    }

    // Watches start, but never receive events.
    fn watch(
        &self,
        _: WatchTarget,
        _: Option<Revision>,
        _: Wake,
        reply: ReplyFn<Result<Revision, WatchError>>,
    ) -> WaitId {
        let revision = self.state().table.revision();
        reply(Ok(revision));
        WaitId::from_raw(0)
    }

    fn pull(&self, _: WaitId, _: usize) -> Result<EventPage, WatchError> {
        Ok(EventPage::default())
    }

    fn unwatch(&self, _: WaitId) {}

    fn cancel(&self, id: WaitId) -> bool {
        let mut state = self.state();
        let before = state.waits.len();
        state.waits.retain(|(waiting, ..)| *waiting != id);
        let was_waiting = state.waits.len() < before;
        if was_waiting {
            state.cancelled.push(id);
        }
        was_waiting
    }

    fn change_members(
        &self,
        _: Option<lease::CredentialId>,
        _: MemberChange,
        _: Ttl,
        reply: ReplyFn<MembershipResult>,
    ) {
        reply(Err(MemberChangeError::NoLeader));
    }

    fn age(&self) -> Age {
        Age { member: 2, heard_ago: Some(Ttl::from_millis(40)) }
    }

    fn members(&self) -> Vec<MemberView> {
        let address = "m2:7401".to_owned();
        let (lacks, heard_ago) = (None, None);
        vec![MemberView { id: 2, address, is_voter: true, leads: false, drains: false, lacks, heard_ago }]
    }

    fn removed(&self) -> Vec<u64> {
        Vec::new()
    }

    fn freeze(&self) -> FrozenState {
        FrozenState::of(&self.state().table)
    }

    fn status(&self) -> Status {
        let state = self.state();
        Status { member: 1, leader: Some(1), serving: !state.mute, ..Status::default() }
    }

    fn metrics(&self) -> Metrics {
        Metrics::default()
    }

    fn key_watches(&self) -> usize {
        0
    }

    fn grant_age(&self, _: Token) -> Option<GrantAge> {
        None
    }

    fn waiters(&self, _: &Key, _: usize) -> (Vec<WaiterView>, usize) {
        (Vec::new(), 0)
    }

    fn pool_queue(&self, _: &Key, _: usize) -> Option<replica::PoolView> {
        None
    }

    fn contention(&self, _: &lease::Filter, _: usize) -> replica::Contention {
        replica::Contention::default()
    }

    fn ask(&self, _: u64, frame: Vec<u8>, _: Duration) -> ResponseFuture {
        NoNetwork.ask(frame)
    }

    fn is_under_pressure(&self) -> bool {
        false
    }

    fn claims_retry_after(&self) -> Option<Ttl> {
        None
    }
}
