//! Estimates how much of a batch a command fills.

use lease::batches::{Command, Request};
use lease::{BATCH_BYTES_SEAL, Claim, GrantNext, Key};

/// The approximate size of a command in the log, without its strings.
const FIXED: usize = 40;
/// The most transactions in one batch that compare or delete a range.
pub(super) const SCANS_MAX: usize = 4;

/// The approximate size of a command in the log, in bytes.
pub(crate) fn size_of_command(command: &Command) -> usize {
    let strings = match command {
        Command::Claim(_) | Command::ClaimAll(_) => return command.claims().iter().map(size_of_claim).sum(),
        Command::ExtendWithValue { value, .. } => value.as_str().len(),
        Command::GrantNext(grant) => return size_of_grant_next(grant),
        Command::Transfer { to, .. } => to.holder.as_str().len(),
        Command::Revoke { why, heir, .. } => {
            why.as_str().len() + heir.as_ref().map_or(0, |heir| heir.holder.as_str().len())
        }
        Command::Pin { key, entity, why } => size_of_key(key) + entity.as_str().len() + why.as_str().len(),
        Command::Unpin { key, entity } => size_of_key(key) + entity.as_str().len(),
        Command::Report { report, .. } => {
            report.occurrence.as_str().len()
                + report.schedule.as_ref().map_or(0, |it| it.cron.as_str().len() + it.zone.as_str().len())
        }
        Command::ForgetJob { key } => size_of_key(key),
        Command::Reclaim(_) => lease::NAMESPACE_BYTES_MAX,
        Command::Set { changes, .. } => FIXED * changes.len(),
        // A scan can take milliseconds, and extends wait for the whole batch.
        Command::Txn(txn) if txn.scans() => txn.size().max(BATCH_BYTES_SEAL / SCANS_MAX),
        Command::Txn(txn) => txn.size(),
        Command::Extend { .. }
        | Command::Release { .. }
        | Command::ReleaseWithCooldown { .. }
        | Command::EndCooldown { .. }
        | Command::Initialize { .. } => 0,
        command => {
            let mut bytes = Vec::new();
            Request::new(None, command.clone()).encode(&mut bytes);
            bytes.len()
        }
    };
    FIXED + strings
}

/// The approximate size of a `GrantNext` in the log, in bytes.
fn size_of_grant_next(grant: &GrantNext) -> usize {
    FIXED + size_of::<lease::Seq>() + size_of_key(&grant.key) + grant.to.holder.as_str().len()
}

fn size_of_claim(claim: &Claim) -> usize {
    let value = claim.value.as_ref().map_or(0, |value| value.as_str().len());
    FIXED + size_of_key(&claim.key) + claim.holder.as_str().len() + value
}

fn size_of_key(key: &Key) -> usize {
    key.namespace.as_str().len() + key.name.as_str().len()
}
