//! Runs the leader simulation.

use std::process::ExitCode;

fn main() -> ExitCode {
    sim::command::main(sim::command::Program {
        name: "fast",
        run: sim::run,
        chunk: 64,
        bugs: lease::mutants::Bug::FAST,
    })
}
