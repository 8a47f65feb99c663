//! Shell completions, manual pages and the version, generated from the clap definitions.

use clap::{Args, CommandFactory};
use clap_complete::Shell;
use command::exit::{Exit, Failure};
use command::output::write_out;

/// Print a shell completion script.
#[derive(Debug, Args)]
pub(crate) struct Completions {
    /// The shell.
    shell: Shell,
}

/// Print the manual page of tenure or of one command.
#[derive(Debug, Args)]
pub(crate) struct Man {
    /// The command [default: the overview page].
    command: Option<String>,
}

pub(crate) fn completions(args: &Completions) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut crate::Cli::command(), "tenure", &mut script);
    put(&script)
}

pub(crate) fn man(args: &Man) -> Result<Exit, Failure> {
    let mut tenure = crate::Cli::command();
    tenure.build();
    let page = match &args.command {
        None => tenure,
        Some(command) => {
            let found = tenure.find_subcommand(command).cloned();
            found.ok_or_else(|| {
                let command = command::exit::quoted(command);
                Failure::usage(format!("unknown command {command}; `tenure --help` lists the commands"))
            })?
        }
    };
    let mut text = Vec::new();
    clap_mangen::Man::new(page).render(&mut text).map_err(|error| Failure::unavailable(error.to_string()))?;
    put(&text)
}

pub(crate) fn version() -> Result<Exit, Failure> {
    put(crate::Cli::command().render_version().as_bytes())
}

fn put(bytes: &[u8]) -> Result<Exit, Failure> {
    write_out(bytes).map_err(|error| Failure::unavailable(format!("cannot write to stdout: {error}")))?;
    Ok(Exit::Done)
}
