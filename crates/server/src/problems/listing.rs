//! Describes problems for their readers.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use api::wire::{ListedProblem, ProblemList, Severity};
use lease::{ProblemId, ProblemStart, Problems};
use member::setup::init::shell_quoted;

use super::codes::{ProblemCode, Subject};
use super::tracker::Tracker;

/// The problem as it was at its start.
pub(crate) fn describe(id: &ProblemId, start: &ProblemStart) -> ListedProblem {
    let kind = ProblemCode::parse(&id.code).map(ProblemCode::kind);
    let present = |text: &String| (!text.is_empty()).then(|| text.clone());
    ListedProblem {
        code: id.code.clone(),
        subject: kind.as_ref().map_or(Subject::Cluster, |kind| kind.subject).as_str().to_owned(),
        namespace: present(&id.namespace),
        name: present(&id.name),
        severity: kind.as_ref().map_or(Severity::Warning, |kind| kind.severity),
        since_ms: start.at_ms,
        machine: present(&start.machine),
        cause: start.cause.clone(),
        remedy: kind.map_or("", |kind| kind.remedy).replace("NAME", &arguments(id)),
    }
}

/// The subject as the arguments of a command, so that a remedy can be pasted.
fn arguments(id: &ProblemId) -> String {
    format!("{} -n {}", shell_quoted(&id.name), shell_quoted(&id.namespace))
}

/// The open and the pending problems that `is_selected`, each with its newest cause.
pub(crate) fn list(
    stored: &Problems,
    tracker: &Tracker,
    is_selected: impl Fn(&ProblemId) -> bool,
    limit: usize,
    now_ms: u64,
) -> ProblemList {
    let newest = |id: &ProblemId, at_ms| {
        let (finding, _) = tracker.current.get(id)?;
        Some(describe(
            id,
            &ProblemStart { at_ms, machine: finding.machine.clone(), cause: finding.cause.clone() },
        ))
    };
    let open: Vec<_> = stored.open().filter(|(id, _)| is_selected(id)).collect();
    let pending = tracker.current.iter().filter(|(id, _)| is_selected(id) && !stored.lasts(id));
    ProblemList {
        total: open.len() as u64,
        open: in_turns(open)
            .take(limit)
            .map(|(id, it)| newest(id, it.start.at_ms).unwrap_or_else(|| describe(id, &it.start)))
            .collect(),
        pending: in_turns(pending)
            .take(limit)
            .filter_map(|(id, (finding, seen))| {
                newest(id, now_ms.saturating_sub(finding.age.unwrap_or(*seen).as_millis() as u64))
            })
            .collect(),
        now_ms,
    }
}

/// Critical problems come first. Otherwise the codes take turns, so that one cannot hide another.
pub(super) fn in_turns<'a, T>(
    problems: impl IntoIterator<Item = (&'a ProblemId, T)>,
) -> impl Iterator<Item = (&'a ProblemId, T)> {
    let mut counts = BTreeMap::new();
    let mut ranked = Vec::new();
    for (id, item) in problems {
        let turn = counts.entry(&id.code).or_insert(0);
        *turn += 1;
        let severity = ProblemCode::parse(&id.code).map(|code| code.kind().severity);
        ranked.push(((Reverse(severity), *turn), id, item));
    }
    ranked.sort_by_key(|(rank, ..)| *rank);
    ranked.into_iter().map(|(_, id, item)| (id, item))
}
