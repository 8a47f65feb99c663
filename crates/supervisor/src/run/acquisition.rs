//! Obtains the leases of a run: one lease, a job that is due, a slot of a pool, or several leases.

use std::time::Duration;

use api::calls::Started;
use command::exit::{Exit, Failure, quoted};
use command::output::say;
use command::wait_notice::{
    Notice, describe_holder, describe_queue, explain_pool_timeout, explain_timeout, lease_to_read,
    with_notice, with_pins,
};
use tenure_client::{Acquire, Guard, Job, LeaseSet, Session, normalized};

use super::args::Run;
use super::job::JobRequest;
use super::nesting::EnclosingGrant;
use super::report::LeaseRecord;

/// The result of waiting for the leases.
pub(crate) enum Acquisition {
    Held(Held),
    /// The job is done, or may not start now.
    Refused(Box<Started>),
}

/// Reuses or acquires all leases. Also returns their records, in the order of the command line.
/// `outage` is the time for which the run has waited for the cluster.
pub(crate) async fn obtain(
    args: &Run,
    mut job: Option<&mut JobRequest>,
    session: &Session,
    outage: Duration,
) -> Result<(Acquisition, Vec<LeaseRecord>), Failure> {
    let enclosing = enclosing_grants(args, session).await?;
    let (mut reused, mut missing) = (Vec::new(), Vec::new());
    for name in &args.names {
        let record = reuse(args, session, &enclosing, name).await?;
        if record.is_none() {
            missing.push(name.clone());
        }
        reused.push(record);
    }
    if let Some(marker) = job.as_deref().map(JobRequest::marker).transpose()?.flatten() {
        // A job cannot have `--reuse`, so this fails if an enclosing run holds the marker.
        reuse(args, session, &enclosing, &marker).await?;
    }
    let holder = match &mut job {
        Some(job) => job.holder(args, session).await?,
        None => args.holder_in(session).await?,
    };
    let request = Request { args, session, outage, holder: &holder, names: &missing };
    let acquisition = request.acquire_with_notices(job, &enclosing).await?;
    let Acquisition::Held(held) = &acquisition else { return Ok((acquisition, Vec::new())) };
    let mut acquired = held.named().iter().map(|guard| LeaseRecord::of(guard.grant(), &holder));
    let records = reused.into_iter().filter_map(|record| record.or_else(|| acquired.next())).collect();
    Ok((acquisition, records))
}

/// The leases that this run must acquire itself, because no enclosing run holds them.
struct Request<'a> {
    args: &'a Run,
    session: &'a Session,
    outage: Duration,
    holder: &'a str,
    names: &'a [String],
}

impl Request<'_> {
    async fn acquire_with_notices(
        &self,
        job: Option<&mut JobRequest>,
        enclosing: &[EnclosingGrant],
    ) -> Result<Acquisition, Failure> {
        let limit =
            job.as_ref().and_then(|job| job.timeout(self.args)).map_or("--timeout", |(_, limit)| limit);
        let slots = self.args.slots;
        let watched: Vec<String> = self.names.iter().map(|name| lease_to_read(name, slots)).collect();
        let text = |lease: &api::wire::Lease| {
            let warning = order_warning(enclosing, lease).map(|warning| format!("\n{warning}"));
            // A job has no place in the queue.
            let notice = match self.args.job_flag() {
                Some(_) => format!("waiting for {}: {}", quoted(&lease.name), describe_holder(lease)),
                None => describe_queue(lease, slots),
            };
            notice + &warning.unwrap_or_default()
        };
        let leases = (self.session, self.args.cluster.namespace.as_str(), watched.as_slice());
        let (acquisition, notice) = if self.args.quiet || self.args.repeat {
            (self.acquire(job).await, Notice::Omitted)
        } else {
            with_notice(self.acquire(job), leases, slots, Some(self.holder), text).await
        };
        if let (Ok(Acquisition::Held(held)), Notice::Printed) = (&acquisition, notice) {
            for guard in held.named() {
                say(format!("holding {} under token {}", quoted(guard.grant().name()), guard.token()));
            }
        }
        match acquisition {
            Ok(acquisition) => Ok(acquisition),
            Err(failure) => Err(self.explain(failure, limit).await),
        }
    }

    /// What the outage has left of `--timeout`.
    fn timeout(&self) -> Option<Duration> {
        self.args.timeout.map(|timeout| timeout.saturating_sub(self.outage))
    }

    async fn acquire(&self, job: Option<&mut JobRequest>) -> Result<Acquisition, Failure> {
        if let Some(job) = job {
            return Ok(match job.wait(self.args, self.session, self.outage).await? {
                Ok(attempt) => Acquisition::Held(Held::Job(Box::new(Job::new(attempt)))),
                Err(refusal) => Acquisition::Refused(Box::new(refusal)),
            });
        }
        match self.names {
            [] => Ok(Acquisition::Held(Held::Leases(Vec::new()))),
            [name] => self.acquire_one(name).await,
            _ => self.acquire_all().await,
        }
    }

    async fn acquire_one(&self, name: &str) -> Result<Acquisition, Failure> {
        let Request { args, session, holder, .. } = *self;
        let acquire = Acquire { timeout: self.timeout(), ..args.acquire(name, holder) };
        let guard = match args.slots {
            Some(slots) => session.hold_slot(acquire, slots).await?,
            None if acquire.timeout == Some(Duration::ZERO) => session.try_hold(acquire).await?,
            None if args.standby => session.hold_as_standby(acquire).await?,
            None => session.hold(acquire).await?,
        };
        Ok(Acquisition::Held(Held::Leases(vec![guard])))
    }

    async fn acquire_all(&self) -> Result<Acquisition, Failure> {
        let leases = LeaseSet::new(self.names, self.holder)
            .namespace(&self.args.cluster.namespace)
            .ttl(self.args.ttl)
            .value(self.args.value.clone())
            .timeout(self.timeout());
        match self.session.hold_all(leases).await {
            Ok(guards) => Ok(Acquisition::Held(Held::Leases(guards.into_iter().collect()))),
            Err(failure) => Err(Failure { lease: failure.name, ..failure.error.into() }),
        }
    }

    /// Rewrites a timeout's message in terms of the command line.
    async fn explain(&self, failure: Failure, limit: &str) -> Failure {
        let Request { args, session, .. } = *self;
        let namespace = args.cluster.namespace.as_str();
        let Some(name) = failure.lease.as_ref().or(self.names.first()).cloned() else { return failure };
        if let Some(slots) = args.slots {
            return explain_pool_timeout(failure, namespace, &name, slots);
        }
        if failure.code != api::wire::Code::StillHeld.as_str() {
            return with_pins(failure, session, namespace, &name).await;
        }
        explain_timeout(failure, (session, namespace, &name), &format!("acquired within {limit}")).await
    }
}

pub(crate) enum Held {
    /// Empty if the run reuses all its leases.
    Leases(Vec<Guard>),
    Job(Box<Job>),
}

impl Held {
    /// The guards of the leases on the command line.
    pub(crate) fn named(&self) -> &[Guard] {
        match self {
            Held::Leases(guards) => guards,
            Held::Job(job) => std::slice::from_ref(job),
        }
    }

    /// The guard of an occurrence's marker, if the command runs under it.
    pub(crate) fn marker(&self) -> Option<&Guard> {
        if let Held::Job(job) = self { job.marker() } else { None }
    }

    /// All guards. The loss of any of them ends the command.
    pub(crate) fn guards(&self) -> impl Iterator<Item = &Guard> {
        self.named().iter().chain(self.marker())
    }
}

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
