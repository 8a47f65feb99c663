//! Describes a load test: its holders, their timing, and their split over processes. Pure.
//!
//! A holder named `app/N` competes for the lease `app`. For example, `a0000/0` and `a0000/1`
//! compete for `a0000`. `--leases N --units U` generates such names. They can also be listed as
//! arguments, as in the article.
//!
//! `--scale-time F` divides the *nominal* times (claimtime, renewtime, sleep, ramp, duration) by F
//! to get *real* times. The output shows nominal times, so a run at F = 10 reads like a run ten
//! times as long. Latencies are never scaled.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use input::duration::GoDuration;
use juju::agent::Login;
use serde::{Deserialize, Serialize};

use crate::RunError;
use crate::credential::Credential;
use crate::history::Nanos;
use crate::target::Contender;

/// File descriptors reserved for other uses than connections.
pub const DESCRIPTORS_SPARE: usize = 200;
/// Default number of holders per process.
pub const HOLDERS_PER_PROCESS: usize = 8_000;
/// Maximum processes in a run.
pub const PROCESSES_MAX: usize = 64;
/// Maximum number of generated leases.
pub const LEASES_MAX: usize = 1_000_000;

/// The nominal timing parameters of a run.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Pace {
    /// The ttl of a claim and of an extend.
    pub claim_time: Duration,
    /// Delay between a successful call and the next extend.
    pub renew_time: Duration,
    /// How long to wait before the start, so that processes start together.
    pub sleep: Duration,
    /// The period over which the first connections are spread.
    pub ramp: Duration,
    /// Duration of the run. `None` means until interrupted.
    pub duration: Option<Duration>,
    /// The divisor that converts these times to real times.
    pub scale: f64,
}

impl Pace {
    /// All holders start at once, and extend after half of `ttl`.
    pub fn of_ttl(ttl: Duration) -> Pace {
        let (sleep, ramp) = (Duration::ZERO, Duration::ZERO);
        Pace { claim_time: ttl, renew_time: ttl / 2, sleep, ramp, duration: None, scale: 1.0 }
    }

    /// Converts a nominal time to a real time.
    pub fn real(&self, time: Duration) -> Duration {
        time.div_f64(self.scale)
    }

    /// Converts a real time to a nominal time.
    pub fn nominal(&self, real: Duration) -> Duration {
        real.mul_f64(self.scale)
    }

    /// The ttl that goes to the server, in milliseconds.
    pub fn ttl_ms(&self) -> u64 {
        u64::try_from(self.real(self.claim_time).as_millis()).unwrap_or(u64::MAX)
    }
}

/// The paths of the TLS files, which each worker loads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trust {
    /// The CA that issued the servers' certificates.
    pub ca: PathBuf,
    /// The holders' certificate and its key.
    pub own: Option<(PathBuf, PathBuf)>,
}

/// How holders reach the service under test.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Access {
    /// The kind of service.
    pub service: Contender,
    /// The servers. Holder N first tries endpoint `N mod len`.
    pub endpoints: Vec<String>,
    /// TLS files, if the servers use TLS.
    pub trust: Option<Trust>,
    /// The holders' bearer token. Without one, they use the certificate or are anonymous. For
    /// `postgres-rows`, it is the database URL with its password.
    pub token: Option<Credential>,
    /// If set, holders use the Juju protocol with this login. Otherwise they use sessions.
    pub juju: Option<Login>,
    /// The leases' namespace.
    pub namespace: String,
    /// The size of the connection pool, if holders have no connections of their own.
    pub pool: Option<usize>,
}

impl Access {
    /// Access to the table of `postgres-rows`.
    pub(crate) fn rows(url: &database::Url, pool: usize) -> Access {
        Access {
            service: Contender::PostgresRows,
            endpoints: vec![url.to_string()],
            token: Some(Credential(url.expose())),
            pool: Some(pool),
            ..Access::default()
        }
    }
}

/// The complete workload of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Workload {
    /// The service under test.
    pub access: Access,
    /// Every holder, in the order in which they connect.
    pub holders: Vec<String>,
    /// The timing parameters.
    pub pace: Pace,
}

/// One process's part of a workload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Share {
    /// The service under test.
    pub access: Access,
    /// Its holders, each with its number in the workload.
    pub holders: Vec<(u32, String)>,
    /// Number of holders in all shares, which the ramp covers.
    pub of: u32,
    /// The timing parameters.
    pub pace: Pace,
    /// When the first of all holders connects.
    pub start: Nanos,
}

/// The lease that a holder competes for: its name up to the last `/`.
pub fn lease_of(holder: &str) -> &str {
    holder.rsplit_once('/').map_or(holder, |(lease, _)| lease)
}

/// Validates a holder name from the command line.
///
/// # Errors
/// The name does not have the form `app/N`.
pub fn check_holder(holder: &str) -> Result<(), RunError> {
    let form = "a holder is written app/N, such as a0000/0, where app is the lease";
    let shown = api::rules::Quoted(holder);
    match holder.rsplit_once('/') {
        Some((lease, unit)) if !unit.is_empty() && unit.bytes().all(|byte| byte.is_ascii_digit()) => {
            api::rules::Name::parse(lease).and(api::rules::Holder::parse(holder).map(drop)).map_err(|error| {
                RunError::Invalid(format!("the holder {shown} cannot be used: {error}; {form}"))
            })
        }
        _ => Err(RunError::Invalid(format!("{shown} is not a valid holder: {form}"))),
    }
}

/// Generates `units` holder names for each of `leases` leases: `a0000/0`, `a0000/1`, ….
///
/// # Errors
/// A count is zero or over its limit, such as [`LEASES_MAX`].
pub fn make_holders(leases: usize, units: usize) -> Result<Vec<String>, RunError> {
    if !(1..=LEASES_MAX).contains(&leases) {
        return Err(RunError::Invalid(format!("--leases {leases} is out of bounds: 1 to {LEASES_MAX}")));
    }
    if !(1..=100).contains(&units) {
        return Err(RunError::Invalid(format!("--units {units} is out of bounds: 1 to 100")));
    }
    let digits = (leases - 1).checked_ilog10().map_or(1, |log| log as usize + 1).max(4);
    // The first unit to connect wins its lease. Rotate the order so that unit 0 does not win them
    // all. The article's tool shuffled it.
    let holders = (0..leases).flat_map(|lease| {
        (0..units).map(move |turn| format!("a{lease:0digits$}/{}", (lease + turn) % units))
    });
    Ok(holders.collect())
}

impl Workload {
    /// Whether the protocol in use reports tokens.
    pub fn tokens(&self) -> Tokens {
        if self.access.juju.is_some() { Tokens::Absent } else { Tokens::Reported }
    }

    /// How many leases the holders compete for.
    pub fn leases(&self) -> usize {
        self.holders.iter().map(|holder| lease_of(holder)).collect::<BTreeSet<_>>().len()
    }

    /// The default number of processes.
    pub fn processes_default(&self) -> usize {
        self.holders.len().div_ceil(HOLDERS_PER_PROCESS).clamp(1, PROCESSES_MAX)
    }

    /// Splits the holders over `processes`. Holders of the same lease stay together, as in the
    /// article.
    ///
    /// # Errors
    /// `processes` is out of bounds.
    pub fn split(&self, processes: usize, start: Nanos) -> Result<Vec<Share>, RunError> {
        if !(1..=PROCESSES_MAX).contains(&processes) {
            return Err(RunError::Invalid(format!(
                "--processes {processes} is out of bounds: 1 to {PROCESSES_MAX}"
            )));
        }
        let (access, of) = (self.access.clone(), number(self.holders.len()));
        let mut shares = vec![Share { access, holders: Vec::new(), of, pace: self.pace, start }; processes];
        let mut first = 0;
        for (turn, holders) in self.holders.chunk_by(|a, b| lease_of(a) == lease_of(b)).enumerate() {
            shares[turn % processes].holders.extend((first..).zip(holders.iter().cloned()));
            first += number(holders.len());
        }
        shares.retain(|share| !share.holders.is_empty());
        let count = shares.len();
        for (at, share) in shares.iter_mut().enumerate() {
            // These parts add up to the whole pool.
            share.access.pool = self.access.pool.map(|pool| ((pool + at) / count).max(1));
        }
        Ok(shares)
    }
}

impl Share {
    /// The earliest time at which a holder connects.
    pub fn connects_at(&self, holder: u32) -> Nanos {
        let part = f64::from(holder) / f64::from(self.of.max(1));
        self.start.plus(self.pace.real(self.pace.ramp).mul_f64(part))
    }
}

/// The delay before retry number `attempt` (from 0), if the server requested none. It doubles from
/// 50 ms up to one second or an eighth of the ttl, whichever is less. Jitter derived from `holder`
/// reduces it by up to half.
pub fn backoff(attempt: u32, holder: u32, ttl: Duration) -> Duration {
    let longest = (ttl / 8).min(Duration::from_secs(1));
    let full = Duration::from_millis(50).saturating_mul(1 << attempt.min(10)).min(longest);
    // A multiplicative hash gives reproducible jitter that separates consecutive holders.
    let spread = (holder.wrapping_add(attempt)).wrapping_mul(2_654_435_769) >> 16;
    full / 2 + (full / 2).mul_f64(f64::from(spread) / 65_536.0)
}

/// Rounds a duration to milliseconds for display.
pub fn millis(time: Duration) -> GoDuration {
    GoDuration::from(time).to_millis()
}

fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Whether the protocol reports tokens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tokens {
    /// Tokens are reported and checked.
    #[default]
    Reported,
    /// Tokens in events are placeholders.
    Absent,
}

#[cfg(test)]
mod tests;
