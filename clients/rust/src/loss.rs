//! The loss of a lease, and its reason.

use std::fmt;

use crate::machine::End;

/// The permanent loss of a grant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The grant's token.
    pub token: u64,
    /// The reason.
    pub why: LossReason,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "token {} is lost: {}", self.token, self.why)
    }
}

/// Why a lease is lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LossReason {
    /// This session released or transferred the lease.
    Released,
    /// The cluster reported that the grant has ended or cannot be extended. [`LossReason::end`] has
    /// the details if the history still contains them. In a forked child, an inherited grant also
    /// ends this way, with the code `bad_request`.
    Ended(api::wire::Problem),
    /// An operator revoked the grant, and its remaining time has passed.
    Revoked {
        /// The operator's reason, if the session could read it in time.
        reason: Option<String>,
    },
    /// This session won a later grant of the same lease, so this grant must have ended.
    Replaced {
        /// The later grant's token.
        by: u64,
    },
    /// No extend succeeded in time, so the grant ran out on the local clock. In the cluster, it may
    /// have ended for any reason, or may last a little longer.
    Expired,
}

impl LossReason {
    /// How the grant ended, if the cluster reported it.
    pub fn end(&self) -> Option<&api::wire::End> {
        match self {
            LossReason::Ended(problem) => problem.end.as_deref(),
            _ => None,
        }
    }

    /// The reason in the report of a job. Only for the `tenure` command.
    #[doc(hidden)]
    pub fn summary(&self) -> &'static str {
        let is_revoked =
            matches!(self, LossReason::Revoked { .. }) || self.end().is_some_and(|end| end.why == "revoked");
        if is_revoked { "revoked" } else { "lease lost" }
    }

    /// The operator's reason for a revoke.
    pub fn reason(&self) -> Option<&str> {
        match self {
            LossReason::Revoked { reason } => reason.as_deref(),
            _ => self.end().and_then(|end| end.reason.as_deref()),
        }
    }
}

impl fmt::Display for LossReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self, self.end()) {
            (LossReason::Released, _) => f.write_str("released"),
            (LossReason::Ended(_), Some(api::wire::End { why, reason: Some(reason), .. }))
                if !reason.is_empty() =>
            {
                write!(f, "{why}: {reason}")
            }
            // A release by this session is `LossReason::Released`. This one came from an operator,
            // an app-admin, or another program with the same instance.
            (LossReason::Ended(_), Some(api::wire::End { why, .. }))
                if why == "released" || why == "transferred" =>
            {
                write!(f, "{why}, not by this session")
            }
            (LossReason::Ended(_), Some(api::wire::End { why, .. })) => f.write_str(why),
            (LossReason::Ended(problem), None) => problem.fmt(f),
            (LossReason::Revoked { reason: Some(reason) }, _) if !reason.is_empty() => {
                write!(f, "revoked: {reason}")
            }
            (LossReason::Revoked { .. }, _) => f.write_str("revoked"),
            (LossReason::Replaced { by }, _) => write!(f, "a later grant (token {by}) replaced it"),
            (LossReason::Expired, _) => f.write_str("no extend succeeded in time"),
        }
    }
}

impl From<End> for LossReason {
    fn from(end: End) -> LossReason {
        match end {
            End::LetGo => LossReason::Released,
            End::Lost(problem) => LossReason::Ended(problem),
            End::Replaced(by) => LossReason::Replaced { by },
            End::Revoked(reason) => LossReason::Revoked { reason: reason.filter(|it| !it.is_empty()) },
            End::Expired => LossReason::Expired,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_by_another_client_is_distinguished() {
        let ended = |why: &str, reason: Option<&str>| {
            let end = api::wire::End {
                token: 7,
                holder: "h".to_owned(),
                why: why.to_owned(),
                reason: reason.map(str::to_owned),
                ago_ms: 0,
                remained_ms: 1,
            };
            let problem = api::wire::Problem::new(api::wire::Code::Lost, "gone");
            let why = LossReason::Ended(api::wire::Problem { end: Some(Box::new(end)), ..problem });
            Loss { token: 7, why }.to_string()
        };
        assert_eq!(ended("released", None), "token 7 is lost: released, not by this session");
        assert_eq!(ended("expired", None), "token 7 is lost: expired");
        assert_eq!(ended("revoked", Some("drill")), "token 7 is lost: revoked: drill");
        assert_eq!(Loss { token: 7, why: LossReason::Released }.to_string(), "token 7 is lost: released");
    }

    #[test]
    fn revoke_without_a_reason_shows_none() {
        let why = End::Revoked(Some(String::new())).into();
        assert_eq!(Loss { token: 7, why }.to_string(), "token 7 is lost: revoked");
        assert_eq!(LossReason::Revoked { reason: Some(String::new()) }.to_string(), "revoked");
    }
}
