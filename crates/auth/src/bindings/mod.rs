//! A *binding* gives a role to an identity from outside the cluster (docs/reference/bindings.md).
//!
//! ```text
//! JWT ─────────▶ issuer's keys ─▶ audience, subject ─┐
//!                                                    ├─▶ exactly one binding ─▶ role, namespace, name
//! certificate ─▶ its CA ─▶ common name, SPIFFE ID ───┘
//! ```
//!
//! Bindings are in each member's configuration, not in the log. No lookup waits for the network.

mod binding;
mod issuer;
mod jwt;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use input::message::clean;
use lease::Role;

use crate::tls::{Fingerprint, Leaf};
use binding::Proof;
pub use binding::{Binding, parse};
use issuer::Issuer;

/// The bindings of one member.
#[derive(Debug, Default)]
pub struct Bindings {
    list: Vec<Binding>,
    /// The issuers in `list`, by their names.
    issuers: BTreeMap<String, Arc<Issuer>>,
}

/// The result of a lookup.
#[derive(Debug, PartialEq, Eq)]
pub struct Match<'a> {
    /// The binding's role.
    pub role: Role,
    /// The namespace to which the role is restricted.
    pub namespace: Option<&'a str>,
    /// The caller's name.
    pub name: String,
}

/// Why an identity has no role.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mismatch {
    /// The request may succeed once the issuer's keys have been read again.
    #[error("the JWT's key is not known yet")]
    KeyPending,
    /// The credential is malformed, or fails a check.
    #[error("{0}")]
    Invalid(&'static str),
    /// No binding names this issuer.
    #[error("0 bindings match the issuer {0}, but exactly one must")]
    Issuer(String),
    /// The JWT's `exp` has passed.
    #[error(
        "the JWT has expired: get a new one. A running client reads it from the file in TENURE_TOKEN_FILE"
    )]
    Expired,
    /// The JWT's validity begins in the future.
    #[error("the JWT is not valid yet: check the clocks")]
    Early,
    /// Not exactly one binding matches.
    #[error("{count} bindings match {identity}, but exactly one must")]
    Matches {
        /// The bindings that match.
        count: usize,
        /// The caller, as the message names it.
        identity: String,
    },
    /// The JWT lasts longer than its binding allows.
    #[error("the JWT lasts {seconds} s, and the limit is {max} s: shorten it, or set lifetime_max = \"{}h\" \
         for its binding in auth.bindings", seconds.div_ceil(3_600))]
    Lifetime {
        /// The JWT's lifetime.
        seconds: u64,
        /// The limit, in seconds.
        max: u64,
    },
}

impl Mismatch {
    /// Whether a trusted issuer or CA has signed the identity. Only then may the caller learn the
    /// cause. Other callers could use it to explore the bindings.
    pub fn is_verified(&self) -> bool {
        match self {
            Mismatch::Expired | Mismatch::Early | Mismatch::Matches { .. } | Mismatch::Lifetime { .. } => {
                true
            }
            Mismatch::KeyPending | Mismatch::Invalid(_) | Mismatch::Issuer(_) => false,
        }
    }
}

impl Bindings {
    /// Loads the keys in files, and those that an earlier process saved in the folder `cache`.
    pub fn new(list: &[Binding], cache: &Path) -> Bindings {
        for warning in overlap_warnings(list) {
            tracing::warn!("{warning}");
        }
        let mut issuers = BTreeMap::new();
        for binding in list {
            if let Proof::Jwt { issuer, keys, .. } = &binding.proof {
                issuers.entry(issuer.clone()).or_insert_with(|| Arc::new(Issuer::new(issuer, keys, cache)));
            }
        }
        Bindings { list: list.to_vec(), issuers }
    }

    /// Keeps the issuers' keys current, until the runtime stops.
    pub fn follow_keys(&self, runtime: &tokio::runtime::Runtime) {
        for issuer in self.issuers.values() {
            runtime.spawn(Arc::clone(issuer).follow());
        }
    }

    /// Why the keys of an issuer could not be read or saved at the last attempt.
    pub fn key_error(&self) -> Option<String> {
        self.issuers.values().find_map(|issuer| issuer.error())
    }

    /// The same on members with the same rules, in any order. Empty without bindings.
    pub fn digest(&self) -> String {
        // Members agree if they treat each identity alike, so a priority without effect does not count.
        let with_priority = has_exception(&self.list);
        let mut rules: Vec<_> = self.list.iter().map(|binding| binding.rule(with_priority)).collect();
        rules.sort();
        if rules.is_empty() {
            String::new()
        } else {
            Fingerprint::of(rules.join("\n").as_bytes()).to_string()
        }
    }

    /// Looks up a JWT. Also returns the last second of its validity. Times are Unix seconds.
    pub fn of_jwt<'a>(&'a self, token: &str, now: u64) -> Result<(Match<'a>, u64), Mismatch> {
        let claims = jwt::verify(token, &self.issuers, now)?;
        let apply = |binding: &'a Binding| match &binding.proof {
            Proof::Jwt { issuer, audience, lifetime_max, .. }
                if *issuer == claims.iss && claims.is_for(audience) =>
            {
                Some((binding.apply(&claims.sub)?, lifetime_max.as_secs()))
            }
            _ => None,
        };
        let (found, max) = only(&self.list, apply, || {
            format!("the audience {} and the subject {}", clean(&claims.aud.to_string()), clean(&claims.sub))
        })?;
        let seconds = claims.lifetime(now);
        if seconds > max { Err(Mismatch::Lifetime { seconds, max }) } else { Ok((found, claims.until())) }
    }

    /// Looks up a certificate that the CAs in each of the files `cas` have verified.
    pub fn of_certificate<'a>(&'a self, leaf: &Leaf, cas: &[PathBuf]) -> Result<Match<'a>, Mismatch> {
        let apply = |binding: &'a Binding| match &binding.proof {
            Proof::CommonName(ca) if cas.contains(ca) => binding.apply(leaf.common_name.as_deref()?),
            Proof::Spiffe(ca) if cas.contains(ca) => binding.apply(leaf.uri.as_deref()?),
            _ => None,
        };
        let names = || Vec::from_iter(leaf.common_name.iter().chain(&leaf.uri).map(|name| clean(name)));
        only(&self.list, apply, || format!("this CA and the names {:?}", names()))
    }
}

/// The result of the one binding that applies. Those with priority exclude the others.
fn only<'a, T>(
    list: &'a [Binding],
    apply: impl Fn(&'a Binding) -> Option<T>,
    identity: impl FnOnce() -> String,
) -> Result<T, Mismatch> {
    let mut candidates = Vec::from_iter(list.iter().filter(|it| it.has_priority()).filter_map(&apply));
    if candidates.is_empty() {
        candidates.extend(list.iter().filter_map(apply));
    }
    match <[T; 1]>::try_from(candidates) {
        Ok([found]) => Ok(found),
        Err(all) => Err(Mismatch::Matches { count: all.len(), identity: identity() }),
    }
}

/// Names the identities that are refused, because neither of their two bindings wins.
pub fn overlap_warnings(list: &[Binding]) -> Vec<String> {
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
fn has_exception(list: &[Binding]) -> bool {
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
