//! Tenure as a closed-loop service. A connection is a session of the Rust client.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use api::wire::{Held, List};
use loadtest::connector::Connector;
use loadtest::servers::deployment::Deployment;
use loadtest::{RunError, broken};
use tenure_client::{Claim, Grant, Session, Step, StepOutput};

use super::closed_loop::{Holder, Service};
use super::requests::{claim_all, default_claim};

/// Steps per bulk frame.
pub(super) const FRAME_STEPS: usize = 1_000;
/// Leases per page of a list: the maximum allowed.
const PAGE_LEASES: u64 = 1_000;
/// Timeout of a request, including retries.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The Tenure servers under test.
#[derive(Clone)]
pub(super) struct Tenure {
    connector: Connector,
    release_at_end: bool,
    /// If set, each extend request is a bulk frame of this many leases.
    frame: Option<usize>,
}

impl Tenure {
    /// On external servers, holders release their leases at the end.
    pub(super) fn at(deployment: &Deployment) -> Tenure {
        Tenure {
            connector: deployment.connector.clone(),
            release_at_end: deployment.is_external(),
            frame: None,
        }
    }

    pub(super) fn with_frame(self, frame: Option<usize>) -> Tenure {
        Tenure { frame, ..self }
    }

    /// Lists the held leases under `prefix` in a namespace.
    pub(super) async fn list(
        &self,
        namespace: &str,
        prefix: &str,
    ) -> Result<BTreeMap<String, Held>, RunError> {
        let session = self.connector.session(0, TIMEOUT).await?;
        let mut held = BTreeMap::new();
        let mut after = None;
        loop {
            let list = List {
                namespace: Some(namespace.to_owned()),
                prefix: Some(prefix.to_owned()),
                limit: Some(PAGE_LEASES),
                after,
                ..List::default()
            };
            let page = session.list(list).await.map_err(broken)?;
            held.extend(page.leases.into_iter().filter_map(|lease| Some((lease.name, lease.held?))));
            match page.next {
                Some(next) => after = Some(next),
                None => break,
            }
        }
        session.close().await;
        Ok(held)
    }
}

impl Service for Tenure {
    type Holder = TenureHolder;

    async fn connect(
        &self,
        number: usize,
        ttl: Duration,
        shared: Option<&TenureHolder>,
    ) -> Result<TenureHolder, RunError> {
        let session = match shared {
            Some(other) => Rc::clone(&other.session),
            None => Rc::new(
                Session::connect(self.connector.options_with_deadline(number, TIMEOUT))
                    .await
                    .map_err(broken)?,
            ),
        };
        let holder = format!("holder-{number}");
        Ok(TenureHolder {
            session,
            holder,
            ttl,
            grants: Vec::new(),
            release_at_end: self.release_at_end,
            frame: self.frame,
        })
    }

    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        let held = self.list(api::NAMESPACE_DEFAULT, prefix).await?;
        Ok(held.into_iter().map(|(name, held)| (name, held.token)).collect())
    }
}

/// A holder's session, and the grants that it has.
pub(super) struct TenureHolder {
    /// The last holder to leave closes it.
    session: Rc<Session>,
    holder: String,
    ttl: Duration,
    grants: Vec<Grant>,
    release_at_end: bool,
    /// If set, each extend request is a bulk frame of this many leases.
    frame: Option<usize>,
}

impl TenureHolder {
    fn new_claim(&self, name: String) -> Claim {
        Claim { ttl: self.ttl, ..default_claim(name, self.holder.as_str()) }
    }

    /// Extends up to `count` leases in one frame, starting at index `first`.
    async fn extend_many(&mut self, first: usize, count: usize) -> Result<usize, RunError> {
        let grants = &self.grants[first..self.grants.len().min(first + count)];
        let steps = grants.iter().map(|grant| Step::Extend(grant.clone(), self.ttl)).collect();
        let done = self.session.bulk(steps).await.map_err(broken)?;
        for (grant, step) in grants.iter().zip(done) {
            match step.map_err(broken)? {
                StepOutput::Granted(extended) => check_token(grant, &extended)?,
                StepOutput::Released => {
                    return Err(broken("an extend was answered as a release"));
                }
            }
        }
        Ok(grants.len())
    }
}

impl Holder for TenureHolder {
    async fn claim(&mut self, name: String) -> Result<(), RunError> {
        let grant = self.session.claim(self.new_claim(name)).await.map_err(broken)?;
        self.grants.push(grant);
        Ok(())
    }

    async fn claim_all(&mut self, names: Vec<String>) -> Result<(), RunError> {
        let claims = names.into_iter().map(|name| self.new_claim(name));
        let grants = claim_all(&self.session, claims, FRAME_STEPS).await?;
        self.grants.extend(grants);
        Ok(())
    }

    fn keep_newest(&self) -> Option<Grant> {
        Some(self.session.guard(self.grants.last()?.clone()).into_grant())
    }

    fn turns(&self) -> usize {
        self.grants.len().div_ceil(self.frame.unwrap_or(1))
    }

    async fn extend(&mut self, turn: usize) -> Result<usize, RunError> {
        if let Some(frame) = self.frame {
            return self.extend_many(turn * frame, frame).await;
        }
        let grant = &self.grants[turn];
        let extended = self.session.extend(grant, self.ttl).await.map_err(broken)?;
        check_token(grant, &extended).map(|()| 1)
    }

    fn held_leases(&self) -> Vec<(String, u64)> {
        self.grants.iter().map(|grant| (grant.name().to_owned(), grant.token())).collect()
    }

    async fn leave(self) {
        if self.release_at_end {
            for grants in self.grants.chunks(FRAME_STEPS) {
                // If this fails, the leases expire at their ttl.
                drop(self.session.bulk(grants.iter().cloned().map(Step::Release).collect()).await);
            }
        }
        if let Some(session) = Rc::into_inner(self.session) {
            session.close().await;
        }
    }
}

/// Checks that an extend returned the requested grant.
fn check_token(asked: &Grant, answered: &Grant) -> Result<(), RunError> {
    if asked.token() == answered.token() && asked.name() == answered.name() {
        Ok(())
    } else {
        Err(broken(format!("an extend of {asked:?} returned {answered:?}")))
    }
}
