//! Obtains the leases of a run: one lease, a job that is due, a slot of a pool, or several leases.

use std::time::Duration;

use tenure_client::{Acquire, Guard, LeaseSet, Once, Session};

use super::args::Run;
use super::nesting::EnclosingGrant;
use super::report::LeaseRecord;
use super::reuse::{enclosing_grants, order_warning, reuse};
use crate::connect::holder_default;
use crate::exit::{Failure, quoted};
use crate::output::say;
use crate::still_held::{explain_pool_timeout, explain_timeout, with_pins};
use crate::wait_notice::{Notice, describe_queue, lease_to_read, with_notice};

/// The result of waiting for the leases.
pub(crate) enum Acquisition {
    /// The run holds these guards. It has none if it reuses all its leases.
    Held(Vec<Guard>),
    /// With `--once-per`: the job is done for this period. Contains the cluster's refusal.
    Done(Box<api::wire::Problem>),
}

/// Reuses or acquires all leases. Also returns their records, in the order of the command line.
pub(crate) async fn obtain(
    args: &Run,
    session: &Session,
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
    let holder = match &args.holder {
        Some(holder) => holder.clone(),
        None => holder_default(&args.cluster, session).await?,
    };
    let request = Request { args, session, holder: &holder, names: &missing };
    let acquisition = request.acquire_with_notices(&enclosing).await?;
    let Acquisition::Held(guards) = &acquisition else { return Ok((acquisition, Vec::new())) };
    let mut acquired = guards.iter().map(|guard| LeaseRecord::of(guard.grant(), &holder));
    let records = reused.into_iter().filter_map(|record| record.or_else(|| acquired.next())).collect();
    Ok((acquisition, records))
}

/// The leases that this run must acquire itself, because no enclosing run holds them.
struct Request<'a> {
    args: &'a Run,
    session: &'a Session,
    holder: &'a str,
    names: &'a [String],
}

impl Request<'_> {
    async fn acquire_with_notices(&self, enclosing: &[EnclosingGrant]) -> Result<Acquisition, Failure> {
        let slots = self.args.slots;
        let watched: Vec<String> = self.names.iter().map(|name| lease_to_read(name, slots)).collect();
        let text = |lease: &api::wire::Lease| {
            let warning = order_warning(enclosing, lease).map(|warning| format!("\n{warning}"));
            describe_queue(lease, slots) + &warning.unwrap_or_default()
        };
        let leases = (self.session, self.args.cluster.namespace.as_str(), watched.as_slice());
        let (acquisition, notice) = with_notice(self.acquire(), leases, Some(self.holder), text).await;
        if let Ok(Acquisition::Held(guards)) = &acquisition {
            for guard in guards {
                if notice == Notice::Printed {
                    say(format!("holding {} under token {}", quoted(guard.grant().name()), guard.token()));
                }
                if let Some(warning) = guard.pool_warning() {
                    say(format!("warning: {warning}"));
                }
            }
        }
        match acquisition {
            Ok(acquisition) => Ok(acquisition),
            Err(failure) => Err(self.explain(failure).await),
        }
    }

    async fn acquire(&self) -> Result<Acquisition, Failure> {
        match self.names {
            [] => Ok(Acquisition::Held(Vec::new())),
            [name] => self.acquire_one(name).await,
            _ => self.acquire_all().await,
        }
    }

    async fn acquire_one(&self, name: &str) -> Result<Acquisition, Failure> {
        let Request { args, session, holder, .. } = *self;
        let acquire = Acquire {
            namespace: args.cluster.namespace.clone(),
            name: name.to_owned(),
            holder: holder.to_owned(),
            ttl: args.ttl,
            value: args.value.clone(),
            timeout: args.timeout,
        };
        let guard = match (args.once_per, args.slots) {
            (Some(period), _) => match session.once(acquire, period).await? {
                Once::Due(job) => job.into_guard(),
                Once::Done(problem) => return Ok(Acquisition::Done(Box::new(problem))),
            },
            (None, Some(slots)) => session.hold_slot(acquire, slots).await?,
            (None, None) if args.timeout == Some(Duration::ZERO) => session.try_hold(acquire).await?,
            (None, None) => session.hold(acquire).await?,
        };
        Ok(Acquisition::Held(vec![guard]))
    }

    async fn acquire_all(&self) -> Result<Acquisition, Failure> {
        let leases = LeaseSet::new(self.names, self.holder)
            .namespace(&self.args.cluster.namespace)
            .ttl(self.args.ttl)
            .value(self.args.value.clone())
            .timeout(self.args.timeout);
        match self.session.hold_all(leases).await {
            Ok(guards) => Ok(Acquisition::Held(guards.into_iter().collect())),
            Err(failure) => Err(Failure { lease: failure.name, ..failure.error.into() }),
        }
    }

    /// Rewrites a timeout's message in terms of the command line.
    async fn explain(&self, failure: Failure) -> Failure {
        let Request { args, session, .. } = *self;
        let namespace = args.cluster.namespace.as_str();
        let Some(name) = failure.lease.as_ref().or(self.names.first()).cloned() else { return failure };
        if let Some(slots) = args.slots {
            return explain_pool_timeout(failure, namespace, &name, slots);
        }
        if failure.code != api::wire::Code::StillHeld.as_str() {
            return with_pins(failure, session, namespace, &name).await;
        }
        let longest_wait = args.once_per.map(|period| period.cooldown(Duration::ZERO));
        let goal = match longest_wait {
            Some(longest) if args.timeout.is_none_or(|timeout| timeout > longest) => {
                "acquired within 90% of --once-per"
            }
            _ => "acquired within --timeout",
        };
        explain_timeout(failure, (session, namespace, &name), goal).await
    }
}
