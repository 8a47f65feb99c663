//! The writes of etcd's clients, and the keys in the response to a get.
//!
//! Every write needs [`Operation::WriteKeys`]. Quotas and the audit log treat it like the native call
//! that it resembles:
//!
//! | command | quota | verb in the audit log |
//! |---|---|---|
//! | `Claim` | claims per second | `claim` |
//! | `Extend` | extends in flight | not audited |
//! | `Release` | releases in flight | `release` |
//! | `Txn` with a put | claims per second | `write keys` |
//! | any other `Txn` | releases in flight | `write keys` |

use std::fmt;

use api::wire::LeaseKeys;
use auth::identity::{AccessDenied, CallPermit, Caller, Operation, Scope, authorize};
use etcd::Write;
use lease::batches::Command;
use lease::keys::{self, Branch, Txn};
use lease::{Key, Namespace, Table, Token};
use replica::{Answer, Proposal, TransferPolicy, Unavailable};
use tokio::sync::oneshot;

use crate::service::Service;
use crate::service::responder::answer_outcome;

/// How many keys the response to a get shows.
const KEYS_SHOWN_MAX: usize = 16;

impl Service {
    /// Proposes a write in `namespace`, and sends its answer to `sender`.
    ///
    /// # Errors
    /// The write is not permitted, or a quota is used up. Nothing was proposed.
    pub(crate) fn propose_for_etcd(
        &self,
        caller: &Caller,
        namespace: &Namespace,
        write: Write,
        sender: oneshot::Sender<Answer>,
    ) -> Result<(), AccessDenied> {
        // The stop ends waiting locks, which must still delete their keys.
        let only_deletes = matches!(&write.command, Command::Txn(txn) if !txn.puts());
        if self.is_stopping() && !only_deletes {
            drop(sender.send(Answer::Unavailable(Unavailable::Stopping)));
            return Ok(());
        }
        let permit = self.permit_write(caller, namespace.as_str(), &write)?;
        let Write { command, expected_grant, deadline, patience } = write;
        self.backend.propose(Proposal {
            command,
            expected_grant,
            transfer_policy: TransferPolicy::Wait,
            credential: caller.credential(),
            deadline,
            patience,
            reply: Box::new(move |answer| {
                let (outcome, token) = answer_outcome(&answer, false);
                permit.finish(outcome, token);
                drop(sender.send(answer));
            }),
        });
        Ok(())
    }

    fn permit_write(
        &self,
        caller: &Caller,
        namespace: &str,
        write: &Write,
    ) -> Result<CallPermit, AccessDenied> {
        let (access, keyspace) = (&self.access_control, Scope::Namespace(Some(namespace)));
        access.check(caller, Operation::WriteKeys, keyspace)?;
        let grant = write.expected_grant.as_ref().map_or(keyspace, |grant| Scope::Lease {
            namespace,
            name: grant.key.name.as_str(),
            holder: None,
        });
        let (verb, quota, scope) = match &write.command {
            Command::Claim(claim) => {
                let (name, holder) = (claim.key.name.as_str(), Some(claim.holder.as_str()));
                (Operation::Claim, Operation::Claim, Scope::Lease { namespace, name, holder })
            }
            Command::Extend { .. } => (Operation::Extend, Operation::Extend, grant),
            Command::Release { .. } => (Operation::Release, Operation::Release, grant),
            Command::Txn(txn) if !txn.puts() => (Operation::WriteKeys, Operation::Release, keyspace),
            _ => (Operation::WriteKeys, Operation::Claim, keyspace),
        };
        caller.record_call(verb, scope);
        if quota == Operation::Claim {
            access.count_claims(caller, verb, &[scope])?;
        }
        let slot = access.acquire_slot(caller, quota, scope)?;
        let permit = CallPermit { audit_entry: access.audit_entry(caller, verb, scope), slot, share: None };
        Ok(if let Command::Txn(txn) = &write.command { permit.about(WriteSummary(txn)) } else { permit })
    }
}

/// Describes the puts and deletes in all branches of a transaction. It omits the values, which may be
/// secret.
struct WriteSummary<'a>(&'a Txn);

impl fmt::Display for WriteSummary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let written = written_keys(self.0.branch());
        // The key is last, because the audit log truncates a long description.
        write!(f, "writes: {}; first key: {}", written.len(), key_text(written.first().unwrap_or(&&[][..])))
    }
}

fn written_keys(branch: &Branch) -> Vec<&[u8]> {
    let operations = branch.success.iter().chain(&branch.failure);
    let keys = operations.flat_map(|operation| match operation {
        keys::Operation::Range { .. } => Vec::new(),
        keys::Operation::Put { key, .. } => vec![&**key],
        keys::Operation::Delete(range) => vec![&*range.key],
        keys::Operation::Branch(nested) => written_keys(nested),
    });
    keys.collect()
}

/// A key as printable ASCII.
fn key_text(key: &[u8]) -> String {
    key.escape_ascii().to_string()
}

/// Whether `key` is named like an etcd lease, and the caller may see its keys.
pub(super) fn shows_keys(caller: &Caller, key: &Key) -> bool {
    let keyspace = Scope::Namespace(Some(key.namespace.as_str()));
    keys::lease_id(key.name.as_str()).is_some()
        && authorize(&caller.principal, Operation::ReadKeys, keyspace).is_ok()
}

/// The keys of a grant, if it has any.
pub(super) fn keys_of(table: &Table, namespace: &Namespace, token: Token) -> Option<Box<LeaseKeys>> {
    let keyspace = table.keyspace(namespace);
    let mut keys = keyspace.keys_of(token);
    let first: Vec<String> = keys.by_ref().take(KEYS_SHOWN_MAX).map(|key| key_text(key)).collect();
    let count = (first.len() + keys.count()) as u64;
    (count > 0).then(|| Box::new(LeaseKeys { count, first }))
}
