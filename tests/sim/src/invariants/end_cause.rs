//! Every end of a grant has a cause: its deadline, or a command that names its token. That command
//! is in the same entry, or is an earlier revoke.

use lease::batches::Command;
use lease::{End, EndReason, EventKind, Outcome, RevokeWhen};

use super::{CheckResult, CommittedEntry, Ledger};

pub(crate) fn committed(ledger: &mut Ledger, entry: &CommittedEntry<'_>) -> CheckResult {
    ledger.note_ending(entry);
    for event in &entry.applied.events {
        let EventKind::Ended { key, end } = &event.what else { continue };
        if !is_caused(ledger, entry, end) {
            return Err(format!(
                "{key}: the grant of token {} ended as {:?} without a cause",
                end.token, end.why
            ));
        }
    }
    Ok(())
}

fn is_caused(ledger: &mut Ledger, entry: &CommittedEntry<'_>, end: &End) -> bool {
    let is_over = || ledger.deadlines.get(&end.token).is_some_and(|deadline| *deadline < entry.table.now());
    match end.why {
        EndReason::Expired | EndReason::Unconfirmed => is_over(),
        EndReason::Released => {
            let releases =
                |it: &&Command| matches!(it, Command::Release { .. } | Command::ReleaseWithCooldown { .. });
            commands(entry).filter(releases).any(|it| it.token() == Some(end.token))
        }
        EndReason::Transferred => {
            commands(entry).any(|it| matches!(it, Command::Transfer { token, .. } if *token == end.token))
        }
        EndReason::Revoked(_) => {
            let at_once = |it: &Command| matches!(it, Command::Revoke { token, when: RevokeWhen::Now, .. } if *token == end.token);
            let cut = commands(entry).any(at_once);
            let over = ledger.ending.contains(&end.token) && is_over();
            if cut {
                ledger.cut.insert(end.token);
            }
            cut || over
        }
        EndReason::Restored => false,
    }
}

fn commands<'a>(entry: &'a CommittedEntry<'_>) -> impl Iterator<Item = &'a Command> {
    entry
        .outcomes()
        .filter(|(_, outcome)| !matches!(outcome, Outcome::Refused(_)))
        .map(|(request, _)| &request.command)
}
