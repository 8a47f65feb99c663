//! Flags shared by `claim` and `acquire`, and validation of lease name lists.

use std::collections::BTreeSet;
use std::time::Duration;

use api::calls::{Call, Reply};
use api::rules::CLAIM_NAMES_MAX;
use api::wire::Code;
use clap::Args;
use tenure_client::{Error, Session, normalized};

use crate::connect::{ClusterArgs, holder_default};
use crate::exit::{Failure, quoted};
use crate::output::say;
use crate::parse;
use crate::unknown_outcome::ClaimIdentity;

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

/// Rejects a list that is too long or has duplicates. Names are compared after Unicode
/// normalization.
pub(crate) fn check_names(names: &[String]) -> Result<(), Failure> {
    if names.len() > CLAIM_NAMES_MAX {
        return Err(Failure::usage(format!(
            "{} lease names are given, and the limit is {CLAIM_NAMES_MAX}; let one lease cover several resources",
            names.len()
        )));
    }
    let mut seen = BTreeSet::new();
    match names.iter().find(|name| !seen.insert(normalized(name))) {
        Some(name) => Err(Failure::usage(format!("lease {} is given twice; give it once", quoted(name)))),
        None => Ok(()),
    }
}
