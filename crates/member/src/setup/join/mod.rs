//! `tenure join`: adds a new member to a cluster before the member starts. `invited` does that with
//! a secret invitation, and this module with a join token:
//!
//! ```text
//!   operator                    new machine                        leader
//!   members invite 4 ──token──▶ join: check token, address, certificate
//!                                 │ create the data folder of member 4
//!                                 └── join request, HOST:PORT ───▶ is id 4 unused?
//!                               serve ◀──────── the log ────────── add an observer
//! ```
//!
//! * The data folder is created first. If the response is lost, the join can be retried only with
//!   that folder. If the cluster rejects the request, the folder is removed.
//! * A token works once, because it names the new member and the replicated log never accepts an id
//!   twice. No other state has to survive a change of leader.
//! * The request uses the peer port and its mutual TLS, so a token is useless without a
//!   certificate. The CA fingerprints in the token keep the new member from trusting another
//!   cluster.
//! * The token's expiry is checked here, by the wall clock, as for certificates. It has no effect
//!   on leases.

mod address;
pub mod callback;
mod error;
mod folder;
mod invitation;
mod invited;
mod messages;
mod request;
mod token;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use auth::tls;
use lease::Ttl;
use os::failpoints::step;
use replica::{JoinAttempt, MemberChangeError, Network as _, ask_to_join, is_address};

use crate::config::Config;
use crate::error::ServeError;
use crate::peers::{PeerIdentity, Security, TcpNetwork};
use address::Route;
use folder::JoinFolder;

pub use error::JoinError;
pub use invitation::{INVITATION_START, InvitationText};
pub use invited::InvitedJoin;
pub use messages::{JoinRequest, JoinResponse};
pub(super) use request::PinnedCa;
pub use token::{InvalidToken, JoinToken};

/// The timeout for one member's response.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// The delay before the next round, after every member was tried.
const PAUSE: Duration = Duration::from_millis(100);

/// Options for joining a cluster.
#[derive(Clone, Debug)]
pub struct Join {
    /// The token from `tenure members invite`.
    pub token: JoinToken,
    /// Where the others will reach the new member.
    pub address: String,
    /// The new member's configuration.
    pub config: Config,
    /// The overall timeout.
    pub patience: Duration,
}

/// The result of a successful join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinOutcome {
    /// The cluster.
    pub cluster: u128,
    /// The new member's id.
    pub member: u64,
    /// Its data folder.
    pub data: PathBuf,
    /// Whether its server is already running and was waiting for the join.
    pub is_running: bool,
    /// Whether its address works only if something forwards connections to `peer.listen`.
    pub needs_forwarding: bool,
}

/// The Unix time in seconds. Use it only for the expiry of tokens.
pub fn wall_seconds() -> u64 {
    u64::try_from(os::clock::wall_seconds()).unwrap_or(0)
}

/// Asks the cluster to add a member, and prepares its data folder.
///
/// # Errors
/// [`JoinError`]. Nothing was changed, except possibly after [`JoinError::Unknown`].
pub fn join(join: Join) -> Result<JoinOutcome, JoinError> {
    let Join { token, address, mut config, patience } = join;
    check(&token, &address, &config)?;
    let route = address::check(&address, config.peer_listen)?;
    (config.cluster, config.member) = (Some(token.cluster), Some(token.member));
    let security = security(&token, &config)?;
    let folder = JoinFolder::open(&config, &token)?;
    let me = PeerIdentity { cluster: token.cluster, member: token.member };
    let runtime = runtime()?;
    let network = TcpNetwork::for_join(me, security);
    step("ask", &[&config.data]);
    let asked = runtime.block_on(ask(&network, &token, &address, folder.asks(), patience));
    step("asked", &[&config.data]);
    let is_running = folder.is_running();
    match &asked {
        Ok(()) => folder.settle()?,
        Err(JoinError::Unknown { .. }) => folder.leave(),
        Err(_) => drop(folder),
    }
    asked?;
    Ok(JoinOutcome {
        cluster: token.cluster,
        member: token.member,
        data: config.data,
        is_running,
        needs_forwarding: route == Route::Forwarded,
    })
}

pub(super) fn runtime() -> Result<tokio::runtime::Runtime, ServeError> {
    let built = tokio::runtime::Builder::new_current_thread().enable_all().build();
    built.map_err(|error| ServeError::System { what: "creating a runtime", error })
}

fn check(token: &JoinToken, address: &str, config: &Config) -> Result<(), JoinError> {
    if config.store.is_some() {
        return Err(JoinError::Database);
    }
    let now = wall_seconds();
    if now > token.until {
        return Err(JoinError::Expired { ago: Duration::from_secs(now - token.until) });
    }
    if !is_address(address) {
        return Err(JoinError::Address { address: address.to_owned() });
    }
    let other = config.cluster.is_some_and(|cluster| cluster != token.cluster)
        || config.member.is_some_and(|member| member != token.member);
    if other {
        Err(JoinError::IdentityMismatch {
            configured: (config.cluster, config.member),
            token: (token.cluster, token.member),
        })
    } else if !config.peer_voters.is_empty() {
        Err(JoinError::InitialVoter)
    } else {
        Ok(())
    }
}

/// Loads the TLS configuration for connecting to the members, and checks its CAs against the token.
fn security(token: &JoinToken, config: &Config) -> Result<Security, JoinError> {
    let Some(files) = &config.peer_tls else {
        return if token.authorities.is_empty() {
            Ok(Security::Plain)
        } else {
            Err(JoinError::NoCertificate { member: token.member })
        };
    };
    if token.authorities.is_empty() {
        return Err(JoinError::ClusterWithoutTls);
    }
    if let Some(path) = &files.ca {
        let found = tls::fingerprints(path).map_err(ServeError::Tls)?;
        if let Some(stranger) = found.iter().find(|found| !token.authorities.contains(found)) {
            return Err(JoinError::Authority { path: path.clone(), found: stranger.to_string() });
        }
    }
    let cert = tls::peer_port(files.clone(), config.cluster, config.member).map_err(ServeError::Tls)?;
    Ok(Security::Mutual(std::sync::Arc::new(cert)))
}

/// Sends the join request to each member in turn, until the leader responds.
async fn ask(
    network: &TcpNetwork,
    token: &JoinToken,
    address: &str,
    mut asks: JoinAttempt,
    patience: Duration,
) -> Result<(), JoinError> {
    let began = Instant::now();
    let within = Ttl::from_millis(ANSWER_WITHIN.as_millis() as u64);
    let mut why = Vec::new();
    while began.elapsed() < patience || why.is_empty() {
        why.clear();
        for (id, at) in &token.members {
            let link = network.link(*id, at);
            let asked = ask_to_join(&link, token.member, address, asks, within);
            let asked = tokio::time::timeout(ANSWER_WITHIN, asked).await;
            match asked.unwrap_or(Ok(Err(MemberChangeError::Unknown))) {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(MemberChangeError::Refused(why))) => return Err(JoinError::Refused(why)),
                Ok(Err(error @ (MemberChangeError::NoLeader | MemberChangeError::Unauthenticated))) => {
                    why.push(format!("member {id}: {error}"))
                }
                Err(error) if !error.may_have_arrived => why.push(error.why),
                // The request may have succeeded, so mark further requests as retries.
                Err(error) => {
                    asks = JoinAttempt::Again;
                    why.push(format!("member {id} at {at}: {}", error.why));
                }
                Ok(Err(MemberChangeError::Unknown)) => {
                    asks = JoinAttempt::Again;
                    why.push(format!("member {id} at {at} has not answered within {ANSWER_WITHIN:?}"));
                }
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
    match asks {
        JoinAttempt::Again => Err(JoinError::Unknown { why }),
        JoinAttempt::First => Err(JoinError::Unreached { why }),
    }
}
