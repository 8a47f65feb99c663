//! Refuses a file's content in any flag, argument or variable that takes a path. The command's own
//! error would repeat that content, with its secrets.

use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use input::path::{CONTENT, is_content};

use crate::exit::Failure;

/// Checks the paths of a command and of its subcommand.
pub(crate) fn check(command: &Command, matches: &ArgMatches) -> Result<(), Failure> {
    for arg in command.get_arguments() {
        if let Ok(Some(mut paths)) = matches.try_get_many::<PathBuf>(arg.get_id().as_str())
            && paths.any(|path| is_content(path))
        {
            return Err(refusal(&source_of(arg, matches)));
        }
    }
    let Some((name, matches)) = matches.subcommand() else { return Ok(()) };
    command.find_subcommand(name).map_or(Ok(()), |command| check(command, matches))
}

/// The error for content in the flag or variable `source`.
pub(crate) fn refusal(source: &str) -> Failure {
    Failure::usage(format!("{source}: {CONTENT}; keep a secret in a file with mode 0600"))
}

fn source_of(arg: &Arg, matches: &ArgMatches) -> String {
    let id = arg.get_id().as_str();
    match arg.get_env().filter(|_| matches.value_source(id) == Some(ValueSource::EnvVariable)) {
        Some(variable) => variable.display().to_string(),
        None => arg.get_long().map_or_else(|| format!("<{}>", id.to_uppercase()), |flag| format!("--{flag}")),
    }
}
