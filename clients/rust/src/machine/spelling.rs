//! Normalizes names to [Unicode NFC](https://www.unicode.org/reports/tr15/), as members do.
//!
//! Otherwise a session could hold two guards for two spellings of one lease, and releasing one
//! would end the other.

use api::calls::Call;
use api::wire::{self, Step};
use unicode_normalization::{UnicodeNormalization, is_nfc};

/// Returns a name in Unicode NFC, the form in which the cluster stores and compares names.
pub fn normalized(name: &str) -> String {
    name.nfc().collect()
}

/// Normalizes the names in calls that affect the session's grants. Members normalize all other
/// calls.
pub(super) fn compose(call: &mut Call) {
    match call {
        Call::Claim(claim) => compose_claim(claim),
        Call::ClaimAll(claim) => compose_claim_all(claim),
        Call::Extend(extend) => compose_each([&mut extend.namespace, &mut extend.name]),
        Call::Release(release) => compose_each([&mut release.namespace, &mut release.name]),
        Call::Acquire(wire::Acquire { namespace, name, holder, .. }) => {
            compose_each([namespace, name, holder])
        }
        Call::Transfer(wire::Transfer { namespace, name, to, .. }) => compose_each([namespace, name, to]),
        Call::Bulk(steps) => steps.iter_mut().for_each(|step| match step {
            Step::Claim(claim) => compose_claim(claim),
            Step::Extend(extend) => compose_each([&mut extend.namespace, &mut extend.name]),
            Step::Release(release) => compose_each([&mut release.namespace, &mut release.name]),
        }),
        _ => {}
    }
}

fn compose_claim(wire::Claim { namespace, name, holder, .. }: &mut wire::Claim) {
    compose_each([namespace, name, holder]);
}

pub(super) fn compose_claim_all(wire::ClaimAll { namespace, names, holder, .. }: &mut wire::ClaimAll) {
    compose_each(names.iter_mut().chain([namespace, holder]));
}

fn compose_each<'a>(names: impl IntoIterator<Item = &'a mut String>) {
    for name in names {
        if !name.is_ascii() && !is_nfc(name) {
            *name = normalized(name);
        }
    }
}
