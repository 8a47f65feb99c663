//! Adds the observers of a development cluster. Like any new member, they wait until they are
//! added.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::{ChangeMembers, MemberChange};
use tenure_client::{Endpoint, Options, Session};

use super::member::Member;
use super::plan::Plan;
use crate::connect::{runtime, unexpected_reply};
use crate::exit::{Exit, Failure};
use crate::output::say;

/// The timeout for electing a leader and adding one member.
const ADDED_WITHIN: Duration = Duration::from_secs(30);

/// Adds the missing observers of `plan`. An observer that an operator has removed stays removed.
pub(super) fn add(plan: &Plan) -> Result<(), Failure> {
    if plan.observers().next().is_none() {
        return Ok(());
    }
    runtime()?.block_on(async {
        let voters = plan.members().filter(|member| !member.observer);
        let endpoints: Vec<String> = voters.map(|member| plan.endpoint(member)).collect();
        let endpoints = Endpoint::parse_list(&endpoints.join(","))
            .map_err(|error| Failure::unavailable(format!("invalid voter addresses: {error}")))?;
        let options = Options { deadline: ADDED_WITHIN, tls: plan.trust()?, ..Options::new(endpoints) };
        let session = Session::connect(options).await?;
        for Member { id, peers, .. } in plan.observers() {
            let change = MemberChange::Add { id, address: peers.to_string() };
            let deadline_ms = Some(ADDED_WITHIN.as_millis() as u64);
            let call = Call::Members(ChangeMembers { change: Some(change), deadline_ms, stale: false });
            match session.execute(call, ADDED_WITHIN).await.map_err(Failure::from) {
                Ok(Reply::Members(_)) => {}
                Ok(_) => return Err(unexpected_reply()),
                Err(failure) if failure.exit == Exit::Refused => {
                    say(format!("observer {id} was not added: {}", failure.message));
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    })
}
