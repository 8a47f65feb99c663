//! Parses the command line, and converts clap's errors to our format.
//!
//! A usage error is printed on stderr as `error[CODE]: what is wrong; what to do`, with exit
//! code 2. A repeated flag is accepted if its values are equal. Otherwise the error names both
//! values.

use std::error::Error as _;
use std::ffi::OsString;
use std::process::ExitCode;

use api::rules::{EscapedText, SHOWN_CHARS_MAX};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Error, Parser};

use crate::exit::{Exit, Failure, escaped, quoted};
use crate::output::{say, write_out};
use crate::parse::BadValue;

/// The result of parsing the command line.
pub enum ParseOutcome<T> {
    /// A valid command.
    Run(T),
    /// The requested help or version text, for stdout.
    Show(String),
    /// No command was given: print this help on stderr, and exit with a usage error.
    Help(String),
    /// An invalid command line.
    Invalid(Failure),
}

impl<T> ParseOutcome<T> {
    /// Runs a valid command, or prints the text or the failure. Returns the process's exit code.
    pub fn finish(self, wants_json: bool, run: impl FnOnce(T) -> Result<Exit, Failure>) -> ExitCode {
        match self {
            ParseOutcome::Run(command) => end(run(command), wants_json),
            ParseOutcome::Show(text) => {
                end(write_out(text.as_bytes()).map(|()| Exit::Done).map_err(Failure::from), false)
            }
            ParseOutcome::Help(text) => {
                say(text);
                Exit::Usage.into()
            }
            ParseOutcome::Invalid(failure) => end(Err(failure), wants_json),
        }
    }
}

/// Prints a failure, also as JSON if `json` is set. Returns the process's exit code.
pub fn end(result: Result<Exit, Failure>, json: bool) -> ExitCode {
    match result {
        Ok(exit) => exit.into(),
        Err(failure) => {
            say(&failure);
            if json && let Ok(body) = failure.body() {
                // Ignore a write error: the failure is already on stderr.
                let _ = write_out((body + "\n").as_bytes());
            }
            failure.exit.into()
        }
    }
}

/// Reads the command line. `definition` is that of `T`, perhaps with another help text.
pub fn read<T: Parser>(mut args: Vec<OsString>, definition: impl Fn() -> clap::Command) -> ParseOutcome<T> {
    if let Some(failure) = joined_namespace(&args) {
        return ParseOutcome::Invalid(failure);
    }
    loop {
        let mut error = match parse(&args, definition()) {
            Ok(command) => return ParseOutcome::Run(command),
            Err(error) => error,
        };
        nearest_first(&mut error);
        match error.kind() {
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => {
                return ParseOutcome::Show(error.to_string());
            }
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                return ParseOutcome::Help(error.to_string());
            }
            _ => {}
        }
        if let Some(failure) = missing_separator::<T>(&args) {
            return ParseOutcome::Invalid(failure);
        }
        match repeated(&error, &args) {
            Some(Repetition::Same(fewer)) => args = fewer,
            Some(Repetition::Different(failure)) => return ParseOutcome::Invalid(failure),
            None => return ParseOutcome::Invalid(to_failure(&error, &args)),
        }
    }
}

/// Rejects `-nVALUE`. clap would read `-namespace prod` as the namespace `amespace` and the lease
/// `prod`, and the command would run beside the holder in `prod`.
fn joined_namespace(args: &[OsString]) -> Option<Failure> {
    let mut flags = args.iter().skip(1).take_while(|arg| *arg != "--");
    flags.any(|arg| matches!(arg.as_encoded_bytes(), [b'-', b'n', next, ..] if *next != b'=')).then(|| {
        Failure::usage("unknown flag that starts with -n; give a namespace as -n NAME or --namespace NAME")
    })
}

fn parse<T: Parser>(args: &[OsString], mut definition: clap::Command) -> Result<T, Error> {
    let mut matches = definition.try_get_matches_from_mut(args)?;
    T::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut definition))
}

/// Whether a flag with a value is on the command line, as opposed to set by a variable.
pub fn is_given(flag: &str) -> bool {
    !occurrences(flag, true, &std::env::args_os().collect::<Vec<_>>()).is_empty()
}

/// Whether a possibly invalid command line asks for JSON. For `claimer`, `--json` names a file
/// instead.
pub fn wants_json(args: &[OsString]) -> bool {
    let is_claimer = args.get(1).is_some_and(|command| command == "claimer");
    !is_claimer && !occurrences("--json", false, args).is_empty()
}

/// Puts the closest suggestion first; clap lists it last.
fn nearest_first(error: &mut Error) {
    if let Some(ContextValue::Strings(near)) = error.get(ContextKind::SuggestedSubcommand) {
        let near = near.iter().rev().cloned().collect();
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(near));
    }
}

/// Converts a clap error.
pub fn to_failure(error: &Error, args: &[OsString]) -> Failure {
    let invalid_arg = context(error, ContextKind::InvalidArg);
    let invalid_value = context(error, ContextKind::InvalidValue);
    match error.source().and_then(|source| source.downcast_ref::<BadValue>()) {
        Some(bad) => {
            // clap writes optional positional arguments in square brackets.
            let arg = invalid_arg.unwrap_or_default().replace('[', "<").replace(']', ">").replace("...", "");
            let value = shown(flag_name(&arg), &invalid_value.unwrap_or_default());
            let message = format!("{} is {value}: {}", origin(flag_name(&arg), args), bad.message);
            Failure { code: bad.code.to_owned(), ..Failure::usage(message) }
        }
        None => {
            let unknown = invalid_arg.filter(|_| error.kind() == ErrorKind::UnknownArgument);
            let command = context(error, ContextKind::InvalidSubcommand);
            let hint = unknown.and_then(|arg| hint(&arg, args)).or_else(|| synonym(&command?));
            Failure::usage(hint.unwrap_or_else(|| clap_message(error, args)))
        }
    }
}

/// Explains common mistakes for which clap has no useful suggestion.
fn hint(arg: &str, args: &[OsString]) -> Option<String> {
    let command = args.get(1)?.to_str()?;
    match (command, flag_name(arg)) {
        (_, "--access-file") => {
            Some("unknown flag --access-file; name the file in TENURE_ACCESS_FILE".to_owned())
        }
        ("run", flag @ ("--once-each" | "--once-per")) => Some(removed_job_flag(flag, args)),
        ("revoke" | "pin", "--reason") => {
            Some("unknown flag --reason; give the reason with --why".to_owned())
        }
        ("claim", flag @ ("--slots" | "--timeout")) => {
            Some(format!("unknown flag {flag}; use `tenure acquire`, which tries only once with --timeout 0"))
        }
        ("acquire", word) if !word.starts_with('-') => Some(format!(
            "unexpected argument {}; `tenure acquire` takes one name. For several leases, use \
             `tenure claim` or `tenure run`",
            quoted(arg)
        )),
        _ => None,
    }
}

/// Names the replacements of `--once-each` and `--once-per`.
fn removed_job_flag(flag: &str, args: &[OsString]) -> String {
    let unit = occurrences("--once-each", true, args).pop().map(|(_, unit)| unit.to_ascii_lowercase());
    // These keys name the markers of `--once-each`, so a finished occurrence stays done.
    let key = match unit.as_ref().and_then(|unit| unit.to_str()) {
        Some("minute" | "1m") => r#""$(date -u +%FT%RZ)" --remember 1h"#,
        Some("hour" | "1h") => r#""$(date -u +%FT%H:00Z)" --remember 10h"#,
        Some("24h") => r#""$(date -u +%FT00:00Z)""#,
        Some("day") => r#""$(date +%F)""#,
        Some("week") => r#""$(date +%G-W%V)""#,
        // The default of 30 days is shorter than some months.
        Some("month") => r#""$(date +%Y-%m)" --remember 32d"#,
        _ => r#"KEY, with a key such as "$(date +%F)" for once a day"#,
    };
    let cooldown =
        if flag == "--once-per" { ". End its cooldown with `tenure revoke NAME --now`" } else { "" };
    format!(
        "{flag} was removed, and the command was not run. For a schedule, use --cron EXPRESSION --zone ZONE. \
         Otherwise use --once-for {key}. In a crontab, put a backslash before each %{cooldown}"
    )
}

/// Explains a `tenure run` without `--`, where clap takes the command for further lease names.
fn missing_separator<T: Parser>(args: &[OsString]) -> Option<Failure> {
    if args.get(1)? != "run" || args.iter().any(|arg| arg == "--") {
        return None;
    }
    let is_valid =
        |prefix: &[OsString]| T::try_parse_from([prefix, &["--".into(), "true".into()]].concat()).is_ok();
    // Find the shortest valid command line. The next word that is not a flag is probably the
    // command.
    let is_flag = |arg: &OsString| arg.as_encoded_bytes().starts_with(b"-");
    let command = (3..args.len()).find(|index| !is_flag(&args[*index]) && is_valid(&args[..*index]))?;
    Some(Failure::usage(format!(
        "-- is missing, probably before {}; put the command after --, as in `tenure run NAME -- COMMAND`",
        quoted(&args[command].to_string_lossy())
    )))
}

/// Maps the command names of other services to ours. clap suggests by spelling, and would offer
/// `revoke` for `renew`.
fn synonym(command: &str) -> Option<String> {
    let remedy = match command {
        "renew" | "refresh" | "keepalive" | "keep-alive" => {
            "`tenure extend` renews a lease, and `tenure init --renew` renews a member's certificates"
        }
        "lock" => "`tenure run` holds a lock while a command runs; `tenure claim` only takes a free lease",
        "lead" | "elect" => "`tenure run --standby` runs a command as the leader",
        "cron" => "`tenure crontab` runs a crontab, and `tenure run --cron` one scheduled job",
        "take" | "grab" => "`tenure claim` takes a free lease, and `tenure acquire` waits for a held one",
        "unlock" | "free" | "drop" => "`tenure release` ends a grant",
        _ => return None,
    };
    Some(format!("unknown command {command}: {remedy}"))
}

/// Flags with secret values, which messages must not quote.
const SECRETS: [&str; 2] = ["--instance", "--password"];

/// Quotes an invalid value, unless it is secret.
fn shown(flag: &str, value: &str) -> String {
    if SECRETS.contains(&flag) { "invalid (value hidden)".to_owned() } else { quoted(value) }
}

/// Flags and their environment variables.
const VARIABLES: [(&str, &str); 6] = [
    ("--endpoints", "TENURE_ENDPOINTS"),
    ("--namespace", "TENURE_NAMESPACE"),
    ("--holder", "TENURE_HOLDER"),
    ("--ca", "TENURE_CA"),
    ("--cert", "TENURE_CERT"),
    ("--key", "TENURE_KEY"),
];

/// The name of the flag or variable that supplied a value.
fn origin<'a>(flag: &'a str, args: &[OsString]) -> &'a str {
    let variable = VARIABLES.iter().find(|(of, _)| *of == flag);
    match variable {
        Some((_, variable)) if occurrences(flag, true, args).is_empty() => variable,
        _ => flag,
    }
}

/// clap's message without the `error: ` prefix, and with user input escaped and truncated.
fn clap_message(error: &Error, args: &[OsString]) -> String {
    let mut text = error.to_string();
    // clap's usage line shows flags set by variables as if they were required.
    for (flag, _) in VARIABLES.iter().filter(|(flag, _)| occurrences(flag, true, args).is_empty()) {
        let value = flag.trim_start_matches('-').to_uppercase();
        text = text.replace(&format!(" {flag} <{value}>"), "");
    }
    for kind in [ContextKind::InvalidArg, ContextKind::InvalidSubcommand, ContextKind::InvalidValue] {
        let Some(value) = context(error, kind) else { continue };
        let mut shown = EscapedText(&value.chars().take(SHOWN_CHARS_MAX).collect::<String>()).to_string();
        if value.chars().count() > SHOWN_CHARS_MAX {
            shown.push('…');
        }
        if shown != value {
            text = text.replace(&value, &shown);
        }
    }
    if error.kind() == ErrorKind::UnknownArgument {
        // An argument that starts with a dash was meant as a flag.
        text = text.replacen("unexpected argument '-", "unknown flag '-", 1).replacen("' found\n", "'\n", 1);
    }
    let text = text.strip_prefix("error: ").unwrap_or(&text);
    escaped(text.trim_end())
}

fn context(error: &Error, kind: ContextKind) -> Option<String> {
    match error.get(kind)? {
        ContextValue::String(value) => Some(value.clone()),
        _ => None,
    }
}

/// Reduces `--ttl <TTL>` to `--ttl`.
fn flag_name(arg: &str) -> &str {
    arg.split([' ', '=']).next().unwrap_or(arg)
}

enum Repetition {
    /// All values are equal. Contains the command line without the repeats.
    Same(Vec<OsString>),
    /// The values conflict.
    Different(Failure),
}

fn repeated(error: &Error, args: &[OsString]) -> Option<Repetition> {
    let arg = context(error, ContextKind::InvalidArg)?;
    let prior = context(error, ContextKind::PriorArg)?;
    if error.kind() != ErrorKind::ArgumentConflict || arg != prior || !arg.starts_with("--") {
        return None;
    }
    let flag = flag_name(&arg);
    let found = occurrences(flag, arg.contains('<'), args);
    let ((_, first), others) = found.split_first()?;
    if others.is_empty() {
        return None;
    }
    if let Some((_, other)) = others.iter().find(|(_, value)| value != first) {
        let values = if SECRETS.contains(&flag) {
            "with different values".to_owned()
        } else {
            format!("as {} and as {}", quoted(&first.to_string_lossy()), quoted(&other.to_string_lossy()))
        };
        let message = format!("{flag} is given twice, {values}; give it once");
        return Some(Repetition::Different(Failure::usage(message)));
    }
    let extra: Vec<usize> = others.iter().flat_map(|(places, _)| places.clone()).collect();
    let kept = args.iter().enumerate().filter(|(place, _)| !extra.contains(place));
    Some(Repetition::Same(kept.map(|(_, arg)| arg.clone()).collect()))
}

/// The position and value of each occurrence of `flag`. `-n` counts as `--namespace`.
fn occurrences(flag: &str, takes_value: bool, args: &[OsString]) -> Vec<(std::ops::Range<usize>, OsString)> {
    let mut found = Vec::new();
    let mut place = 1;
    while place < args.len() && args[place] != "--" {
        let short =
            args[place].to_str().and_then(|arg| arg.strip_prefix("-n")).filter(|_| flag == "--namespace");
        let joined = match short {
            Some("") => None,
            Some(value) => value.strip_prefix('='),
            None => args[place].to_str().and_then(|arg| arg.strip_prefix(flag)?.strip_prefix('=')),
        };
        if let Some(value) = joined {
            found.push((place..place + 1, value.into()));
        } else if (args[place] == flag || short.is_some()) && takes_value {
            found
                .push((place..(place + 2).min(args.len()), args.get(place + 1).cloned().unwrap_or_default()));
            place += 1;
        } else if args[place] == flag {
            found.push((place..place + 1, OsString::new()));
        }
        place += 1;
    }
    found
}
