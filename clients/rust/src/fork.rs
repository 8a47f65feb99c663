//! Keeps a forked child from using its parent's sessions and leases.
//!
//! A `pthread_atfork` handler counts forks, so a check needs no system call. Check before taking a
//! lock: its owner may be a thread that exists only in the parent.

use api::wire::{Code, Problem};

use crate::Error;

/// The process that created this value.
#[derive(Clone, Debug, Default)]
pub(crate) struct Origin(forkguard::atfork::Guard);

impl Origin {
    /// Whether the current process inherited the value through a fork.
    pub(crate) fn is_inherited(&self) -> bool {
        // A guard reports each fork only once, so ask a copy.
        self.0.clone().detected_fork()
    }

    /// Refuses a call in a forked child.
    pub(crate) fn check(&self) -> Result<(), Error> {
        if self.is_inherited() { Err(Error::Refused(problem())) } else { Ok(()) }
    }
}

/// Why a forked child cannot use an inherited session or grant.
pub(crate) fn problem() -> Problem {
    let message = "the session was opened before a fork, so it and its leases belong to the parent process. \
                   Nothing was done; open a new session on a new runtime in the child";
    Problem::new(Code::BadRequest, message)
}
