//! `tenure config check`: lists all mistakes in a configuration file, before a start or reload.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use command::exit::{Exit, Failure, escaped, quoted};
use command::output::{JsonFlag, print, say};
use member::config::{ConfigError, Mistake, check_file_with_warnings};
use serde::Serialize;

const TITLES: &[&str] = &["LINE", "MISTAKE"];

/// Check a configuration file for `tenure serve`.
#[derive(Debug, Args)]
pub(crate) struct Config {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List every mistake in a configuration file; the exit code is 2 if there are any.
    ///
    /// Also reads the certificates and keys that the file names. Flags and TENURE_… variables are
    /// ignored; to see their combined effect, use `tenure serve --print-config`.
    ///
    /// Warnings, such as for bindings that overlap, go to stderr and do not change the exit code.
    ///
    /// Columns: LINE (a dash for the whole file); MISTAKE (what is wrong and how to fix it). Piped
    /// output is tab-separated, without a header.
    Check {
        /// The TOML file.
        file: PathBuf,
        #[command(flatten)]
        json: JsonFlag,
    },
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct CheckOutput {
    mistakes: Vec<MistakeOutput>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

#[derive(Debug, Serialize)]
struct MistakeOutput {
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<usize>,
    message: String,
}

pub(crate) fn config(args: &Config) -> Result<Exit, Failure> {
    let Command::Check { file, json } = &args.command;
    check(file, *json)
}

fn check(file: &Path, json: JsonFlag) -> Result<Exit, Failure> {
    let (mut mistakes, warnings) = check_file_with_warnings(file);
    for warning in &warnings {
        say(format!("warning: {warning}"));
    }
    let all = mistakes.len();
    mistakes.retain(|mistake| mistake.error != ConfigError::NoData);
    if mistakes.len() < all {
        say("the file sets no data folder: set `data`, or start the member with --data DIR or TENURE_DATA");
    }
    let mistakes: Vec<MistakeOutput> = mistakes.iter().map(to_output).collect();
    let row = |it: &MistakeOutput| {
        vec![it.line.map_or("-".to_owned(), |line| line.to_string()), it.message.clone()]
    };
    let rows: Vec<Vec<String>> = mistakes.iter().map(row).collect();
    let found = CheckOutput { mistakes, warnings };
    if !rows.is_empty() || json.json {
        print(json.format(), TITLES, &rows, &found)?;
    }
    let name = quoted(&file.display().to_string());
    match rows.len() {
        0 => say(format!("{name} has no mistakes")),
        1 => say(format!("{name} has 1 mistake")),
        count => say(format!("{name} has {count} mistakes")),
    }
    Ok(if rows.is_empty() { Exit::Done } else { Exit::Usage })
}

fn to_output(mistake: &Mistake) -> MistakeOutput {
    let line = mistake.at.as_ref().and_then(|origin| origin.line());
    MistakeOutput { line, message: escaped(&input::secret::hidden(&mistake.message())) }
}
