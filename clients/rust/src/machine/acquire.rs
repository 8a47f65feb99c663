//! Acquires: claims that wait in the lease's queue, and confirm the grant that they get there.
//!
//! ```text
//!     sent ──granted, confirmed──────────────────────────────▶ outcome
//!      ▲  └──granted, unconfirmed──▶ confirming ──confirmed──▶ outcome
//!      └────── too late, new seq ────────┘
//! ```
//!
//! * After a reconnect, the acquire is sent again with the same sequence number. The cluster keeps
//!   the waiter's position for 5 s, and answers only the newest attempt. So the pauses before an
//!   acquire's retries and reconnects stay short, and no attempt is cancelled until the call ends.
//! * The client cannot know when the queue made a grant, so it cannot compute `safe_until`. It
//!   confirms the grant with an extend, or with a claim if it has a value to set. Belief counts
//!   from the send time of that call.
//! * When an acquire ends, its open attempts are cancelled and a grant that is still being
//!   confirmed is released. The session then checks whether an unanswered attempt has won a grant.
//! * An acquire from a pool learns its lease from the response. If that response is lost and the
//!   call has ended, the slot ends by itself: after its ttl if the acquire was direct.

use std::sync::Arc;
use std::time::Duration;

use api::calls::{Call, ClientFrame};
use api::wire::{self, Code, Problem};

use super::deadlines::not_after_cancel;
use super::op::{Attempt, Op, Purpose, Stage, is_cancellable};
use super::part::Part;
use super::steps::{Effect, Request, Response};
use super::{Machine, OpId};
use crate::{Error, Instant, Unavailable, belief};

/// The bounds of the cluster's confirmation timeout.
const WINDOW_MIN: Duration = Duration::from_nanos(api::rules::CONFIRM_MIN.as_nanos());
const WINDOW_MAX: Duration = Duration::from_nanos(api::rules::CONFIRM_MAX.as_nanos());

impl Op {
    /// Records that an attempt was cancelled, lost its connection, or got the response `unknown`.
    /// An acquire's attempt has no time limit while it waits, so its `not_after` is set now.
    pub(super) fn cancelled(&mut self, now: Instant, frame: u64) {
        if !self.is_acquire() {
            return;
        }
        if let Some(attempt) = self.attempts.iter_mut().find(|attempt| attempt.frame == frame) {
            attempt.not_after = not_after_cancel(now);
        }
    }

    /// Whether one more attempt would make a `still_held` refusal definite. This requires that no
    /// older attempt can still take effect. The new attempt then returns any grant that an older
    /// one won.
    pub(super) fn may_ask_again(&self, now: Instant, problem: &Problem) -> bool {
        let settled = self.attempts.iter().filter(|attempt| attempt.not_after <= now).count();
        self.is_acquire() && problem.code == Code::StillHeld && settled + 1 == self.attempts.len()
    }
}

impl Machine {
    /// Gives an acquire a new instance, so that it queues like that of another session.
    pub(crate) fn give_own_instance(&mut self, acquire: &mut wire::Acquire) {
        (acquire.instance, acquire.seq) = (Some(self.instances.add()), Some(self.next_seq()));
    }

    /// Whether the grant needs a confirmation, because it is unconfirmed or its `safe_until` has
    /// already passed.
    pub(super) fn must_confirm(now: Instant, attempt: &Attempt, grant: &wire::Grant) -> bool {
        belief::safe_until(attempt.sent_at, grant).is_none_or(|until| until <= now)
    }

    /// Starts the confirmation of an acquire's grant.
    pub(super) fn confirm(&mut self, now: Instant, id: OpId, grant: &wire::Grant) {
        let by = self.next_own_op();
        let Some(op) = self.ops.get_mut(&id) else { return };
        let Some(Call::Acquire(acquire)) = op.call() else { return };
        let mut call = confirming(acquire, grant);
        if acquire.slots.is_some() {
            op.slot = Part::from(&call).lease(self.instances);
        }
        op.stage = Stage::Confirming { by, token: grant.token };
        op.has_won = true;
        self.arm_op(id);
        let window = Duration::from_millis(grant.ttl_ms).clamp(WINDOW_MIN, WINDOW_MAX);
        if let Call::Claim(claim) = &mut call {
            claim.seq = Some(self.next_seq());
        }
        self.begin(now, by, Request::Call(call), None, Purpose::Confirm { acquire: id, window });
    }

    /// Completes an acquire with the outcome of its confirmation. If the confirmation was too late,
    /// the acquire rejoins the queue.
    pub(super) fn confirmed(&mut self, now: Instant, by: OpId, id: OpId, result: &Result<Response, Error>) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let Stage::Confirming { by: pending, token } = op.stage else { return };
        if pending != by {
            return;
        }
        match result {
            Ok(Response::Granted { grant, safe_until: Some(until), instance }) if *until > now => {
                // The response to an extend has no slot number.
                let slot = op.slot.as_ref().and_then(|_| slot_number(&grant.name));
                let grant = wire::Grant { slot, ..grant.clone() };
                self.finish(
                    now,
                    id,
                    Ok(Response::Granted { grant, safe_until: Some(*until), instance: *instance }),
                );
            }
            // The grant is confirmed, but the response arrived after `safe_until`.
            Ok(Response::Granted { grant, safe_until: Some(_), .. }) => {
                let grant = grant.clone();
                self.confirm(now, id, &grant);
            }
            Err(Error::Refused(problem)) if !is_too_late(problem) => {
                op.last = Some(Box::new(problem.clone()));
                self.finish(now, id, result.clone());
            }
            _ => {
                // The grant may still exist, and the check for unwanted grants does not cover pool
                // slots.
                let has_ended =
                    matches!(result, Err(Error::Refused(problem)) if problem.code != Code::Ending);
                if let Some(slot) = op.slot.take().filter(|_| !has_ended) {
                    self.release_unwanted(now, &slot, token);
                }
                self.wait_again(now, id);
            }
        }
    }

    /// Releases the grant if the acquire ended during its confirmation.
    pub(super) fn drop_confirmation(&mut self, now: Instant, op: &Op) {
        let Stage::Confirming { by, token } = op.stage else { return };
        let Some(name) = op.name().cloned() else { return };
        self.finish(now, by, Err(Error::Unavailable(Unavailable::Closed)));
        self.release_unwanted(now, &name, token);
    }

    /// Cancels the open attempts of a finished call at the member, if possible. Their responses are
    /// late from now on.
    pub(super) fn cancel_attempts(&mut self, now: Instant, op: &mut Op) {
        let can_cancel = op.call().is_some_and(is_cancellable);
        let frames: Vec<u64> = op.attempts.iter().map(|attempt| attempt.frame).collect();
        for frame in frames {
            let Some((_, link)) = self.frames.remove(&frame) else { continue };
            op.cancelled(now, frame);
            let cancel = can_cancel.then(|| self.next_frame());
            self.expect_late_response(op, frame, link, cancel);
            if let Some(id) = cancel {
                let call = Call::Cancel(wire::Cancel { id: frame });
                self.out.push(Effect::Send { link, frame: ClientFrame::new(id, call) });
            }
        }
    }

    /// Before an acquire is sent again, drops the attempts that can no longer take effect. The new
    /// attempt returns any grant that they won. A check of the lease is still scheduled, in case
    /// the new attempt is refused for another reason.
    pub(super) fn settle_old_attempts(&mut self, now: Instant, id: OpId) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        if !op.is_acquire() {
            return;
        }
        let before = op.attempts.len();
        let mut newest = None;
        op.attempts.retain(|attempt| {
            let settled = attempt.not_after <= now;
            newest = newest.max(settled.then_some(attempt.not_after));
            !settled
        });
        op.settled += before - op.attempts.len();
        let (ask, name) = (Arc::clone(&op.ask), op.name().cloned());
        if let (Some(not_after), Request::Call(call), Some(name)) = (newest, &*ask, name) {
            self.record_unanswered(Part::from(call), &name, not_after);
        }
    }

    // The grant ended before it was confirmed. That may have used up the sequence number, so the
    // acquire needs a new one.
    fn wait_again(&mut self, now: Instant, id: OpId) {
        self.renumber(id);
        self.dispatch(now, id);
    }
}

/// The call that confirms `grant`. A grant from the queue has no value, so the call sets it. That
/// needs a claim, because clusters below version 3 accept no value in an extend.
fn confirming(acquire: &wire::Acquire, grant: &wire::Grant) -> Call {
    match &acquire.value {
        Some(value) if acquire.slots.is_none() => Call::Claim(wire::Claim {
            namespace: acquire.namespace.clone(),
            name: acquire.name.clone(),
            holder: acquire.holder.clone(),
            ttl_ms: acquire.ttl_ms,
            value: Some(value.clone()),
            instance: acquire.instance,
            ..wire::Claim::default()
        }),
        value => Call::Extend(wire::Extend {
            namespace: acquire.namespace.clone(),
            name: grant.name.clone(),
            token: grant.token,
            instance: acquire.instance,
            // The grant's current ttl may be only the confirmation timeout.
            ttl_ms: Some(acquire.ttl_ms.unwrap_or(api::rules::TTL_DEFAULT.as_millis())),
            value: value.clone(),
            deadline_ms: None,
            patience_ms: None,
        }),
    }
}

/// The number in a slot's name, `POOL/NUMBER`.
fn slot_number(name: &str) -> Option<u32> {
    name.rsplit_once('/')?.1.parse().ok()
}

/// Whether a refusal means only that the grant has ended or is ending.
fn is_too_late(problem: &Problem) -> bool {
    matches!(
        problem.code,
        Code::Lost
            | Code::StaleToken
            | Code::NotYours
            | Code::Held
            | Code::Cooldown
            | Code::Queued
            | Code::Ending
    )
}
