//! Reads the file, and accepts all of its lines or none.

use std::collections::{BTreeMap, BTreeSet};

use crontab::{Fault, Job};

use super::args::Crontab;
use super::line::Line;
use super::{hazards, users};
use crate::exit::{Failure, quoted};
use crate::output::say;

/// The most jobs of a file. That is half of what a namespace keeps records of.
const JOBS_MAX: usize = 5_000;
/// The most faults that a message lists.
const FAULTS_SHOWN: usize = 10;

pub(super) fn read(args: &Crontab) -> Result<Vec<u8>, Failure> {
    let path = args.file.display();
    // A pipe would be empty at the first reload.
    if !args.check && args.file.metadata().is_ok_and(|it| !it.is_file()) {
        return Err(Failure::usage(format!("{path} is no regular file; save the crontab in one")));
    }
    input::file::read(&args.file)
        .map_err(|error| Failure::usage(format!("cannot read {path}: {error}; check the path and the file")))
}

pub(super) fn decode<'a>(args: &Crontab, bytes: &'a [u8]) -> Result<&'a str, Failure> {
    input::text::read(bytes)
        .map_err(|error| Failure::usage(format!("cannot read {}: {error}", args.file.display())))
}

/// The jobs to run, and the lines that cron's rules refuse. Lists the jobs of other users.
pub(super) fn jobs(args: &Crontab, text: &str) -> (Vec<Job>, Vec<Fault>) {
    let mut jobs = Vec::new();
    let mut faults = Vec::new();
    for result in crontab::parse(text, args.user.is_some()) {
        match result {
            Ok(Job { line, user: Some(user), .. }) if Some(&user) != args.user.as_ref() => {
                say(format!("line {line} is left out, because its user is {}", quoted(&user)));
            }
            Ok(job) if job.schedule.eq_ignore_ascii_case("@reboot") => faults.push(Fault {
                line: job.line,
                message: "@reboot belongs to each machine; leave this line in each machine's own crontab"
                    .into(),
            }),
            Ok(job) => jobs.push(job),
            Err(fault) => faults.push(fault),
        }
    }
    if args.user.is_none() {
        faults.extend(users::find_column(&args.file, &jobs));
    }
    (jobs, faults)
}

/// Checks all jobs, and prints the warnings.
pub(super) fn lines(args: &Crontab, bytes: &[u8]) -> Result<Vec<Line>, Failure> {
    let (jobs, mut faults) = jobs(args, decode(args, bytes)?);
    if jobs.len() > JOBS_MAX {
        let (path, count) = (args.file.display(), jobs.len());
        return Err(Failure::usage(format!(
            "{path} has {count} jobs, and the limit is {JOBS_MAX}; split it"
        )));
    }
    faults.extend(hazards::find(args, &jobs));
    let mut lines = Vec::new();
    let mut numbers = BTreeMap::new();
    for job in jobs {
        let number = job.line;
        match Line::of(args, job) {
            Ok(line) => {
                if let Some(first) = numbers.insert(line.name.clone(), number) {
                    let name = quoted(&line.name);
                    let message = format!("line {first} has the name {name} too; give each line its own");
                    faults.push(Fault { line: number, message });
                }
                lines.push(line);
            }
            Err(failure) => faults.push(Fault { line: number, message: failure.message }),
        }
    }
    refuse(args, faults)?;
    // A failed copy can leave an empty file.
    if lines.is_empty() {
        let whose = if args.user.is_some() { " of that user" } else { "" };
        let path = args.file.display();
        return Err(Failure::usage(format!("{path} has no job{whose}; add a line, or stop the command")));
    }
    for notice in lines.iter().flat_map(notices).collect::<BTreeSet<_>>() {
        say(notice);
    }
    Ok(lines)
}

/// Fails if there is a fault. Lines with the same fault share one message.
pub(super) fn refuse(args: &Crontab, mut faults: Vec<Fault>) -> Result<(), Failure> {
    faults.sort_by_key(|fault| fault.line);
    let mut counts = BTreeMap::<&str, usize>::new();
    let mut firsts = Vec::new();
    for fault in &faults {
        let count = counts.entry(&fault.message).or_default();
        firsts.extend((*count == 0).then_some(fault));
        *count += 1;
    }
    let mut message = format!("the file {} is refused:", args.file.display());
    for fault in firsts.iter().take(FAULTS_SHOWN) {
        let more = counts[fault.message.as_str()] - 1;
        let more = if more > 0 { format!(" (and {more} more)") } else { String::new() };
        message += &format!("\n  line {}{more}: {}", fault.line, fault.message);
    }
    if faults.is_empty() { Ok(()) } else { Err(Failure::usage(message)) }
}

/// What cron on one machine would do differently with this line.
fn notices(line: &Line) -> Vec<String> {
    let mut notices = Vec::new();
    for (name, _) in line.job.variables.iter().filter(|(_, value)| !value.is_empty()) {
        match name.as_str() {
            "MAILTO" => notices.push(
                "warning: MAILTO has no effect. This command prints the jobs' output, and a failed job raises an \
                 alert"
                    .to_owned(),
            ),
            "CRON_TZ" => notices.push(format!("CRON_TZ sets the zone {}; Debian's cron ignores it", line.zone())),
            _ => {}
        }
    }
    notices
}
