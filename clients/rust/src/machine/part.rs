//! A *part* is the piece of a call that concerns one lease: a step of a bulk call, or a whole call
//! of any other kind.
//!
//! Parts are borrowed, because a frame can have 10,000 of them and each is inspected several times.

use api::{Call, Step};

use super::lease_name::LeaseName;

/// A part of a call.
#[derive(Clone, Copy, Debug)]
pub(super) enum Part<'a> {
    Claim(&'a api::Claim),
    Extend(&'a api::Extend),
    Release(&'a api::Release),
    Acquire(&'a api::Acquire),
    Transfer(&'a api::Transfer),
    /// A bulk call as a whole, or a call that does not affect the session's grants.
    Other(&'a Call),
}

/// The steps of a bulk call, or else the call itself.
pub(super) fn parts(call: &Call) -> impl Iterator<Item = Part<'_>> {
    let (whole, steps) = match call {
        Call::Bulk(steps) => (None, steps.as_slice()),
        call => (Some(call), &[][..]),
    };
    whole.map(Part::from).into_iter().chain(steps.iter().map(Part::from))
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

impl Part<'_> {
    /// The lease that this part names. `None` if it names no lease, or acts for another instance.
    pub(super) fn own_lease(self, instance: u64) -> Option<LeaseName> {
        let (namespace, name, by) = match self {
            Part::Claim(claim) => (&claim.namespace, &claim.name, claim.instance),
            Part::Extend(extend) => (&extend.namespace, &extend.name, extend.instance),
            Part::Release(release) => (&release.namespace, &release.name, release.instance),
            Part::Acquire(acquire) => (&acquire.namespace, &acquire.name, acquire.instance),
            Part::Transfer(transfer) => (&transfer.namespace, &transfer.name, Some(transfer.instance)),
            Part::Other(_) => return None,
        };
        (by == Some(instance)).then(|| LeaseName::new(namespace.clone(), name.clone()))
    }

    pub(super) fn has_effect(self) -> bool {
        match self {
            Part::Other(call) => call.has_effect(),
            _ => true,
        }
    }
}
