//! Runs one load against Tenure and any number of other forms, in alternating rounds.
//!
//! ```text
//!     --vs ──▶ forms ──▶ a round of each, repeated ──▶ standings: medians, ranges, ratios
//! ```

mod form;
mod round;

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use loadtest::servers::cluster::ServerOptions;
use loadtest::servers::environment::Environment;
use loadtest::{RunError, broken};
use serde::Serialize;

use self::form::{Form, Selection, Sharing, Software};
use self::round::Setup;
use super::closed_loop::{Load, Operation};
use super::comparison::Schedule;
use super::etcd_api::{ApiFlag, KEYS_MAX};
use super::rounds::{Rounds, alternate};
use super::standings::{Factors, Ratios, Standing, Table};
use super::{Figure, Report, count};

/// `--vs all` for extends.
const ALL_EXTENDS: &str = "etcd,tenure-leader,etcd-leader,tenure-leader-mux,etcd-leader-mux,\
                           etcd-leader-pipeline,postgres,redis,tenure-mux,redis-mux";
/// `--vs all` for claims.
const ALL_CLAIMS: &str = "etcd,etcd-session,tenure-leader-mux,etcd-leader-mux,etcd-leader-mux-session,\
                          postgres,redis,tenure-mux,redis-mux";
/// `--vs all` for held leases.
const ALL_HOLDS: &str = "etcd,postgres,redis";
/// The default of `--connections`: two for each of three members.
const CONNECTIONS: usize = 6;

/// The services of a benchmark, and their rounds.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Lineup {
    /// Also measure these services, in alternating rounds: a comma-separated list of etcd, postgres,
    /// redis and their forms, or "all". They must be installed, and run with disk syncs and no TLS.
    ///
    /// A form adds suffixes to a service, in the order below, as in etcd-leader-mux or tenure-leader.
    ///
    /// -leader (tenure, etcd): all holders connect to the leader.
    ///
    /// -mux (tenure, etcd, redis): holders share a few connections. With -pipeline instead (etcd),
    /// they also share each connection's keep-alive stream.
    ///
    /// -session (etcd): a holder's keys share one etcd lease. -bulk (tenure): a holder extends its
    /// leases in one frame.
    ///
    /// @PROGRAM (etcd, redis): run this server instead of the one in PATH. With tenure, run the
    /// servers of another build. The service redis may also be Valkey.
    #[arg(long, value_name = "SERVICES", conflicts_with = "tls")]
    vs: Option<Selection>,
    /// With a -mux or -pipeline form: the number of connections that holders share [default: 6].
    #[arg(long, value_name = "N", value_parser = count(1..=1_000_000), requires = "vs")]
    #[serde(skip_serializing_if = "Option::is_none")]
    connections: Option<usize>,
    /// The API of Tenure's forms.
    #[command(flatten)]
    #[serde(flatten)]
    pub(crate) api: ApiFlag,
    /// The rounds.
    #[command(flatten)]
    #[serde(flatten)]
    pub(crate) schedule: Schedule,
}

impl Lineup {
    /// Runs all rounds, each on fresh servers. `bench` and `run` are the benchmark's name and
    /// parameters.
    pub(super) fn measure<P>(
        self,
        bench: &'static str,
        run: P,
        load: Load,
        options: &ServerOptions,
    ) -> Result<Report<P>, RunError> {
        let options = &self.api.apply(options)?;
        let forms = self.forms(load.operation)?;
        self.validate(&forms, load.operation, options)?;
        let (table, main_figure) = match load.operation {
            Operation::Hold(_) => (Table::Holding, "server_cpu_percent"),
            Operation::Extend(_) | Operation::Claim(_) => (Table::Throughput, "ops_per_s"),
        };
        let (mut setting, mut profiles) = (Environment::unknown(), BTreeMap::new());
        let rounds = alternate(self.schedule.runs, &forms, |form| {
            let connections = match form.sharing {
                Sharing::Nothing => load.holders,
                Sharing::Connection | Sharing::Stream => {
                    self.connections.unwrap_or(CONNECTIONS).min(load.holders)
                }
            };
            let setup = Setup { form, load: Load { connections, ..load }, schedule: self.schedule, options };
            let (round, profile) = setup.run(&mut setting).map_err(|error| match error {
                RunError::Broken(why) if self.vs.is_some() => broken(format!("{}: {why}", form.name)),
                other => other,
            })?;
            profiles.insert(form.name, profile);
            if forms.len() > 2 {
                // Such a run takes minutes, so show its progress.
                let progress = match (round.figures.get(main_figure).map(Figure::size), table) {
                    (Some(rate), Table::Throughput) => format!("{rate:.0} a second"),
                    (Some(percent), Table::Holding) => format!("{percent:.2} % of a core"),
                    (None, _) => "done".to_owned(),
                };
                let _ = writeln!(std::io::stderr(), "{}: {progress}", form.name);
            }
            Ok(round)
        })?;

        let check = match load.operation {
            Operation::Extend(_) => "each extend returned its own token",
            Operation::Claim(_) => "each claim was granted",
            Operation::Hold(_) => "each claim was granted, and a lease whose belief ended counts as lost",
        };
        let Some(&first) = forms.get(1) else { return Ok(rounds.report(bench, run, setting, check)) };
        let standing = |form: &Form| Standing {
            name: form.name,
            profile: profiles[form.name].clone(),
            rounds: rounds.series(form.name),
            ratios: (!form.is_ours()).then(|| ratios(&rounds, table, form.baseline(&forms), *form)),
            table,
        };
        let standings: Vec<Standing> = forms.iter().map(standing).collect();
        let setting = setting.beside(other_versions(&standings));
        let ratio = match table {
            Table::Throughput => rounds.quotient(Form::TENURE.name, first.name, main_figure),
            Table::Holding => rounds.quotient(first.name, Form::TENURE.name, main_figure),
        };
        Ok(Report { ratio, standings, ..rounds.report(bench, run, setting, check) })
    }

    /// The forms in the order of their rounds, starting with plain Tenure.
    fn forms(self, operation: Operation) -> Result<Vec<Form>, RunError> {
        let others = match (self.vs, operation) {
            (None, _) => Ok(Vec::new()),
            (Some(Selection::List(forms)), _) => Ok(forms.to_vec()),
            (Some(Selection::All), Operation::Extend(_)) => Form::parse_list(ALL_EXTENDS),
            (Some(Selection::All), Operation::Claim(_)) => Form::parse_list(ALL_CLAIMS),
            (Some(Selection::All), Operation::Hold(_)) => Form::parse_list(ALL_HOLDS),
        };
        Ok([vec![Form::TENURE], others.map_err(RunError::Invalid)?].concat())
    }

    /// Finds unusable flags and missing programs before the first round.
    fn validate(self, forms: &[Form], operation: Operation, options: &ServerOptions) -> Result<(), RunError> {
        if self.connections.is_some() && forms.iter().all(|form| form.sharing == Sharing::Nothing) {
            let why = "--connections has no effect: add a form such as etcd-mux to --vs, or omit it";
            return Err(RunError::Invalid(why.into()));
        }
        if let Operation::Extend(leases) | Operation::Hold(leases) = operation
            && self.api.is_etcd()
            && leases > KEYS_MAX
        {
            return Err(RunError::Invalid(format!(
                "{leases} leases are too many for --api etcd: each has a key, and a keyspace holds \
                 {KEYS_MAX}; use fewer --leases"
            )));
        }
        for form in forms {
            let invalid = |why| Err(RunError::Invalid(format!("--vs {}: {why}", form.name)));
            if form.software == Software::Tenure && form.is_grouped && self.api.is_etcd() {
                return invalid("etcd's API has no bulk frames; omit -bulk, or omit --api");
            }
            if form.is_for_extends() && matches!(operation, Operation::Claim(_)) {
                return invalid("-bulk and -pipeline apply only to extends; omit that suffix");
            }
            if form.software == Software::Tenure && form.is_at_leader && !options.endpoints.is_empty() {
                return invalid("it needs a temporary cluster; omit --endpoints, or omit -leader");
            }
            if form.is_grouped && form.software == Software::Tenure && matches!(operation, Operation::Hold(_))
            {
                return invalid("Tenure's client sends its own keep-alives in this benchmark; omit -bulk");
            }
            let is_raft = options.endpoints.is_empty() && options.store.is_none();
            if form.software == Software::Tenure && form.program.is_some() && !is_raft {
                return invalid(
                    "it needs a temporary Raft cluster; omit --endpoints and --store, or omit it",
                );
            }
            round::check_installed(*form)
                .map_err(|error| broken(format!("{error}, or omit it from --vs")))?;
        }
        Ok(())
    }
}

fn ratios(rounds: &Rounds, table: Table, ours: Form, theirs: Form) -> Ratios {
    let cost = |figure| rounds.quotient(theirs.name, ours.name, figure);
    let factors = match table {
        Table::Throughput => Factors::Throughput {
            rate: rounds.quotient(ours.name, theirs.name, "ops_per_s"),
            server_cpu: cost("server_cpu_us_per_op"),
            p50: cost("p50_ms"),
        },
        Table::Holding => Factors::Holding {
            server_cpu: cost("server_cpu_percent"),
            syncs: cost("syncs_per_s"),
            disk: cost("disk_kb_per_s"),
        },
    };
    Ratios { baseline: ours.name, factors }
}

/// The distinct versions of the services other than this build.
fn other_versions(standings: &[Standing]) -> Option<String> {
    let others = standings.iter().filter(|standing| standing.ratios.is_some());
    let mut versions: Vec<&str> = others.map(|standing| standing.profile.version.as_str()).collect();
    versions.sort_unstable();
    versions.dedup();
    (!versions.is_empty()).then(|| versions.join("; "))
}
