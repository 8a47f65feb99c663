//! Finds identities that two bindings match.

use input::message::clean;

use super::binding::{Binding, Proof};

/// Names the identities that are refused, because neither of their two bindings wins.
pub(crate) fn warnings(list: &[Binding]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (number, binding) in (1..).zip(list) {
        for (other_number, other) in (1..).zip(list).skip(number) {
            if binding.has_priority() == other.has_priority()
                && let Some(identity) = common_identity(binding, other)
            {
                warnings.push(format!(
                    "auth.bindings: bindings {number} and {other_number} both match {}, so it is refused: \
                     remove or narrow one of them",
                    clean(&identity)
                ));
            }
        }
    }
    warnings
}

/// Whether an exact binding wins over a pattern for some identity.
pub(super) fn has_exception(list: &[Binding]) -> bool {
    let (exact, patterns): (Vec<_>, Vec<_>) = list.iter().partition(|it| it.has_priority());
    exact.iter().any(|first| patterns.iter().any(|second| common_identity(first, second).is_some()))
}

/// An identity that both bindings match.
fn common_identity(first: &Binding, second: &Binding) -> Option<String> {
    let has_same_source = match (&first.proof, &second.proof) {
        (
            Proof::Jwt { issuer, audience, .. },
            Proof::Jwt { issuer: theirs, audience: their_audience, .. },
        ) => issuer == theirs && audience == their_audience,
        (ours, theirs) => ours == theirs,
    };
    if !has_same_source {
        return None;
    }
    let identity = first.filled_from(&second.pattern);
    first.apply(&identity).and(second.apply(&identity)).map(|_| identity)
}
