//! The reasons for which `tenure run` stops its command, and the error and exit code of each.

use command::exit::{Exit, Failure, lease_names, quoted};
use input::duration::GoDuration;
use tenure_client::LossReason;

/// Why `tenure` stops the command.
#[derive(Clone, Debug)]
pub(crate) enum StopReason {
    /// No extend succeeded in time.
    NotExtended,
    /// The lease with this name is lost.
    Lost(String, LossReason),
    /// The health check failed.
    Unhealthy(String),
    /// The command has run for this long, which is `--max-time`.
    MaxTime(GoDuration),
    /// The guardian has died or does not respond.
    GuardianFailed,
    /// The command has exited with 0, but its descendants have not finished.
    Unfinished {
        /// Which were killed and why, with the remedy.
        reason: String,
        has_timed_out: bool,
    },
}

impl StopReason {
    /// The reason in a job's report. The client library supplies that of a time limit.
    pub(crate) fn summary(&self) -> Option<&str> {
        match self {
            StopReason::NotExtended => Some(LossReason::Expired.summary()),
            StopReason::Lost(_, why) => Some(why.summary()),
            StopReason::Unhealthy(_) => Some("health check failed"),
            StopReason::MaxTime(_) => None,
            StopReason::GuardianFailed => Some("guardian failed"),
            StopReason::Unfinished { reason, .. } => Some(reason),
        }
    }

    /// The error of a run that held the leases `names`. `causes` explain an expiry.
    pub(crate) fn failure(&self, names: &[&str], causes: &[String]) -> Failure {
        let leases = lease_names(names);
        // `names` is empty if all leases belong to enclosing runs (`--reuse`).
        let gave_up = if names.is_empty() { String::new() } else { format!("gave up {leases}: ") };
        let (exit, code, why) = match self {
            StopReason::Lost(name, why) => {
                (exit_of(why), "lost", format!("lease {} was lost: {}", quoted(name), describe_loss(why)))
            }
            StopReason::NotExtended => {
                (Exit::Unavailable, "lost", format!("{leases} ran out: no extend succeeded in time"))
            }
            // The exit code is that of timeout(1).
            StopReason::MaxTime(limit) => {
                (Exit::Command(124), "timed_out", format!("{gave_up}the run has reached --max-time {limit}"))
            }
            StopReason::Unfinished { reason, has_timed_out } => {
                let message = format!("the command exited with 0, but the run has failed: {reason}");
                return Failure::new(
                    Exit::Command(if *has_timed_out { 124 } else { 125 }),
                    "killed",
                    message,
                );
            }
            StopReason::Unhealthy(why) => (Exit::Unavailable, "unwell", format!("{gave_up}{why}")),
            StopReason::GuardianFailed => (
                Exit::Unavailable,
                "unguarded",
                format!("{gave_up}the guardian process died or was suspended"),
            ),
        };
        let mut parts = vec![why];
        if exit == Exit::Unavailable && matches!(self, StopReason::Lost(..) | StopReason::NotExtended) {
            parts.extend_from_slice(causes);
        }
        Failure::new(exit, code, format!("{}; the command was terminated", parts.join("; ")))
    }
}

/// Describes a loss. We did not release the lease, so a release came from an operator or app-admin.
fn describe_loss(why: &LossReason) -> String {
    match why.end().map(|end| end.why.as_str()) {
        Some("released") => "released by another client".to_owned(),
        _ => why.to_string(),
    }
}

/// The error of a run that could not stop all its processes.
pub(crate) fn stuck(what: &str) -> Failure {
    let message = format!(
        "{what}. The lease will expire after its ttl; after that, only the fencing token protects the \
         resource from surviving processes"
    );
    Failure::new(Exit::Unavailable, "stuck", message)
}

/// Expiry counts as unavailable, and any other loss as refused.
fn exit_of(why: &LossReason) -> Exit {
    match why {
        LossReason::Expired => Exit::Unavailable,
        LossReason::Ended(_) if why.end().is_some_and(|end| end.why == "expired") => Exit::Unavailable,
        _ => Exit::Refused,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revocation_is_refused_and_expiry_is_unavailable() {
        let end = |why: &str| {
            let end = api::wire::End {
                token: 1,
                holder: "h".into(),
                why: why.into(),
                reason: None,
                ago_ms: 1,
                remained_ms: 1,
            };
            let problem = api::wire::Problem::new(api::wire::Code::Lost, "gone");
            LossReason::Ended(api::wire::Problem { end: Some(Box::new(end)), ..problem })
        };
        assert_eq!(exit_of(&LossReason::Expired), Exit::Unavailable);
        assert_eq!(exit_of(&end("expired")), Exit::Unavailable);
        assert_eq!(exit_of(&end("revoked")), Exit::Refused);
        assert_eq!(exit_of(&LossReason::Revoked { reason: None }), Exit::Refused);
        assert_eq!(exit_of(&LossReason::Replaced { by: 7 }), Exit::Refused);
    }
}
