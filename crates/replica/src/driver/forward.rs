//! Forwards a follower's commands to the leader, and receives them on the leader.
//!
//! A *frame* carries the commands that arrived while earlier frames were in flight, so a busy
//! member sends few, full frames. Extends, releases and transfers have their own frames and their
//! own in-flight limit, so claims that wait at the leader cannot delay them.
//!
//! A command that was certainly not executed is sent again to the current leader. If the outcome is
//! unknown, only an extend is sent again, because repeating it is harmless. Other commands are
//! answered *unknown*.
//!
//! Nothing is sent to a silent leader, and frames in flight to it count as unanswered. A connection
//! cut by a firewall would report no error for seconds.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use lease::{BATCH_COMMANDS_MAX, Ttl};

use super::barriers::{BarrierWaiter, IndexFuture};
use super::cluster_version::drop_unsupported_options;
use super::role::Role;
use super::{Driver, RETRY_DELAY};
use crate::batching::batch::{Lane, Origin, PendingCommand};
use crate::batching::batch_delay::{BatchDelay, DelayRule};
use crate::clock::{CLAMP, Mono, ttl};
use crate::engine::Engine;
use crate::inbox::{InboundRequest, PendingChange};
use crate::network::ResponseFuture;
use crate::peer::peer_messages::{
    ForwardedCommand, PeerRequest, PeerResponse, SyncResponse, commands_frame, decode_response,
    encode_request, put_forwarded,
};
use crate::response::{Answer, Unavailable};
use crate::timing::Timing;

/// The most frames of each lane in flight to the leader.
const FRAMES_MAX: usize = 4;
/// A near leader gets no further frame of [`Lane::Others`] while this many of its commands are in
/// flight. They keep the leader busy, and more would only wait in its queue.
const OTHERS_MAX: usize = BATCH_COMMANDS_MAX * 3 / 2;
/// A leader is near below this round trip. A farther one needs all frames to stay busy.
const NEAR: Duration = Duration::from_millis(50);
const LANES: [Lane; 2] = [Lane::Priority, Lane::Others];
/// Under load, a lane sends about three frames in each round trip.
const FRAME_DELAY: DelayRule =
    DelayRule { large_size: 20, ready_size: 128, percent: 33, max_delay: Ttl::from_millis(5) };
/// The maximum time reserved for the leader's response to travel back, so that a rejection arrives
/// before the caller's deadline.
const RESPONSE_MARGIN: Ttl = Ttl::from_millis(50);
/// How long a frame is awaited beyond the deadlines of its commands.
const SLACK: Duration = Duration::from_millis(100);
/// The floor of the timeout of a ReadIndex request. The leader's barrier waits for its batches.
const INDEX_TIMEOUT: Duration = Duration::from_secs(1);

/// The frames in flight to the leader.
pub(super) struct Forwarding {
    frames: Vec<Frame>,
    completed: Vec<(Vec<Option<PendingCommand>>, Outcome)>,
    not_before: Mono,
    /// Whether commands have come back undone since the last frame was sent.
    is_retry: bool,
    /// When the next frame of [`Lane::Priority`] may be sent.
    priority_delay: BatchDelay,
    /// When the next frame of [`Lane::Others`] may be sent.
    others_delay: BatchDelay,
}

impl Default for Forwarding {
    fn default() -> Forwarding {
        Forwarding {
            frames: Vec::new(),
            completed: Vec::new(),
            not_before: Mono(0),
            is_retry: false,
            priority_delay: BatchDelay::new(FRAME_DELAY),
            others_delay: BatchDelay::new(FRAME_DELAY),
        }
    }
}

struct Frame {
    to: u64,
    lane: Lane,
    sent_at: Mono,
    response: ResponseFuture,
    pending: Vec<Option<PendingCommand>>,
}

enum Outcome {
    Answered {
        answers: Vec<Answer>,
        lane: Lane,
        sent_at: Mono,
    },
    /// None of the commands was executed.
    NotDone,
    Unknown,
}

impl Forwarding {
    pub(super) fn has_any(&self) -> bool {
        !self.frames.is_empty()
    }

    /// Collects the completed frames, and returns whether there are any.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        let completed = &mut self.completed;
        self.frames.retain_mut(|frame| match Pin::new(&mut frame.response).poll(cx) {
            Poll::Pending => true,
            Poll::Ready(answer) => {
                let pending = std::mem::take(&mut frame.pending);
                let outcome = match answer.map(|bytes| decode_response(&bytes)) {
                    Ok(Ok(PeerResponse::Answers(answers))) if answers.len() == pending.len() => {
                        Outcome::Answered { answers, lane: frame.lane, sent_at: frame.sent_at }
                    }
                    Err(error) if !error.may_have_arrived => Outcome::NotDone,
                    _ => Outcome::Unknown,
                };
                completed.push((pending, outcome));
                false
            }
        });
        !self.completed.is_empty()
    }

    /// Abandons the frames in flight to silent members.
    pub(super) fn give_up(&mut self, is_silent: impl Fn(u64) -> bool) {
        let silent = self.frames.extract_if(.., |frame| is_silent(frame.to));
        self.completed.extend(silent.map(|frame| (frame.pending, Outcome::Unknown)));
    }

    pub(super) fn delay(&self, lane: Lane) -> &BatchDelay {
        match lane {
            Lane::Priority => &self.priority_delay,
            Lane::Others => &self.others_delay,
        }
    }

    fn delay_mut(&mut self, lane: Lane) -> &mut BatchDelay {
        match lane {
            Lane::Priority => &mut self.priority_delay,
            Lane::Others => &mut self.others_delay,
        }
    }

    /// Whether another frame may be sent. Frames to a former leader do not count against the limit.
    fn has_room(&self, lane: Lane, leader: u64, timing: &Timing) -> bool {
        let in_flight = |frame: &&Frame| frame.lane == lane && frame.to == leader;
        let sizes = self.frames.iter().filter(in_flight).map(|frame| frame.pending.len());
        sizes.clone().count() < FRAMES_MAX
            && (lane == Lane::Priority
                || sizes.sum::<usize>() < OTHERS_MAX
                || timing.round_trip(leader) >= NEAR)
    }

    /// Removes the extends in flight to former leaders, so that they can be resent. The new leader
    /// can execute them before a former leader notices that it was deposed.
    pub(super) fn take_extends_of_others(&mut self, leader: u64) -> Vec<PendingCommand> {
        let others = self.frames.iter_mut().filter(|frame| frame.to != leader);
        others
            .flat_map(|frame| &mut frame.pending)
            .filter_map(|slot| slot.take_if(|it| it.may_repeat()))
            .map(PendingCommand::into_repeat)
            .collect()
    }

    /// Returns the earliest time for the next frame of a lane while `waiting` commands wait for it.
    fn next_at(&self, lane: Lane, waiting: usize) -> Mono {
        self.delay(lane).not_before(waiting).map_or(self.not_before, |at| at.max(self.not_before))
    }

    /// Removes the commands that have timed out by `now`. Their outcome is unknown.
    pub(super) fn take_overdue(&mut self, now: Mono) -> Vec<PendingCommand> {
        let slots = self.frames.iter_mut().flat_map(|frame| &mut frame.pending);
        slots.filter_map(|slot| slot.take_if(|pending| pending.due <= now)).collect()
    }

    /// Removes all commands.
    pub(super) fn drain(&mut self) -> Vec<PendingCommand> {
        let frames = std::mem::take(&mut self.frames).into_iter().map(|frame| frame.pending);
        let completed = std::mem::take(&mut self.completed).into_iter().map(|(pending, _)| pending);
        frames.chain(completed).flatten().flatten().collect()
    }
}

impl<E: Engine> Driver<E> {
    /// Sends the waiting commands to the leader.
    pub(super) fn forward(&mut self, now: Mono) {
        if self.role.leads() {
            return;
        }
        self.reject_forwarded();
        let mut unchecked = std::mem::take(&mut self.unchecked);
        for mut pending in unchecked.drain(..) {
            debug_assert!(pending.is_own(), "forwarded commands were already rejected");
            if pending.request.command.has_grant_options() {
                drop_unsupported_options(&self.shared.state().table, &mut pending.request.command);
            }
            // This member may lag behind an upgrade, so only a barrier can confirm the refusal.
            if self.version_refusal(&pending.request.command).is_some() {
                self.barriers.push(BarrierWaiter::Refusal(pending));
                continue;
            }
            self.enqueue(pending, now);
        }
        debug_assert!(self.unchecked.is_empty(), "an answer to a client creates no command");
        self.unchecked = unchecked;
        let Role::Follower(leader) = self.role else { return };
        if self.shared.is_silent(leader) || self.batcher.len() == 0 {
            return;
        }
        for lane in LANES {
            while self.batcher.len_of(lane) > 0
                && self.forwarding.has_room(lane, leader, &self.shared.timing)
                && now >= self.forwarding.next_at(lane, self.batcher.len_of(lane))
            {
                let pending = self.batcher.take_frame(lane, now);
                let left = self.batcher.len_of(lane);
                self.forwarding.delay_mut(lane).record_batch(now, pending.len(), left);
                self.send(leader, lane, pending, now);
            }
        }
    }

    fn send(&mut self, leader: u64, lane: Lane, mut pending: Vec<PendingCommand>, now: Mono) {
        // The applied time is this member's latest knowledge of the leader's clock.
        let lease_now = self.shared.state().table.now();
        let mut timeout = Ttl::ZERO;
        let mut frame = commands_frame(pending.len());
        for pending in &mut pending {
            let deadline = pending.due.since(now);
            timeout = timeout.max(deadline);
            pending.request.not_after = Some(lease_now.after(CLAMP).after(deadline));
            let margin = RESPONSE_MARGIN.min(Ttl::from_nanos(deadline.as_nanos() / 4));
            let deadline = Ttl::from_nanos(deadline.as_nanos() - margin.as_nanos());
            put_forwarded(
                &pending.request,
                pending.expected_grant.as_ref(),
                pending.transfer_policy,
                pending.credential,
                deadline,
                &mut frame,
            );
        }
        let timeout = Duration::from_nanos(timeout.as_nanos()) + SLACK;
        // The leader may have changed, and only `ask` makes the PostgreSQL engine check that.
        let is_retry = std::mem::take(&mut self.forwarding.is_retry);
        let response = if !is_retry && pending.iter().all(PendingCommand::is_plain_extend) {
            self.engine.forward_extends(leader, frame, timeout)
        } else {
            self.engine.ask(leader, frame, timeout)
        };
        let pending = pending.into_iter().map(Some).collect();
        self.forwarding.frames.push(Frame { to: leader, lane, sent_at: now, response, pending });
    }

    pub(super) fn settle_forwarded(&mut self, now: Mono) {
        let mut again = Vec::new();
        for (pending, outcome) in std::mem::take(&mut self.forwarding.completed) {
            match outcome {
                Outcome::Answered { answers, lane, sent_at } => {
                    self.forwarding.delay_mut(lane).record_round_trip(now.since(sent_at));
                    self.answers.reserve(answers.len());
                    for (pending, answer) in pending.into_iter().zip(answers) {
                        let Some(pending) = pending else { continue };
                        match answer {
                            Answer::Unavailable(Unavailable::NoLeader | Unavailable::Stopping) => {
                                again.push(pending);
                            }
                            // For example, the leader was deposed while the extend was in flight.
                            Answer::Unknown if pending.may_repeat() => again.push(pending.into_repeat()),
                            Answer::Unavailable(_) | Answer::Unauthenticated => {
                                self.answer_all([pending], &answer)
                            }
                            answer => self.answer(pending.origin, answer),
                        }
                    }
                }
                Outcome::NotDone => again.extend(pending.into_iter().flatten()),
                Outcome::Unknown => {
                    let (extends, others): (Vec<_>, Vec<_>) =
                        pending.into_iter().flatten().partition(PendingCommand::may_repeat);
                    again.extend(extends.into_iter().map(PendingCommand::into_repeat));
                    self.answer_all(others, &Answer::Unknown);
                }
            }
        }
        if !again.is_empty() {
            self.forwarding.not_before = now.after(RETRY_DELAY);
            self.forwarding.is_retry = true;
            self.batcher.put_back(again);
            if self.role.leads() {
                self.unchecked.extend(self.batcher.drain());
            }
        }
    }

    /// When a frame may be sent again.
    pub(super) fn forward_at(&self, now: Mono) -> Option<Mono> {
        let waits = LANES.into_iter().filter(|lane| self.batcher.len_of(*lane) > 0);
        let next = waits.map(|lane| self.forwarding.next_at(lane, self.batcher.len_of(lane)));
        next.filter(|at| now < *at).min()
    }

    /// Accepts a request from another member, or rejects it if this member does not lead.
    pub(super) fn take_incoming(&mut self, mut incoming: InboundRequest, now: Mono) {
        // Any member keeps the places of a handover, because it may be the next to lead.
        if let InboundRequest::Handover(places, arrived, _) = &mut incoming {
            self.take_handover(std::mem::take(places), *arrived);
        }
        if !self.engine.leadership().leads || self.stop_by.is_some() {
            return incoming.refuse();
        }
        match incoming {
            InboundRequest::Commands(commands, slots) => {
                self.unchecked.extend(commands.into_iter().zip(slots).map(|(command, slot)| {
                    let ForwardedCommand { request, expected_grant, transfer_policy, credential, deadline } =
                        command;
                    let (due, origin) = (now.after(deadline), Origin::Follower(slot));
                    PendingCommand {
                        request,
                        expected_grant,
                        transfer_policy,
                        credential,
                        received: now,
                        due,
                        is_repeat: false,
                        origin,
                    }
                }));
            }
            InboundRequest::ReadIndex(reply) => {
                let due = now.after(ttl(self.shared.timing.request_timeout(self.index_timeout())));
                self.barriers.push(BarrierWaiter::Index(reply, due));
            }
            InboundRequest::Sync(request, reply) => self.handle_sync(request, reply, now),
            InboundRequest::Handover(_, _, reply) => {
                reply(SyncResponse { known: true, ..SyncResponse::default() })
            }
            InboundRequest::Members(change, credential, deadline, reply) => {
                let due = now.after(deadline);
                self.changes.waiting.push(PendingChange {
                    change,
                    credential,
                    due,
                    is_forwarded: true,
                    reply,
                });
            }
        }
    }

    fn index_timeout(&self) -> Duration {
        self.shared.timing.write_timeout(INDEX_TIMEOUT)
    }

    /// Requests the read index from the leader.
    pub(super) fn ask_index(&self, leader: u64) -> IndexFuture {
        let timeout = self.shared.timing.request_timeout(self.index_timeout()) + SLACK;
        let response = self.engine.ask(leader, encode_request(&PeerRequest::ReadIndex), timeout);
        Box::pin(async move {
            match decode_response(&response.await.ok()?) {
                Ok(PeerResponse::ReadIndex(index)) => index,
                _ => None,
            }
        })
    }
}
