//! Advice for a claim or acquire with an unknown outcome: how to check it, and how to retry it
//! idempotently.

use server::shell_quoted as word;

use crate::connect::NamespaceArgs;
use crate::exit::{Exit, Failure, lease_names};

/// The fields by which the cluster recognises a retry of a claim.
pub(crate) struct ClaimIdentity {
    pub(crate) holder: String,
    pub(crate) instance: u64,
    pub(crate) seq: u64,
}

/// Converts a failure, and adds the advice if the outcome is unknown.
pub(crate) fn with_remedy(
    error: tenure_client::Error,
    cluster: &NamespaceArgs,
    names: &[String],
    identity: &ClaimIdentity,
) -> Failure {
    let failure = Failure::of_call(error, "");
    if failure.exit != Exit::Unknown {
        return failure;
    }
    let ClaimIdentity { holder, instance, seq } = identity;
    let namespace = match cluster.namespace.as_str() {
        api::NAMESPACE_DEFAULT => String::new(),
        namespace => format!(" --namespace {}", word(namespace)),
    };
    let message = format!(
        "{} at {}: {}. Check with `tenure get {}{namespace}`; to retry safely, add \
         --holder {} --instance {instance} --seq {seq}",
        lease_names(names),
        cluster.endpoints(),
        failure.message,
        word(&names[0]),
        word(holder),
    );
    failure.with_message(message)
}

#[cfg(test)]
mod tests {
    use super::word;

    #[test]
    fn values_are_quoted_for_the_shell() {
        assert_eq!(word("db/a-1"), "db/a-1");
        assert_eq!(word("it's $HOME"), "'it'\\''s $HOME'");
    }
}
