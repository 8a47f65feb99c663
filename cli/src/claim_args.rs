//! The flags that `claim` and `acquire` share.

use std::time::Duration;

use clap::Args;
use tenure_client::Session;

use crate::connect::holder_default;
use crate::output::say;
use crate::parse;
use crate::unknown_outcome::ClaimIdentity;

#[derive(Debug, Args)]
pub(crate) struct ClaimArgs {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    pub(crate) name: String,
    /// How long the grant lasts, initially and after each extend, such as 15s, 1m30s or 1500ms. The
    /// default minimum is 1s; a namespace can lower it to 200ms.
    #[arg(long, default_value = "15s", allow_hyphen_values = true, value_parser = parse::ttl())]
    pub(crate) ttl: Duration,
    /// A value that readers of the lease can see, such as the holder's address.
    #[arg(long, value_parser = parse::value())]
    pub(crate) value: Option<String>,
    /// The holder's name [default: a unique host:pid:random].
    #[arg(long, env = "TENURE_HOLDER", value_parser = parse::holder())]
    holder: Option<String>,
    /// A number (1 or higher) that identifies this incarnation of the holder. Reuse it for retries
    /// and for `transfer` [default: random].
    #[arg(long, requires = "seq", allow_negative_numbers = true, value_parser = parse::instance())]
    pub(crate) instance: Option<u64>,
    /// The request's sequence number within --instance. Reuse it for a retry, and increase it for a
    /// new request.
    #[arg(long, requires = "instance", allow_negative_numbers = true, value_parser = parse::number("a seq"))]
    pub(crate) seq: Option<u64>,
}

impl ClaimArgs {
    /// The holder's name. A generated name is printed on stderr.
    pub(crate) fn holder(&self) -> String {
        self.holder.clone().unwrap_or_else(|| {
            let holder = holder_default();
            say(format!("holder {holder} (choose one with --holder or TENURE_HOLDER)"));
            holder
        })
    }

    /// The identity of this request: from the flags, or else that of the session's first claim.
    pub(crate) fn identity(&self, session: &Session, holder: String) -> ClaimIdentity {
        let instance = self.instance.unwrap_or(session.instance());
        ClaimIdentity { holder, instance, seq: self.seq.unwrap_or(1) }
    }
}
