//! What `claim` and `acquire` share: flags, the request, and the advice after an unknown outcome.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::Code;
use clap::Args;
use command::connect::{ClusterArgs, NamespaceArgs, holder_default};
use command::exit::{Exit, Failure, lease_names};
use command::output::say;
use command::parse;
use member::setup::init::shell_quoted as word;
use tenure_client::{Error, Session};

#[derive(Debug, Args)]
pub(crate) struct ClaimArgs {
    /// How long the grant lasts, initially and after each extend, such as 15s, 1m30s or 1500ms. The
    /// default minimum is 1s; a namespace can lower it to 200ms.
    #[arg(long, default_value = "15s", allow_hyphen_values = true, value_parser = parse::ttl())]
    pub(crate) ttl: Duration,
    /// A value that readers of the lease can see, such as the holder's address.
    #[arg(long, value_parser = parse::value())]
    pub(crate) value: Option<String>,
    /// The holder's name [default: that of a unit's credential, or a unique host:pid:random].
    #[arg(long, env = "TENURE_HOLDER", value_parser = parse::holder())]
    holder: Option<String>,
    /// A secret number (1 or higher) that distinguishes this process from others with the same
    /// holder name. Give it again to retry, extend, release or transfer [default: random].
    #[arg(long, requires = "seq", allow_negative_numbers = true, value_parser = parse::instance())]
    pub(crate) instance: Option<u64>,
    /// The request's sequence number within --instance. Reuse it for a retry, and increase it for a
    /// new request.
    #[arg(long, requires = "instance", allow_negative_numbers = true, value_parser = parse::number("a seq"))]
    pub(crate) seq: Option<u64>,
}

impl ClaimArgs {
    /// The holder's name. A default name is printed on stderr.
    pub(crate) async fn holder(&self, cluster: &ClusterArgs, session: &Session) -> Result<String, Failure> {
        if let Some(holder) = &self.holder {
            return Ok(holder.clone());
        }
        let holder = holder_default(cluster, session).await?;
        say(format!("holder {holder} (choose one with --holder or TENURE_HOLDER)"));
        Ok(holder)
    }

    /// The identity of this request. Without `--instance`, it is the identity that the session
    /// gives to its first claim.
    pub(crate) fn identity(&self, session: &Session, holder: String) -> ClaimIdentity {
        let instance = self.instance.unwrap_or(session.instance());
        ClaimIdentity { holder, instance, seq: self.seq.unwrap_or(1) }
    }

    /// A claim of one lease. Without `--instance`, the session fills in its own instance and seq.
    pub(crate) fn claim(&self, namespace: &str, name: &str, holder: &str) -> api::wire::Claim {
        api::wire::Claim {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            holder: holder.to_owned(),
            instance: self.instance,
            seq: self.seq,
            ttl_ms: Some(self.ttl.as_millis() as u64),
            value: self.value.clone(),
            deadline_ms: None,
            manual: true,
        }
    }
}

/// Sends a claim or an acquire that is `manual`.
///
/// During a rolling upgrade, a member below version 14 refuses that field, and does nothing. Its
/// cluster lets anybody release a grant, so the call is repeated without the field.
pub(crate) async fn send_manual(
    session: &Session,
    mut call: Call,
    deadline: Duration,
) -> Result<Reply, Error> {
    let result = session.execute(call.clone(), deadline).await;
    if !matches!(&result, Err(Error::Refused(problem)) if problem.code == Code::BadRequest) {
        return result;
    }
    match &mut call {
        Call::Claim(claim) => claim.manual = false,
        Call::ClaimAll(claim) => claim.manual = false,
        Call::Acquire(acquire) => acquire.manual = false,
        _ => return result,
    }
    session.execute(call, deadline).await
}

// Advice for a claim or acquire with an unknown outcome: how to check it, and how to retry it
// idempotently.

/// The fields by which the cluster recognises a retry of a claim.
pub(crate) struct ClaimIdentity {
    pub(crate) holder: String,
    pub(crate) instance: u64,
    pub(crate) seq: u64,
}

/// Converts a failure, and adds the advice if the outcome is unknown.
pub(crate) fn with_retry_advice(
    error: Error,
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
