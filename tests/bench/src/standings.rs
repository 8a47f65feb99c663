//! The table of a comparison: one row for each service and form.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

const THROUGHPUT_HEADINGS: [&str; 11] = [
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

const HOLDING_HEADINGS: [&str; 14] = [
    "service",
    "version",
    "on disk at the answer",
    "connections",
    "keep-alives/s",
    "server CPU, % of a core",
    "us/keep-alive",
    "log syncs/s",
    "disk, KB/s",
    "disk, GB/day",
    "dirtied, KB/s",
    "lost / errors",
    "baseline",
    "ratios: CPU / syncs / disk",
];

/// Selects the columns.
#[derive(Clone, Copy, Debug)]
pub(super) enum Table {
    /// Extends or claims.
    Throughput,
    /// The cost of held leases.
    Holding,
}

/// One row of the table.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Standing {
    pub(super) name: &'static str,
    #[serde(flatten)]
    pub(super) profile: Profile,
    /// Each figure's value in each round.
    pub(super) rounds: BTreeMap<&'static str, Vec<f64>>,
    /// `None` for the forms of this build of Tenure.
    pub(super) ratios: Option<Ratios>,
    /// The same for all rows.
    #[serde(skip)]
    pub(super) table: Table,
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
    #[serde(flatten)]
    pub(super) factors: Factors,
}

/// The ratios of each kind of [`Table`].
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Factors {
    Throughput { rate: Option<f64>, server_cpu: Option<f64>, p50: Option<f64> },
    Holding { server_cpu: Option<f64>, syncs: Option<f64>, disk: Option<f64> },
}

impl Standing {
    fn cells(&self) -> Vec<String> {
        let Profile { version, connections, on_disk, copies } = &self.profile;
        let sum = |figure| self.rounds.get(figure).into_iter().flatten().sum::<f64>();
        let factor = |ratio: Option<f64>| ratio.map_or("-".to_owned(), |ratio| format!("{ratio:.2}"));
        // Each figure, and its decimals.
        let figures: &[_] = match self.table {
            Table::Throughput => {
                &[("ops_per_s", 0), ("server_cpu_us_per_op", 1), ("p50_ms", 2), ("p99_ms", 1)]
            }
            Table::Holding => &[
                ("keep_alives_per_s", 0),
                ("server_cpu_percent", 2),
                ("server_cpu_us_per_op", 0),
                ("syncs_per_s", 1),
                ("disk_kb_per_s", 0),
                ("disk_gb_per_day", 1),
                ("dirtied_kb_per_s", 0),
            ],
        };
        let mut cells = vec![
            // The version identifies a program better than its path does, but builds of Tenure may
            // have the same version.
            match self.name.split_once('@') {
                Some((form, _)) if !form.starts_with("tenure") => form.to_owned(),
                _ => self.name.to_owned(),
            },
            version.clone(),
            match copies {
                Some(Copies { synced, members }) => format!("{on_disk}, {synced} of {members}"),
                None => format!("{on_disk}, as configured"),
            },
            connections.to_string(),
        ];
        cells.extend(figures.iter().map(|(figure, decimals)| self.median_and_range(figure, *decimals)));
        cells.extend([
            format!("{} / {}", sum("lost"), sum("errors")),
            self.ratios.map_or("", |ratios| ratios.baseline).to_owned(),
            self.ratios.map_or_else(String::new, |ratios| {
                let factors = match ratios.factors {
                    Factors::Throughput { rate, server_cpu, p50 } => [rate, server_cpu, p50],
                    Factors::Holding { server_cpu, syncs, disk } => [server_cpu, syncs, disk],
                };
                factors.map(factor).join(" / ")
            }),
        ]);
        cells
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
    const LEGEND: &str = "figures: median (range) of the rounds; a ratio above 1 favours the baseline";
    writeln!(f)?;
    if let Some(Standing { table: Table::Holding, .. }) = standings.first() {
        write_rows(f, HOLDING_HEADINGS, standings)?;
        writeln!(f, "\n  {LEGEND}; -: not measured")?;
        writeln!(f, "  log syncs: of the busiest member, by its own counter; CPU: of all servers")?;
        writeln!(f, "  disk: written to the device by all programs; dirtied: page cache, by the servers")
    } else {
        write_rows(f, THROUGHPUT_HEADINGS, standings)?;
        writeln!(f, "\n  {LEGEND}")
    }
}

fn write_rows<const N: usize>(
    f: &mut fmt::Formatter<'_>,
    headings: [&str; N],
    standings: &[Standing],
) -> fmt::Result {
    let rows = standings.iter().map(|standing| standing.cells().try_into().map_err(|_| fmt::Error));
    loadtest::table::write(f, headings, rows.collect::<Result<Vec<_>, _>>()?)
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
        let (name, table) = ("etcd@/opt/etcd", Table::Throughput);
        let cells = Standing { name, profile, rounds: rounds.into(), ratios: None, table }.cells();
        assert_eq!(cells[..9], ["etcd", "1", "log entry, 3 of 5", "6", "5 (2-9)", "-", "-", "-", "3 / 0"]);
    }
}
