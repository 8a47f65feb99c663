//! Generates random client calls for both simulations.

use api::calls::Call;

use crate::rng::{MILLI, Rng};

/// A lease name and the identity of the client that uses it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller<'a> {
    pub(crate) name: &'a str,
    pub(crate) holder: &'a str,
    pub(crate) instance: u64,
}

/// Whether callers join queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueueUse {
    /// Callers acquire as often as they claim.
    Often,
    /// Callers only claim and wait, so leases sometimes stay free for a while.
    Never,
}

/// A call and its timeout in nanoseconds.
pub(crate) type TimedCall = (Call, u64);

impl Caller<'_> {
    /// Picks a call for a client that does not hold the lease: a claim, an acquire or a wait.
    pub(crate) fn request_lease(self, rng: &mut Rng, ttl_ms: u64, queue_use: QueueUse) -> TimedCall {
        let (namespace, name) = (api::NAMESPACE_DEFAULT.to_owned(), self.name.to_owned());
        let (holder, ttl_ms) = (self.holder.to_owned(), Some(ttl_ms));
        let within_ms = rng.pick(&[100, 500, 1_500, 4_000]);
        let timeout_ms = Some(within_ms);
        let call = match rng.below(10) {
            4..8 if queue_use == QueueUse::Never => {
                Call::Wait(api::wire::Wait { namespace, name, after: None, timeout_ms })
            }
            0..4 => Call::Claim(api::wire::Claim {
                namespace,
                name,
                holder,
                ttl_ms,
                ..api::wire::Claim::default()
            }),
            4..8 => Call::Acquire(api::wire::Acquire {
                namespace,
                name,
                holder,
                ttl_ms,
                timeout_ms,
                direct: Some(true),
                ..api::wire::Acquire::default()
            }),
            _ => Call::Wait(api::wire::Wait { namespace, name, after: None, timeout_ms }),
        };
        (call, within_ms * MILLI)
    }

    /// Picks a call for the holder: a release, a transfer to one of `holders`, or none.
    pub(crate) fn release_or_transfer<H: AsRef<str>>(
        self,
        rng: &mut Rng,
        token: u64,
        holders: &[H],
    ) -> Option<TimedCall> {
        let (namespace, name) = (api::NAMESPACE_DEFAULT.to_owned(), self.name.to_owned());
        let within = rng.pick(&[100, 300, 1_000, 5_000]) * MILLI;
        let call = match rng.below(10) {
            0..3 => {
                let instance = Some(self.instance);
                Call::Release(api::wire::Release { namespace, name, token, instance, ..Default::default() })
            }
            3..5 => Call::Transfer(api::wire::Transfer {
                namespace,
                name,
                token,
                instance: self.instance,
                to: holders[rng.index(holders.len())].as_ref().to_owned(),
                force: rng.one_in(3),
                ttl_ms: None,
                deadline_ms: None,
            }),
            _ => return None,
        };
        Some((call, within))
    }
}
