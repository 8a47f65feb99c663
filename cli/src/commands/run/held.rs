//! The leases that a run has acquired itself.

use tenure_client::{Guard, Job};

pub(crate) enum Held {
    /// Empty if the run reuses all its leases.
    Leases(Vec<Guard>),
    Job(Box<Job>),
}

impl Held {
    /// The guards of the leases on the command line.
    pub(crate) fn named(&self) -> &[Guard] {
        match self {
            Held::Leases(guards) => guards,
            Held::Job(job) => std::slice::from_ref(job),
        }
    }

    /// The guard of an occurrence's marker, if the command runs under it.
    pub(crate) fn marker(&self) -> Option<&Guard> {
        if let Held::Job(job) = self { job.marker() } else { None }
    }

    /// All guards. The loss of any of them ends the command.
    pub(crate) fn guards(&self) -> impl Iterator<Item = &Guard> {
        self.named().iter().chain(self.marker())
    }
}
