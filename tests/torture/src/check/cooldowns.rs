//! H10, cooldowns.
// promise:once-a-period

use std::collections::BTreeMap;

use super::{Evidence, Finding};
use crate::history::{Answer, Call, Nanos};

/// **H10.** After a release with a cooldown, the lease is not granted for cooldown / (1 + rho) of
/// true time, counted from the send time of the release.
///
/// Needs the log and calls. A cooldown counts only if a client asked for the lease during it, and
/// the lease was granted again. So cooldowns that never end miss the rule's minimum. Exceptions: a
/// refused release; an immediate revoke; a manual recovery; a clock with a rate error above rho.
pub(crate) fn cooldowns(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    let requests = requests(evidence);
    for op in &evidence.ops {
        let Call::Release { token, cooldown_ms: cooldown_ms @ 1.. } = op.invoke.call else { continue };
        let Some((ended, "released")) = evidence.grants.get(&token).and_then(|grant| grant.ended) else {
            continue;
        };
        // A change that follows an end is a grant.
        let (_, Some(next)) = evidence.around(op.lease, evidence.log[ended].event.revision) else { continue };
        let (sent, granted) = (evidence.at(op.invoked), evidence.seen_at(next));
        // If the cluster refuses a cooldown, the client releases the lease without it.
        let is_refused = matches!(op.answer, Some((Answer::Refused { .. }, _)));
        let is_recovered = evidence.recovered.iter().any(|at| (sent..=granted).contains(at));
        if is_refused || is_recovered || evidence.cut.contains(&token) || evidence.faults.beyond_rho(granted)
        {
            finding.excuse();
            continue;
        }
        let due = sent.saturating_add(evidence.limits.shortest(cooldown_ms));
        if granted < due {
            let (lease, early_us) = (op.lease, (due - granted) / 1_000);
            let message =
                format!("{lease} was granted {early_us} us before its cooldown of {cooldown_ms} ms was over");
            finding.broken(op.invoked, evidence.log[next].index, message);
        }
        let requests = requests.get(op.lease).map_or(&[][..], Vec::as_slice);
        let earlier = &requests[..requests.partition_point(|(from, _)| *from < due)];
        if earlier.iter().rev().any(|(_, to)| *to > evidence.seen_at(ended)) {
            finding.count_for(&op.invoke.client);
        }
    }
    finding
}

/// When each answered claim or acquire of a lease began and ended, ordered by its start.
fn requests<'a>(evidence: &Evidence<'a>) -> BTreeMap<&'a str, Vec<(Nanos, Nanos)>> {
    let mut requests: BTreeMap<&str, Vec<(Nanos, Nanos)>> = BTreeMap::new();
    for op in evidence.ops.iter().filter(|op| op.claims()) {
        if let Some(returned) = op.returned() {
            requests.entry(op.lease).or_default().push((evidence.at(op.invoked), evidence.at(returned)));
        }
    }
    requests
}
