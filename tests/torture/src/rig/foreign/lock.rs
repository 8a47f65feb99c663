//! What the rig needs from a foreign client: it takes leases, says whether it holds them, and
//! releases them.

use std::io;
use std::time::Duration;

use torture::history::Answer;

/// The ttl of every grant. It is the shortest one for which H8 promises that a holder keeps it.
pub(super) const TTL: Duration = Duration::from_secs(3);
/// The period of a job. It is shorter than the ttl, so that a grant which is lost blocks the lease
/// for at least as long as the job's cooldown would.
const PERIOD: Duration = Duration::from_secs(2);
/// The cooldown after a job: 90 % of the period.
pub(super) const COOLDOWN: Duration = Duration::from_millis(PERIOD.as_millis() as u64 / 10 * 9);

/// How a client takes its leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Tries once.
    Try,
    /// Waits for one lease or several.
    Wait,
    /// Waits for a slot of a pool of this size.
    Slot(u32),
    /// Runs a job once a [`PERIOD`]: waits for a lease, and releases it with [`COOLDOWN`].
    Once,
}

/// A call that takes leases.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) holder: String,
    /// At least one name. Several names need [`Mode::Wait`].
    pub(super) names: Vec<String>,
    pub(super) mode: Mode,
    /// How long to wait in the queue.
    pub(super) timeout: Duration,
    /// Set only for a client that can set values.
    pub(super) value: Option<String>,
}

/// The result of a request: the name and token of each grant and their guard, or the failure.
pub(super) type Taken<G> = Result<(Vec<(String, u64)>, G), Answer>;

/// A foreign client. An `io::Error` is a failure of the rig or a crash that the rig did not cause.
pub(super) trait Client: Sync {
    /// Its handle for the grants of one request.
    type Guard;
    /// Whether a request can have a value.
    const HAS_VALUES: bool;

    /// Whether it can take further requests.
    fn is_alive(&self) -> bool;

    fn take(&self, request: &Request) -> io::Result<Taken<Self::Guard>>;

    /// Asks whether it believes in the grants, or returns `None` if it cannot say.
    fn is_held(&self, guard: &mut Self::Guard) -> Option<bool>;

    /// Releases the grants. A job ends as a success.
    fn release(&self, guard: Self::Guard) -> io::Result<()>;
}
