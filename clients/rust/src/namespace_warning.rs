//! Warnings for programs that ignore `TENURE_NAMESPACE`, or have a mistake in their environment.
//!
//! Leases of one name in two namespaces do not exclude each other. A program that ignores the
//! variable can therefore hold `migrate` at the same time as `tenure run migrate`.

use std::sync::{Once, OnceLock};

use api::calls::Call;
use api::wire::Step;
use input::variables;

use crate::machine::steps::Request;
use crate::{normalized, warning};

/// The variable's namespace, once [`crate::Options::from_env`] has seen it. It is static, because
/// programs build `Options` by literal, so a new field would break them.
static EXPECTED: OnceLock<String> = OnceLock::new();
static WARNING: Once = Once::new();

/// Warns of a misspelt `TENURE_NAMESPACE`, and of a namespace with quotes or similar syntax.
pub(crate) fn check_environment() {
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy();
        let message = if name == "TENURE_NAMESPACE" {
            value.to_str().and_then(variables::namespace_warning)
        } else {
            variables::name_warning(&name)
        };
        if let Some(message) = message {
            warning::warn_once(&message);
        }
    }
}

/// Sets the namespace in which the program is expected to take its leases.
pub(crate) fn set_expected(namespace: &str) {
    EXPECTED.get_or_init(|| namespace.to_owned());
}

/// Warns, once in a process, if a request takes a lease outside the expected namespace.
pub(crate) fn warn_if_unexpected(request: &Request) {
    let Some(expected) = EXPECTED.get().filter(|_| !WARNING.is_completed()) else { return };
    let differs = |used: &&String| *used != expected && normalized(used) != normalized(expected);
    if let Some(used) = taken_namespace(request, differs) {
        WARNING.call_once(|| warn(expected, used));
    }
}

/// The first matching namespace in which the request takes a lease.
pub(crate) fn taken_namespace(request: &Request, matches: impl Fn(&&String) -> bool) -> Option<&String> {
    let used = match request {
        Request::Call(Call::Claim(claim)) => Some(&claim.namespace),
        Request::Call(Call::Acquire(acquire)) => Some(&acquire.namespace),
        Request::Call(Call::ClaimAll(claim)) | Request::HoldAll { claim, .. } => Some(&claim.namespace),
        Request::Call(Call::Bulk(steps)) => steps
            .iter()
            .filter_map(|step| if let Step::Claim(claim) = step { Some(&claim.namespace) } else { None })
            .find(&matches),
        _ => None,
    };
    used.filter(matches)
}

fn warn(expected: &str, used: &str) {
    let is_set = std::env::var_os("TENURE_NAMESPACE").is_some();
    let source = if is_set { "TENURE_NAMESPACE" } else { "the namespace in TENURE_ACCESS_FILE" };
    let message = format!(
        "{source} is {expected:?}, but this program takes a lease in namespace {used:?}. The tenure \
         command and other clients can hold the same name in {expected:?} at the same time; use \
         Namespace::from_env, or unset the variable"
    );
    warning::warn(&message);
}
