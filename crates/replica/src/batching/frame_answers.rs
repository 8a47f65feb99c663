//! Collects the answers to the commands that a follower forwarded in one frame.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use futures_channel::oneshot;

use crate::response::{Answer, Unavailable};

/// The destination of one forwarded command's answer.
pub(crate) struct AnswerSlot {
    frame: Arc<Mutex<FrameAnswers>>,
    index: usize,
}

/// The slots of one frame, in order.
pub(crate) struct AnswerSlots {
    frame: Arc<Mutex<FrameAnswers>>,
    indexes: Range<usize>,
}

struct FrameAnswers {
    answers: Vec<Answer>,
    /// The number of slots that are not filled yet.
    missing: usize,
    sender: Option<oneshot::Sender<Vec<Answer>>>,
}

/// Returns `count` slots, and a future of their answers in order. If a slot is dropped unfilled,
/// all answers are unknown.
pub(crate) fn answer_slots(count: usize) -> (AnswerSlots, impl Future<Output = Vec<Answer>>) {
    let (sender, receiver) = oneshot::channel();
    let unknown = move || vec![Answer::Unknown; count];
    let frame =
        Arc::new(Mutex::new(FrameAnswers { answers: unknown(), missing: count, sender: Some(sender) }));
    let slots = AnswerSlots { frame, indexes: 0..count };
    (slots, async move { receiver.await.unwrap_or_else(|_| unknown()) })
}

impl AnswerSlots {
    /// Rejects all commands of the frame.
    pub(crate) fn reject(self, why: Unavailable) {
        self.for_each(|slot| slot.fill(Answer::Unavailable(why)));
    }
}

impl Iterator for AnswerSlots {
    type Item = AnswerSlot;

    fn next(&mut self) -> Option<AnswerSlot> {
        self.indexes.next().map(|index| AnswerSlot { frame: Arc::clone(&self.frame), index })
    }
}

impl AnswerSlot {
    /// Stores the answer. The last one completes the frame.
    pub(crate) fn fill(self, answer: Answer) {
        let mut frame = self.frame.lock().unwrap_or_else(PoisonError::into_inner);
        frame.answers[self.index] = answer;
        frame.missing -= 1;
        if frame.missing == 0
            && let Some(sender) = frame.sender.take()
        {
            let answers = std::mem::take(&mut frame.answers);
            drop(frame);
            // The receiver is gone if the follower has disconnected.
            _ = sender.send(answers);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn answers_keep_the_order_of_their_slots() {
        let expected = [Unavailable::NoLeader, Unavailable::Stopping].map(Answer::Unavailable);
        let (slots, answers) = answer_slots(2);
        for (slot, answer) in slots.zip(expected.clone()).collect::<Vec<_>>().into_iter().rev() {
            slot.fill(answer);
        }
        assert_eq!(answers.now_or_never(), Some(expected.to_vec()));
    }

    #[test]
    fn empty_or_abandoned_frame_completes() {
        for count in [0, 2] {
            let (slots, answers) = answer_slots(count);
            drop(slots);
            assert_eq!(answers.now_or_never(), Some(vec![Answer::Unknown; count]));
        }
    }
}
