//! Compares the leases that a run requests with those of its enclosing runs.

use tenure_client::{Session, normalized};

use super::args::Run;
use super::nesting::EnclosingGrant;
use super::report::LeaseRecord;
use crate::exit::{Exit, Failure, quoted};
use crate::output::say;

/// The enclosing grants in the session's cluster.
pub(crate) async fn enclosing_grants(args: &Run, session: &Session) -> Result<Vec<EnclosingGrant>, Failure> {
    let mut grants = EnclosingGrant::all();
    if !grants.is_empty() && session.cluster().is_none() {
        // A session learns the cluster's id with its first response.
        session.get(&args.cluster.namespace, &args.names[0]).await?;
    }
    grants.retain(|grant| session.cluster().as_deref() == Some(&grant.cluster));
    Ok(grants)
}

/// Returns the enclosing grant of the lease or pool `name`, if there is one.
///
/// # Errors
/// There is such a grant, but `--reuse` is not given, or the cluster does not confirm the grant.
pub(crate) async fn reuse(
    args: &Run,
    session: &Session,
    enclosing: &[EnclosingGrant],
    name: &str,
) -> Result<Option<LeaseRecord>, Failure> {
    let (namespace, name) = (normalized(&args.cluster.namespace), normalized(name));
    let found =
        enclosing.iter().filter(|grant| grant.namespace == namespace).find_map(|grant| match args.slots {
            Some(slots) => grant.slot_of(&name, slots).map(|slot| (grant, Some(slot))),
            None => (grant.name == name).then_some((grant, None)),
        });
    let Some((grant, slot)) = found else { return Ok(None) };
    let (name, token) = (grant.name.clone(), grant.token);
    if !args.reuse {
        let remedy = match args.job_flag() {
            Some((flag, _)) => format!("move {flag} to the outer run, or use another name"),
            None => "add --reuse to continue under the same grant".to_owned(),
        };
        let message = format!("an enclosing run already holds {} (token {token}): {remedy}", quoted(&name));
        return Err(Failure::new(Exit::Usage, api::wire::Code::Held.as_str(), message));
    }
    let holder = session.check(&namespace, &name, token).await?.holder;
    if args.value.is_some() {
        say(format!(
            "warning: --value does not change the reused lease {}; use `tenure extend --value`",
            quoted(&name)
        ));
    }
    Ok(Some(LeaseRecord { namespace, name, holder, token, slot, reused: true, released: false }))
}

/// A warning if waiting for `lease` would take leases out of name order, and so could deadlock.
/// The leases of a scheduled job do not count: its scheduler takes them before any other.
pub(crate) fn order_warning(enclosing: &[EnclosingGrant], lease: &api::wire::Lease) -> Option<String> {
    let mut locks = enclosing.iter().filter(|grant| !grant.is_scheduled);
    let later = locks.find(|grant| (&grant.namespace, &grant.name) > (&lease.namespace, &lease.name))?;
    let (inner, outer) = (quoted(&lease.name), quoted(&later.name));
    Some(format!(
        "warning: an enclosing run holds {outer}, so this wait can deadlock with a client that takes \
         {inner} first. Take {inner} before {outer}, or give both names to one `tenure run`"
    ))
}
