//! The table of a comparison: one row for each service and form.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

const HEADINGS: [&str; 11] = [
    "service",
    "version",
    "on disk at the answer",
    "connections",
    "ops/s",
    "server CPU, us/op",
    "p50, ms",
    "p99, ms",
    "lost / errors",
    "baseline",
    "ratios: rate / CPU / p50",
];

/// One row of the table.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Standing {
    pub(super) name: &'static str,
    #[serde(flatten)]
    pub(super) profile: Profile,
    /// Each figure's value in each round.
    pub(super) rounds: BTreeMap<&'static str, Vec<f64>>,
    /// `None` for the forms of Tenure.
    pub(super) ratios: Option<Ratios>,
}

/// The facts that a reader needs to interpret a row.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Profile {
    pub(super) version: String,
    /// The connections of all holders.
    pub(super) connections: usize,
    /// What the service has synced when it sends the response.
    pub(super) on_disk: &'static str,
    /// `None` for external servers, whose settings are unknown.
    pub(super) copies: Option<Copies>,
}

/// How many members have synced an operation, at least, when its response is sent.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Copies {
    pub(super) synced: u64,
    pub(super) members: u64,
}

impl Copies {
    pub(super) fn majority(members: u64) -> Copies {
        Copies { synced: members / 2 + 1, members }
    }
}

/// Ratios of medians. Above 1, the baseline is better.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Ratios {
    /// The form of Tenure that the row is compared with.
    pub(super) baseline: &'static str,
    pub(super) rate: Option<f64>,
    pub(super) server_cpu: Option<f64>,
    pub(super) p50: Option<f64>,
}

impl Standing {
    fn cells(&self) -> [String; 11] {
        let Profile { version, connections, on_disk, copies } = &self.profile;
        let sum = |figure| self.rounds.get(figure).into_iter().flatten().sum::<f64>();
        let factor = |ratio: Option<f64>| ratio.map_or("-".to_owned(), |ratio| format!("{ratio:.2}"));
        [
            // The version identifies a program better than its path does.
            self.name.split('@').next().unwrap_or_default().to_owned(),
            version.clone(),
            match copies {
                Some(Copies { synced, members }) => format!("{on_disk}, {synced} of {members}"),
                None => format!("{on_disk}, as configured"),
            },
            connections.to_string(),
            self.median_and_range("ops_per_s", 0),
            self.median_and_range("server_cpu_us_per_op", 1),
            self.median_and_range("p50_ms", 2),
            self.median_and_range("p99_ms", 1),
            format!("{} / {}", sum("lost"), sum("errors")),
            self.ratios.map_or("", |ratios| ratios.baseline).to_owned(),
            self.ratios.map_or_else(String::new, |ratios| {
                [ratios.rate, ratios.server_cpu, ratios.p50].map(factor).join(" / ")
            }),
        ]
    }

    fn median_and_range(&self, figure: &str, decimals: usize) -> String {
        let mut values = self.rounds.get(figure).cloned().unwrap_or_default();
        values.sort_by(f64::total_cmp);
        match values[..] {
            [] => "-".to_owned(),
            [only] => format!("{only:.decimals$}"),
            [min, .., max] => {
                let median = values[(values.len() - 1) / 2];
                format!("{median:.decimals$} ({min:.decimals$}-{max:.decimals$})")
            }
        }
    }
}

/// Writes the table and its legend.
pub(super) fn write(f: &mut fmt::Formatter<'_>, standings: &[Standing]) -> fmt::Result {
    writeln!(f)?;
    crate::table::write(f, HEADINGS, standings.iter().map(Standing::cells))?;
    writeln!(f, "\n  figures: median (range) of the rounds; a ratio above 1 favours the baseline")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_has_durability_median_range_and_sums() {
        let copies = Some(Copies::majority(5));
        let profile = Profile { version: "1".into(), connections: 6, on_disk: "log entry", copies };
        let rounds =
            [("ops_per_s", vec![9.0, 2.0, 7.0, 5.0]), ("lost", vec![1.0, 2.0]), ("errors", vec![0.0])];
        let cells = Standing { name: "etcd@/opt/etcd", profile, rounds: rounds.into(), ratios: None }.cells();
        assert_eq!(cells[..9], ["etcd", "1", "log entry, 3 of 5", "6", "5 (2-9)", "-", "-", "-", "3 / 0"]);
    }
}
