//! Runs the cluster simulation.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::command::main(sim::command::Program {
        name: "cluster_sim",
        run: sim::cluster_sim::run,
        chunk: 1,
        bugs: lease::mutants::Bug::CLUSTER_SIM,
    })
}
