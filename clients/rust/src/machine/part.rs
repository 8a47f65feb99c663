//! A *part* is the piece of a call that concerns one lease: a step of a bulk call, one name of a
//! claim of several leases, or a whole call of any other kind.
//!
//! Parts are borrowed, because a frame can have 10,000 of them and each is inspected several times.

use api::calls::Call;
use api::wire::{self, Step};

use super::instance::Instances;
use super::lease_name::LeaseName;

/// A part of a call.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part<'a> {
    Claim(&'a wire::Claim),
    /// One name of a claim of several leases.
    OneOf(&'a wire::ClaimAll, &'a String),
    Extend(&'a wire::Extend),
    Release(&'a wire::Release),
    Acquire(&'a wire::Acquire),
    Transfer(&'a wire::Transfer),
    /// An entire call that has several parts, or a call that does not affect the session's grants.
    Other(&'a Call),
}

/// The steps of a bulk call, the names of a claim of several leases, or else the call itself.
pub(super) fn parts(call: &Call) -> impl Iterator<Item = Part<'_>> {
    let count = match call {
        Call::Bulk(steps) => steps.len(),
        Call::ClaimAll(claim) => claim.names.len(),
        _ => 1,
    };
    (0..count).map(move |at| match call {
        Call::Bulk(steps) => Part::from(&steps[at]),
        Call::ClaimAll(claim) => Part::OneOf(claim, &claim.names[at]),
        call => Part::from(call),
    })
}

impl<'a> From<&'a Call> for Part<'a> {
    fn from(call: &'a Call) -> Part<'a> {
        match call {
            Call::Claim(claim) => Part::Claim(claim),
            Call::Extend(extend) => Part::Extend(extend),
            Call::Release(release) => Part::Release(release),
            Call::Acquire(acquire) => Part::Acquire(acquire),
            Call::Transfer(transfer) => Part::Transfer(transfer),
            call => Part::Other(call),
        }
    }
}

impl<'a> From<&'a Step> for Part<'a> {
    fn from(step: &'a Step) -> Part<'a> {
        match step {
            Step::Claim(claim) => Part::Claim(claim),
            Step::Extend(extend) => Part::Extend(extend),
            Step::Release(release) => Part::Release(release),
        }
    }
}

impl<'a> Part<'a> {
    /// The holder's name, if this part can win a new grant.
    pub(super) fn claimant(self) -> Option<&'a String> {
        match self {
            Part::Claim(claim) => Some(&claim.holder),
            Part::OneOf(claim, _) => Some(&claim.holder),
            Part::Acquire(acquire) => Some(&acquire.holder),
            _ => None,
        }
    }

    /// The lease that this part names, with its instance. `None` if it lacks either.
    pub(super) fn lease(self, instances: Instances) -> Option<LeaseName> {
        let (namespace, name, by) = match self {
            Part::Claim(claim) => (&claim.namespace, &claim.name, claim.instance),
            Part::OneOf(claim, name) => (&claim.namespace, name, claim.instance),
            // A pool is not a lease. The response names the slot.
            Part::Acquire(wire::Acquire { slots: Some(_), .. }) => return None,
            Part::Extend(extend) => (&extend.namespace, &extend.name, extend.instance),
            Part::Release(release) => (&release.namespace, &release.name, release.instance),
            Part::Acquire(acquire) => (&acquire.namespace, &acquire.name, acquire.instance),
            Part::Transfer(transfer) => (&transfer.namespace, &transfer.name, Some(transfer.instance)),
            Part::Other(_) => return None,
        };
        Some(LeaseName::new(namespace, name, instances.of_slot(by?)))
    }

    pub(super) fn has_effect(self) -> bool {
        match self {
            Part::Other(call) => call.has_effect(),
            _ => true,
        }
    }
}
