//! Builds an operator's pins, unpins and revokes. A revoke's token may be stale by the time it
//! arrives.

use lease::{
    Change, Command, Entity, Instance, Key, LOCKS_SINCE, Reason, RevokeWhen, Successor, Table, Token, Ttl,
    Value,
};
use replica::GrantIdentity;

use crate::front_end;
use crate::rng::Rng;
use crate::workload::NATIVE_VERSION;

pub(crate) fn pin(key: &Key) -> Command {
    let (entity, why) = (front_end::parsed(Entity::parse("op")), front_end::parsed(Reason::parse("")));
    Command::Pin { key: key.clone(), entity, why }
}

pub(crate) fn unpin(key: &Key) -> Command {
    Command::Unpin { key: key.clone(), entity: front_end::parsed(Entity::parse("op")) }
}

/// Revokes a grant immediately or at its deadline, sometimes with a successor from `holders`.
pub(crate) fn revoke<H: AsRef<str>>(rng: &mut Rng, token: Token, holders: &[H]) -> Command {
    let when = if rng.one_in(2) { RevokeWhen::Now } else { RevokeWhen::AtDeadline };
    let heir = rng.one_in(4).then(|| {
        let holder = front_end::holder(holders[rng.index(holders.len())].as_ref());
        let ttl = Ttl::from_millis(rng.between(300, 2_000));
        Successor { holder, instance: Instance(0), ttl, confirm: Ttl::ZERO }
    });
    Command::Revoke { token, why: front_end::parsed(Reason::parse("r")), when, heir }
}

/// Sometimes picks a command of the locks or jobs workload: the upgrade, the deletion of a job's
/// reports, a revoke of one of the last two grants that ended, or a new value.
pub(crate) fn for_locks<H: AsRef<str>>(
    rng: &mut Rng,
    table: &Table,
    key: &Key,
    holders: &[H],
) -> Option<Command> {
    let settings = table.settings();
    if settings.cluster_version < NATIVE_VERSION {
        let changes = vec![Change::ClusterVersion(LOCKS_SINCE.max(settings.cluster_version + 1))];
        return rng.one_in(2).then_some(Command::Set { version: settings.version, changes });
    }
    if table.jobs().get(&key.namespace, key.name.as_str()).is_some() && rng.one_in(8) {
        return Some(Command::ForgetJob { key: key.clone() });
    }
    let lease = table.get(key)?;
    if lease.cooldown.is_some() {
        let (_, end) = table.history(&key.namespace, Some(&key.name), 1 + rng.index(2)).pop()?;
        return Some(revoke(rng, end.token, holders));
    }
    let grant = lease.grant.filter(|grant| grant.confirmed && rng.one_in(4))?;
    Some(Command::ExtendWithValue {
        token: grant.token,
        ttl: Ttl::ZERO,
        value: front_end::parsed(Value::parse("op")),
    })
}

/// The lease name that accompanies a revoke.
pub(crate) fn named(command: &Command, key: &Key) -> Option<GrantIdentity> {
    matches!(command, Command::Revoke { .. }).then(|| GrantIdentity {
        key: key.clone(),
        instance: None,
        holder: None,
    })
}
