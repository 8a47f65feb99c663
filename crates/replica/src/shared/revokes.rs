//! The latest revokes. The table forgets a revoke once its holder has obeyed it, and released the grant.

use std::collections::VecDeque;

use lease::{Event, EventKind, Token};

const REVOKES_MAX: usize = 1_024;

#[derive(Default)]
pub(crate) struct Revokes(VecDeque<Token>);

impl Revokes {
    pub(super) fn on_applied(&mut self, events: &[Event]) {
        for event in events {
            if let EventKind::Ending { token, .. } = event.what {
                self.0.truncate(REVOKES_MAX - 1);
                self.0.push_front(token);
            }
        }
    }

    pub(crate) fn contains(&self, token: Token) -> bool {
        self.0.contains(&token)
    }
}
