//! Builds an operator's pins, unpins and revokes. A revoke's token may be stale by the time it
//! arrives.

use lease::{Command, Entity, Instance, Key, Reason, RevokeWhen, Successor, Token, Ttl};
use replica::GrantIdentity;

use crate::front_end;
use crate::rng::Rng;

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

/// The lease name that accompanies a revoke.
pub(crate) fn named(command: &Command, key: &Key) -> Option<GrantIdentity> {
    matches!(command, Command::Revoke { .. }).then(|| GrantIdentity {
        key: key.clone(),
        instance: None,
        holder: None,
    })
}
