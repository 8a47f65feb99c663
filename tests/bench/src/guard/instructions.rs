//! Counts the instructions that a member executes for fixed workloads.
//!
//! | source of noise | remedy |
//! |---|---|
//! | start-up, and first use of a code path | each workload has a warm-up that is not counted |
//! | batching | one request is in flight, so each has its own log entry |
//! | timers | the count of an idle member for the same time is subtracted |
//!
//! This process is the client of both binaries, so both receive the same calls.

use std::time::Duration;

use loadtest::{RunError, broken, on_one_thread};
use tenure_client::{Claim, Grant, Session, Step};

use super::callgrind::ProfiledMember;
use super::change::{Metric, Samples};
use super::handshake::TlsClient;
use crate::binary::Binary;
use crate::requests::{claim_all, count_held, granted, padded_claims};

/// The deadline of a request. A member is about fifty times slower under callgrind.
const DEADLINE: Duration = Duration::from_secs(60);
/// No lease expires during the run.
const TTL: Duration = Duration::from_secs(3_600);
/// Steps in a bulk frame.
const FRAME: usize = 100;
/// Single requests for each bulk frame or connection, which cost much more.
const COSTLY_EVERY: usize = 10;
/// How long the idle member is measured.
const IDLE: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
enum Workload {
    Extend,
    Claim,
    BulkExtend,
    BulkClaim,
    /// A full TLS handshake with a client certificate, and the start and end of a session.
    Handshake,
    /// A full TLS handshake with a client certificate, by a client that also offers P-384.
    TlsHandshake,
}

const WORKLOADS: [(&str, Workload); 6] = [
    ("extend", Workload::Extend),
    ("claim", Workload::Claim),
    ("bulk_extend", Workload::BulkExtend),
    ("bulk_claim", Workload::BulkClaim),
    ("handshake", Workload::Handshake),
    ("tls_handshake", Workload::TlsHandshake),
];

/// Counts the instructions of OLD, and then those of NEW.
pub(super) fn measure(
    [old, new]: [&Binary; 2],
    requests: usize,
    progress: impl Fn(String),
) -> Result<Vec<Samples>, RunError> {
    let count = |binary: &Binary| {
        progress(format!("counting the instructions of {}", binary.role));
        on_one_thread(count_all(binary, requests))
            .map_err(|error| broken(format!("cannot count the instructions of {binary}: {error}")))
    };
    let pairs = count(old)?.into_iter().zip(count(new)?);
    let samples = WORKLOADS.into_iter().zip(pairs).map(|((workload, _), pair)| Samples {
        workload,
        metric: Metric::Instructions,
        pairs: vec![pair.into()],
    });
    Ok(samples.collect())
}

/// Returns the instructions for one operation of each workload.
async fn count_all(binary: &Binary, requests: usize) -> Result<Vec<f64>, RunError> {
    let member = ProfiledMember::start(binary).await?;
    let mut client = Client::connect(&member).await?;
    // The member now has leases, so its ticks are part of the idle count.
    let idle = async {
        tokio::time::sleep(IDLE).await;
        Ok(())
    };
    let (idle_count, idle_seconds) = member.count(idle).await?;
    let mut counts = Vec::new();
    for (name, workload) in WORKLOADS {
        let (requests, operations_each) = match workload {
            Workload::Extend | Workload::Claim => (requests, 1),
            Workload::BulkExtend | Workload::BulkClaim => (requests / COSTLY_EVERY, FRAME),
            Workload::Handshake | Workload::TlsHandshake => (requests / COSTLY_EVERY, 1),
        };
        client.run(workload, requests.div_ceil(10)).await?;
        let (count, seconds) = member.count(client.run(workload, requests)).await?;
        let timers = idle_count * seconds / idle_seconds;
        // A saturated member skips timers, so a large correction would be wrong.
        if timers > count / 2.0 {
            return Err(broken(format!(
                "timers take more than half of the instructions of the workload {name}: use a release \
                 build, or a less busy machine"
            )));
        }
        counts.push((count - timers) / (requests * operations_each) as f64);
    }
    client.check().await?;
    Ok(counts)
}

/// Sends the requests of the workloads.
struct Client<'a> {
    member: &'a ProfiledMember,
    session: Session,
    tls: TlsClient,
    /// The [`FRAME`] grants that are extended.
    grants: Vec<Grant>,
    /// The number of leases claimed so far.
    claimed: usize,
}

impl Client<'_> {
    async fn connect(member: &ProfiledMember) -> Result<Client<'_>, RunError> {
        let session = member.connect(DEADLINE).await?;
        let mut client =
            Client { member, session, tls: member.tls_client()?, grants: Vec::new(), claimed: 0 };
        client.grants = client.claim_frame().await?;
        Ok(client)
    }

    async fn run(&mut self, workload: Workload, requests: usize) -> Result<(), RunError> {
        for number in 0..requests {
            match workload {
                Workload::Extend => {
                    self.session.extend(&self.grants[number % FRAME], TTL).await.map_err(broken)?;
                }
                Workload::Claim => {
                    for claim in self.new_claims(1) {
                        self.session.claim(claim).await.map_err(broken)?;
                    }
                }
                Workload::BulkExtend => {
                    let steps = self.grants.iter().map(|grant| Step::Extend(grant.clone(), TTL));
                    granted(&self.session, steps.collect()).await?;
                }
                Workload::BulkClaim => drop(self.claim_frame().await?),
                Workload::Handshake => self.member.connect(DEADLINE).await?.close().await,
                Workload::TlsHandshake => {
                    tokio::time::timeout(DEADLINE, self.tls.handshake()).await.map_err(broken)??;
                }
            }
        }
        Ok(())
    }

    async fn claim_frame(&mut self) -> Result<Vec<Grant>, RunError> {
        let claims = self.new_claims(FRAME);
        claim_all(&self.session, claims.into_iter(), FRAME).await
    }

    fn new_claims(&mut self, count: usize) -> Vec<Claim> {
        self.claimed += count;
        padded_claims(&self.claimed.to_string(), count, TTL).collect()
    }

    /// Checks that the member holds every claimed lease.
    async fn check(&self) -> Result<(), RunError> {
        let held = count_held(&self.session).await?;
        if held != self.claimed as u64 {
            return Err(broken(format!("{} leases were granted, but {held} are held", self.claimed)));
        }
        Ok(())
    }
}
