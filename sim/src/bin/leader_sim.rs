//! Runs the leader simulation.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::command::main(sim::command::Program {
        name: "leader_sim",
        run: sim::leader_sim::run,
        chunk: 64,
        bugs: lease::mutants::Bug::LEADER_SIM,
    })
}
