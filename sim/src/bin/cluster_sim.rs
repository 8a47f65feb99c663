//! Runs the cluster simulation.

use std::process::ExitCode;

use lease::mutants::Bug;
use sim::command::{Program, Store};

fn main() -> ExitCode {
    sim::command::main(Program {
        name: "cluster_sim",
        chunk: 1,
        stores: &[
            Store { name: "raft", run: sim::cluster_sim::run, bugs: Bug::CLUSTER_SIM },
            Store { name: "postgres", run: sim::cluster_sim::run_postgres, bugs: Bug::POSTGRES_SIM },
        ],
    })
}
