//! `tenure crontab`: runs each line of a crontab once in the fleet, as `tenure run --repeat` would.
//!
//! ```text
//!   FILE ─▶ file ─▶ a Line for each job ─▶ scheduler ─▶ a task for each line ─▶ child
//!            │                              │            starts its runs         `tenure run`
//!            └ options, users               └ troubles                           └ mail
//! ```
//!
//! This process only starts the attempts, on one session. A run owns its whole process, and kills all
//! its descendants at its end. So each granted attempt gets a child, which dies with this process.

mod args;
mod child;
mod file;
mod hazards;
mod line;
mod mail;
mod options;
mod scheduler;
mod troubles;
mod users;

use command::exit::{Exit, Failure};
use command::output::{print, say, utc};
use serde::Serialize;

use super::run::wall_ms;

pub use args::Crontab;

/// A row of `--check`.
#[derive(Serialize)]
struct NextRun<'a> {
    name: &'a str,
    line: usize,
    zone: &'a str,
    #[serde(flatten)]
    next: Option<api::wire::Occurrence>,
}

/// Runs `tenure crontab`.
pub fn crontab(args: &Crontab) -> Result<Exit, Failure> {
    args.cluster.check_namespace()?;
    if let Some(zone) = &args.zone {
        schedule::Schedule::parse("@daily", zone)?;
    }
    let bytes = file::read(args)?;
    if let Some(prefix) = &args.add_names {
        return add_names(args, &bytes, prefix);
    }
    let lines = file::lines(args, &bytes)?;
    if args.check {
        return check(args, &lines);
    }
    if let Some(user) = &args.user {
        users::check_current(user)?;
    }
    scheduler::run(args, bytes, lines)
}

fn add_names(args: &Crontab, bytes: &[u8], prefix: &str) -> Result<Exit, Failure> {
    let text = file::decode(args, bytes)?;
    let (jobs, faults) = file::jobs(args, text)?;
    file::refuse(args, faults)?;
    let (reboots, jobs): (Vec<_>, _) = jobs.into_iter().partition(file::is_reboot);
    for job in reboots {
        say(format!("line {}: {}", job.line, file::REBOOT));
    }
    let byte_order_mark = &bytes[..bytes.len() - text.len()];
    let named = crontab::with_names(text, &jobs, prefix.trim_end_matches('/'));
    let path = args.file.display();
    file::replace(&args.file, &[byte_order_mark, named.as_bytes()].concat()).map_err(|error| {
        Failure::usage(format!(
            "cannot write {path}: {error}. It is unchanged; use a copy in a folder that you own"
        ))
    })?;
    let count = jobs.iter().filter(|job| job.comment.is_none()).count();
    say(format!("names added to {path}: {count}. Improve them now: once the file runs, keep its names"));
    Ok(Exit::Done)
}

fn check(args: &Crontab, lines: &[line::Line]) -> Result<Exit, Failure> {
    let mut runs = Vec::new();
    for line in lines {
        let next = line.schedule.after(wall_ms()).next();
        runs.push(NextRun { name: &line.name, line: line.number, zone: line.zone(), next });
    }
    let row = |run: &NextRun<'_>| {
        let (key, time) = match &run.next {
            Some(next) => (next.key.clone(), utc(next.scheduled_at_ms)),
            None => ("on request".to_owned(), "-".to_owned()),
        };
        vec![run.name.to_owned(), run.line.to_string(), key, run.zone.to_owned(), time]
    };
    let rows: Vec<_> = runs.iter().map(row).collect();
    print(args.json.format(), &["NAME", "LINE", "NEXT RUN", "ZONE", "TIME"], &rows, &runs)?;
    Ok(Exit::Done)
}
