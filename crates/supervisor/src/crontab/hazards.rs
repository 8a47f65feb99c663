//! Finds lines that are right under cron on one machine, but could run beside each other here.

use std::collections::BTreeMap;

use command::exit::quoted;
use crontab::{Fault, Job};

use super::args::Crontab;

/// The variables that select a client's cluster and identity.
const CONNECTION_VARIABLES: [&str; 7] = [
    "TENURE_ACCESS_FILE",
    "TENURE_CA",
    "TENURE_CERT",
    "TENURE_CREDENTIAL",
    "TENURE_ENDPOINTS",
    "TENURE_KEY",
    "TENURE_TOKEN_FILE",
];
/// The options of `flock` that take the next word as their value.
const FLOCK_OPTIONS_WITH_VALUE: [&str; 5] = ["-w", "--wait", "--timeout", "-E", "--conflict-exit-code"];

pub(super) fn find(args: &Crontab, jobs: &[Job]) -> Vec<Fault> {
    let mut faults = Vec::new();
    let mut lockers = BTreeMap::new();
    for job in jobs {
        if let Some((name, _)) =
            job.variables.iter().find(|(name, value)| is_ignored_setting(args, name, value))
        {
            let message = format!(
                "{} in the file does not configure this command, so the job would use another cluster, namespace \
                 or credential; move it to the command's environment",
                quoted(name)
            );
            faults.push(Fault { line: job.line, message });
        }
        for file in lock_files(&job.command) {
            let first = *lockers.entry(file).or_insert(job.line);
            if first != job.line {
                let message = format!(
                    "line {first} locks {} too, but flock locks only one machine; give both lines one lease \
                     instead, as in `tenure run cron/database -- COMMAND`",
                    quoted(file)
                );
                faults.push(Fault { line: job.line, message });
            }
        }
    }
    faults
}

/// Whether a variable of the file asks for another setting than this command has.
fn is_ignored_setting(args: &Crontab, name: &str, value: &str) -> bool {
    let differs = match name {
        "TENURE_NAMESPACE" => value != args.cluster.namespace,
        _ if CONNECTION_VARIABLES.contains(&name) => std::env::var_os(name).is_none_or(|own| own != value),
        _ => input::variables::is_misspelt_namespace(name),
    };
    differs && !value.is_empty()
}

/// The file of each `flock` in a shell line.
fn lock_files(command: &str) -> Vec<&str> {
    let words = command.split(|it: char| it.is_whitespace() || ";&|()'\"".contains(it));
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    let mut files = Vec::new();
    let mut rest = words.iter().copied();
    while rest.any(|word| word.rsplit('/').next() == Some("flock")) {
        while let Some(word) = rest.next() {
            if FLOCK_OPTIONS_WITH_VALUE.contains(&word) {
                rest.next();
            } else if !word.starts_with('-') {
                files.push(opened_as(word, &words).unwrap_or(word));
                break;
            }
        }
    }
    files
}

/// The file behind a descriptor, as in `(flock 9; …) 9>FILE`.
fn opened_as<'a>(descriptor: &str, words: &[&'a str]) -> Option<&'a str> {
    let is_redirection =
        |word: &&str| word.strip_prefix(descriptor).is_some_and(|rest| rest.starts_with(['<', '>']));
    let place = words.iter().position(is_redirection)?;
    let joined = words[place][descriptor.len()..].trim_start_matches(['<', '>']);
    if joined.is_empty() { words.get(place + 1).copied() } else { Some(joined) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_file_is_found_behind_options_and_descriptors() {
        for command in [
            "cd /; /usr/bin/flock -n /a dump",
            "flock -w 5 -E 0 '/a' -c 'dump /b'",
            "(flock -n 9 && dump) 9>/a",
            "(flock 9; dump) 9>> /a",
        ] {
            assert_eq!(lock_files(command), ["/a"], "{command}");
        }
        assert_eq!(lock_files("flocks.sh /a; flock"), [""; 0]);
    }
}
