//! Normalizes names to [Unicode NFC](https://www.unicode.org/reports/tr15/), as members do.
//!
//! Otherwise a session could hold two guards for two spellings of one lease, and releasing one
//! would end the other.

use api::{Call, Step};
use unicode_normalization::{UnicodeNormalization, is_nfc};

/// Normalizes the names in calls that affect the session's grants. Members normalize all other
/// calls.
pub(super) fn compose(call: &mut Call) {
    match call {
        Call::Claim(claim) => compose_claim(claim),
        Call::Extend(extend) => compose_each([&mut extend.namespace, &mut extend.name]),
        Call::Release(release) => compose_each([&mut release.namespace, &mut release.name]),
        Call::Acquire(api::Acquire { namespace, name, holder, .. }) => {
            compose_each([namespace, name, holder])
        }
        Call::Transfer(api::Transfer { namespace, name, to, .. }) => compose_each([namespace, name, to]),
        Call::Bulk(steps) => steps.iter_mut().for_each(|step| match step {
            Step::Claim(claim) => compose_claim(claim),
            Step::Extend(extend) => compose_each([&mut extend.namespace, &mut extend.name]),
            Step::Release(release) => compose_each([&mut release.namespace, &mut release.name]),
        }),
        _ => {}
    }
}

fn compose_claim(api::Claim { namespace, name, holder, .. }: &mut api::Claim) {
    compose_each([namespace, name, holder]);
}

fn compose_each<const N: usize>(names: [&mut String; N]) {
    for name in names {
        if !name.is_ascii() && !is_nfc(name) {
            *name = name.nfc().collect();
        }
    }
}
