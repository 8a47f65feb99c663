//! The lease operations of a trial, for Tenure and for etcd.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::try_join_all;
use loadtest::connector::Connector;
use loadtest::etcd::client::{self as etcd, ClaimOutcome, KeepAlive};
use loadtest::{RunError, broken};
use tenure_client::{Claim, Grant, Options, Session};
use tokio::time::{sleep, timeout};

use crate::requests::default_claim;

const HOLDER: &str = "holder";
/// The delay of etcd's Go client before it opens another stream of keep-alives.
const ETCD_RECONNECT_DELAY: Duration = Duration::from_millis(500);

/// A client that moves to another member when its own fails.
pub(super) trait Client: Sized {
    type Lease;

    /// Connects client `number`. Consecutive clients prefer different members.
    async fn connect(connector: &Connector, number: usize) -> Result<Self, RunError>;

    async fn claim(&self, name: &str, ttl: Duration, within: Duration) -> Result<Self::Lease, RunError>;

    async fn extend(&self, lease: &mut Self::Lease) -> Result<(), RunError>;

    /// Keeps the lease alive until it is lost, and returns the reason.
    async fn keep(&self, lease: Self::Lease) -> String;

    async fn wait_until_free(&self, name: &str) -> Result<(), RunError>;
}

/// The Rust client, with its default timeouts and its own keep-alive.
impl Client for Session {
    type Lease = Grant;

    async fn connect(connector: &Connector, number: usize) -> Result<Session, RunError> {
        Session::open(connector.options(number, Options::new(Vec::new()).deadline)).map_err(broken)
    }

    async fn claim(&self, name: &str, ttl: Duration, within: Duration) -> Result<Grant, RunError> {
        self.with_deadline(within).claim(Claim { ttl, ..default_claim(name, HOLDER) }).await.map_err(broken)
    }

    async fn extend(&self, grant: &mut Grant) -> Result<(), RunError> {
        Session::extend(self, grant, grant.ttl()).await.map(drop).map_err(broken)
    }

    async fn keep(&self, grant: Grant) -> String {
        let guard = self.guard(grant);
        guard.lost().await.to_string()
    }

    async fn wait_until_free(&self, name: &str) -> Result<(), RunError> {
        self.wait(api::NAMESPACE_DEFAULT, name, None, None).await.map(drop).map_err(broken)
    }
}

/// Behaves like etcd's Go client: it extends at a third of the ttl, and gives a lease up when a
/// whole ttl has passed since the last response.
pub(super) struct EtcdClient {
    members: Vec<etcd::Client>,
    /// The member in use, modulo their number.
    current: Cell<usize>,
}

pub(super) struct EtcdLease {
    id: i64,
    ttl: Duration,
    /// Each lease has its own stream, because etcd serves a stream's requests one at a time.
    stream: Option<KeepAlive>,
}

impl EtcdClient {
    /// Runs a call at the current member. After a failure, the next member becomes current.
    async fn call<T>(
        &self,
        call: impl AsyncFnOnce(etcd::Client) -> Result<T, tonic::Status>,
    ) -> Result<T, RunError> {
        let at = self.current.get();
        let result = call(self.members[at % self.members.len()].clone()).await;
        result.inspect_err(|_| self.current.set(at + 1)).map_err(broken)
    }

    /// Sends a keep-alive, and returns whether the lease still exists.
    async fn renew(&self, lease: &mut EtcdLease) -> Result<bool, RunError> {
        self.call(async |mut member| {
            let stream = match lease.stream.take() {
                Some(stream) => stream,
                None => member.keep_alive().await?,
            };
            let exists = stream.extend(lease.id).await?;
            lease.stream = Some(stream);
            Ok(exists)
        })
        .await
    }
}

impl Client for EtcdClient {
    type Lease = EtcdLease;

    async fn connect(connector: &Connector, number: usize) -> Result<EtcdClient, RunError> {
        let urls: Vec<_> = connector.endpoints.iter().map(|member| format!("http://{member}")).collect();
        let members =
            try_join_all(urls.iter().map(|url| etcd::Client::connect(url))).await.map_err(broken)?;
        Ok(EtcdClient { members, current: Cell::new(number) })
    }

    async fn claim(&self, name: &str, ttl: Duration, within: Duration) -> Result<EtcdLease, RunError> {
        let claim =
            self.call(async |mut member| member.claim(name, HOLDER, ttl.as_secs().cast_signed()).await);
        match timeout(within, claim).await.map_err(broken)?? {
            ClaimOutcome::Created(id) => Ok(EtcdLease { id, ttl, stream: None }),
            ClaimOutcome::Held(_) => Err(broken(format!("{name} is already held"))),
        }
    }

    async fn extend(&self, lease: &mut EtcdLease) -> Result<(), RunError> {
        if self.renew(lease).await? { Ok(()) } else { Err(broken("the lease has ended")) }
    }

    async fn keep(&self, mut lease: EtcdLease) -> String {
        let (ttl, mut pause) = (lease.ttl, Duration::ZERO);
        loop {
            let renewed = timeout(ttl, async {
                sleep(pause).await;
                loop {
                    match self.renew(&mut lease).await {
                        Ok(exists) => return exists,
                        Err(_) => sleep(ETCD_RECONNECT_DELAY).await,
                    }
                }
            });
            match renewed.await {
                Ok(true) => pause = ttl / 3,
                Ok(false) => return "etcd has ended the lease".to_owned(),
                Err(_) => return "no keep-alive was answered within the ttl".to_owned(),
            }
        }
    }

    async fn wait_until_free(&self, name: &str) -> Result<(), RunError> {
        self.call(async |mut member| match member.holder_of(name).await? {
            (Some(_), revision) => member.until_deleted(name, revision + 1).await,
            (None, _) => Ok(()),
        })
        .await
    }
}
