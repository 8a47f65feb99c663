//! Alternates rounds between services and takes the median of each result, so that a temporarily
//! busy machine does not decide a comparison.
//!
//! ```text
//!     tenure  etcd  tenure  etcd  tenure  etcd ──▶ medians per service ──▶ ratio
//! ```
//!
//! Each round has fresh servers, which stop before the next round starts.

use std::collections::BTreeMap;

use loadtest::RunError;
use loadtest::latency::Latencies;
use loadtest::servers::environment::Environment;
use loadtest::target::Contender;
use loadtest::timeline::rounded;

use super::cost::Cost;
use super::{Figure, Figures, Report};

/// The names of the four reported percentiles of one kind of request.
macro_rules! percentile_names {
    ($kind:literal) => {
        [
            concat!($kind, "p50_ms"),
            concat!($kind, "p99_ms"),
            concat!($kind, "p999_ms"),
            concat!($kind, "max_ms"),
        ]
    };
}
pub(super) use percentile_names;

/// The results of one round.
#[derive(Clone, Debug, Default)]
pub(super) struct Round {
    pub(super) figures: Figures,
    /// Number of leases that their holders lost.
    pub(super) lost: u64,
    /// Calls and connections that failed.
    pub(super) errors: u64,
    /// The cause of the first loss or error.
    pub(super) why: Option<String>,
    /// Number of leases covered by the final check.
    pub(super) leases_checked: u64,
}

impl Round {
    pub(super) fn add(&mut self, name: &'static str, figure: Figure) {
        self.figures.insert(name, figure);
    }

    pub(super) fn add_error(&mut self, error: &RunError) {
        self.errors += 1;
        self.why.get_or_insert_with(|| error.to_string());
    }

    /// Counts each of the holders' leases as lost unless `held` lists it under the same token.
    pub(super) fn check(
        &mut self,
        held: &BTreeMap<String, u64>,
        leases: impl Iterator<Item = (String, u64)>,
    ) {
        for (name, token) in leases {
            self.leases_checked += 1;
            self.lost += u64::from(held.get(&name) != Some(&token));
        }
    }

    /// Adds four percentiles, with names from `percentile_names!`.
    pub(super) fn add_percentiles(&mut self, names: [&'static str; 4], times: &Latencies) {
        let q = times.quantiles();
        for (name, millis) in names.into_iter().zip([q.p50, q.p99, q.p999, q.max]) {
            self.add(name, Figure::Number(millis));
        }
    }

    /// Resident memory of all servers, and of each.
    pub(super) fn add_memory(&mut self, cost: &Cost) {
        self.add("rss_bytes", Figure::Count(cost.rss_bytes_all()));
        self.add("rss_bytes_each", Figure::Counts(cost.rss_bytes.clone()));
    }
}

/// All rounds of all services.
pub(super) struct Rounds {
    /// The rounds of each service, in order.
    all: BTreeMap<&'static str, Vec<Round>>,
    /// The results of each service: sums for losses and errors, and medians for the rest.
    pub(super) results: BTreeMap<&'static str, Figures>,
    /// The first cause of a loss or error for each service.
    pub(super) failures: Vec<String>,
    /// Number of leases checked in all of Tenure's rounds.
    pub(super) leases_checked: u64,
}

/// Runs `runs` rounds of each service, alternating between them. A service converts to its name.
pub(super) fn alternate<S: Copy + Into<&'static str>>(
    runs: u32,
    services: &[S],
    mut round: impl FnMut(S) -> Result<Round, RunError>,
) -> Result<Rounds, RunError> {
    let mut all: BTreeMap<&'static str, Vec<Round>> = BTreeMap::new();
    for _ in 0..runs {
        for &service in services {
            all.entry(service.into()).or_default().push(round(service)?);
        }
    }
    let failures = all.iter().filter_map(|(service, rounds)| {
        let why = rounds.iter().find_map(|round| round.why.as_ref())?;
        Some(format!("{service}: {why}"))
    });
    let failures = failures.collect();
    let ours = all.get(Contender::Tenure.name());
    let leases_checked = ours.map_or(0, |rounds| rounds.iter().map(|round| round.leases_checked).sum());
    let results = all.iter().map(|(service, rounds)| (*service, aggregate(rounds))).collect();
    Ok(Rounds { all, results, failures, leases_checked })
}

fn aggregate(rounds: &[Round]) -> Figures {
    let names = rounds.first().into_iter().flat_map(|round| round.figures.keys());
    let mut figures: BTreeMap<_, _> = names
        .filter_map(|name| {
            let all: Vec<&Figure> = rounds.iter().filter_map(|round| round.figures.get(name)).collect();
            Some((*name, median(&all)?))
        })
        .collect();
    figures.insert("lost", Figure::Count(rounds.iter().map(|round| round.lost).sum()));
    figures.insert("errors", Figure::Count(rounds.iter().map(|round| round.errors).sum()));
    figures
}

/// Returns the lower median, so that the result is always a measured value.
fn median(figures: &[&Figure]) -> Option<Figure> {
    let mut sorted: Vec<&Figure> = figures.to_vec();
    sorted.sort_by(|a, b| a.size().total_cmp(&b.size()));
    sorted.get((sorted.len().checked_sub(1)?) / 2).map(|figure| (*figure).clone())
}

impl Rounds {
    /// One service's result divided by another's.
    pub(super) fn quotient(&self, dividend: &str, divisor: &str, figure: &str) -> Option<f64> {
        let of = |service: &str| Some(self.results.get(service)?.get(figure)?.size());
        Some(of(dividend)? / of(divisor).filter(|divisor| *divisor > 0.0)?)
    }

    /// Each figure's value in each round of a service.
    pub(super) fn series(&self, service: &str) -> BTreeMap<&'static str, Vec<f64>> {
        let mut series: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for round in self.all.get(service).into_iter().flatten() {
            for (name, figure) in aggregate(std::slice::from_ref(round)) {
                if let Figure::Number(_) | Figure::Count(_) = figure {
                    series.entry(name).or_default().push(rounded(figure.size()));
                }
            }
        }
        series
    }

    /// Builds the report, without a ratio. Its checks are `first`, the final check against the
    /// service, and any failures.
    pub(super) fn report<P>(
        self,
        bench: &'static str,
        run: P,
        setting: Environment,
        first: &str,
    ) -> Report<P> {
        let count = |name: &str| self.results.get(name)?.get("lost").map(Figure::size);
        let lost = count(Contender::Tenure.name()).unwrap_or_default();
        let asked = format!(
            "of {} leases, all but {lost} are held as granted, according to the service",
            self.leases_checked
        );
        let mut checked = vec![first.to_owned(), asked];
        checked.extend(self.failures);
        Report { bench, run, setting, results: self.results, ratio: None, standings: Vec::new(), checked }
    }

    /// The other service's result divided by Tenure's. Use it where lower is better.
    pub(super) fn inverse_ratio(&self, other: Option<Contender>, figure: &str) -> Option<f64> {
        self.quotient(other?.name(), Contender::Tenure.name(), figure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_alternate_and_results_are_medians() {
        let mut turns = Vec::new();
        let mut speeds = [5.0, 1.0, 9.0, 2.0, 7.0, 3.0].into_iter();
        let rounds = alternate(3, &[Contender::Tenure, Contender::Etcd], |service| {
            turns.push(service.name());
            let mut round = Round { lost: 1, ..Round::default() };
            round.add("ops_per_s", Figure::Number(speeds.next().unwrap_or_default()));
            Ok(round)
        });
        let rounds = rounds.unwrap_or_else(|error| panic!("{error:?}"));
        assert_eq!(turns, ["tenure", "etcd", "tenure", "etcd", "tenure", "etcd"]);
        assert_eq!(rounds.results["tenure"]["ops_per_s"], Figure::Number(7.0));
        assert_eq!(rounds.results["etcd"]["lost"], Figure::Count(3));
        assert_eq!(rounds.quotient("tenure", "etcd", "ops_per_s"), Some(3.5));
        assert_eq!(rounds.inverse_ratio(Some(Contender::Etcd), "ops_per_s"), Some(1.0 / 3.5));
        assert_eq!(rounds.inverse_ratio(None, "ops_per_s"), None);
        assert_eq!(rounds.series("tenure")["ops_per_s"], [5.0, 9.0, 7.0]);
    }
}
