//! Reads the file, and accepts all of its lines or none. A fault in a command fails only its own job.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Permissions;
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::Path;

use command::exit::{Failure, quoted};
use command::output::say;
use crontab::{Fault, Job};

use super::args::Crontab;
use super::line::Line;
use super::{hazards, mail, users};

/// The most jobs of a file. That is half of what a namespace keeps records of.
const JOBS_MAX: usize = 5_000;
/// The most faults that a message lists.
const FAULTS_SHOWN: usize = 10;

pub(super) const REBOOT: &str =
    "@reboot belongs to each machine; leave this line in each machine's own crontab";

pub(super) fn read(args: &Crontab) -> Result<Vec<u8>, Failure> {
    let path = args.file.display();
    let metadata = args.file.metadata().ok();
    // A pipe would be empty at the first reload.
    if !args.check && metadata.as_ref().is_some_and(|it| !it.is_file()) {
        return Err(Failure::usage(format!("{path} is no regular file; save the crontab in one")));
    }
    // `--add-names` corrects the mode of a fresh copy, which comes from the umask.
    let mode =
        metadata.filter(|it| it.is_file() && args.add_names.is_none()).map_or(0, |it| it.mode() & 0o777);
    if mode & 0o022 != 0 {
        return Err(Failure::usage(format!(
            "other users can change {path} (mode {mode:04o}), and so run commands as this user: use chmod go-w"
        )));
    }
    input::file::read(&args.file)
        .map_err(|error| Failure::usage(format!("cannot read {path}: {error}; check the path and the file")))
}

/// Replaces the content in one step, so that a full disk cuts nothing. The file keeps its owner and
/// its symbolic links. Only the owner may write it afterwards.
pub(super) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let path = path.canonicalize()?;
    let old = path.metadata()?;
    let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(&path))?;
    fchown(new.as_file(), Some(old.uid()), Some(old.gid()))?;
    new.as_file().set_permissions(Permissions::from_mode(old.mode() & !0o022))?;
    new.as_file_mut().write_all(bytes)?;
    new.as_file().sync_all()?;
    Ok(new.persist(&path).map(drop)?)
}

pub(super) fn is_reboot(job: &Job) -> bool {
    job.schedule.eq_ignore_ascii_case("@reboot")
}

pub(super) fn decode<'a>(args: &Crontab, bytes: &'a [u8]) -> Result<&'a str, Failure> {
    input::text::read(bytes)
        .map_err(|error| Failure::usage(format!("cannot read {}: {error}", args.file.display())))
}

/// The jobs to run, and the lines that cron's rules refuse. Lists the jobs of other users.
pub(super) fn jobs(args: &Crontab, text: &str) -> Result<(Vec<Job>, Vec<Fault>), Failure> {
    let mut jobs = Vec::new();
    let mut faults = Vec::new();
    for result in crontab::parse(text, args.user.is_some()) {
        match result {
            Ok(Job { line, user: Some(user), .. }) if Some(&user) != args.user.as_ref() => {
                say(format!("line {line} is left out, because its user is {}", quoted(&user)));
            }
            Ok(job) => jobs.push(job),
            Err(fault) => faults.push(fault),
        }
    }
    if jobs.len() > JOBS_MAX {
        let (path, count) = (args.file.display(), jobs.len());
        return Err(Failure::usage(format!(
            "{path} has {count} jobs, and the limit is {JOBS_MAX}; split it"
        )));
    }
    if args.user.is_none() {
        faults.extend(users::find_column(&args.file, &jobs));
    }
    Ok((jobs, faults))
}

/// Checks all jobs, and prints the warnings.
pub(super) fn lines(args: &Crontab, bytes: &[u8]) -> Result<Vec<Line>, Failure> {
    let (jobs, mut faults) = jobs(args, decode(args, bytes)?)?;
    faults.extend(hazards::find(args, &jobs));
    let mut lines = Vec::new();
    let mut numbers = BTreeMap::new();
    for job in jobs {
        let number = job.line;
        if is_reboot(&job) {
            faults.push(Fault { line: number, message: REBOOT.to_owned() });
            continue;
        }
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
    // These stop no other line.
    let own_faults = lines.iter().filter_map(|line| Some((line, *line.argv.as_ref().err()?)));
    if args.check {
        let unmailed = lines.iter().find(|line| mail::named_recipients(line).is_some());
        let unmailed = unmailed.filter(|_| mail::sendmail().is_none()).map(|line| (line, mail::NO_SENDMAIL));
        let all = own_faults.clone().chain(unmailed);
        faults.extend(all.map(|(line, message)| Fault { line: line.number, message: message.to_owned() }));
    }
    refuse(args, faults)?;
    for (line, fault) in own_faults {
        say(format!(
            "error[usage]: each run of job {} in line {} will fail: {fault}",
            quoted(&line.name),
            line.number
        ));
    }
    // A failed copy can leave an empty file.
    if lines.is_empty() {
        let whose = if args.user.is_some() { " of that user" } else { "" };
        let path = args.file.display();
        return Err(Failure::usage(format!("{path} has no job{whose}; add a line, or stop the command")));
    }
    let is_zoned = |line: &&Line| line.job.variables.get("CRON_TZ").is_some_and(|it| !it.is_empty());
    for zone in BTreeSet::from_iter(lines.iter().filter(is_zoned).map(Line::zone)) {
        say(format!("CRON_TZ sets the zone {zone}; Debian's cron ignores it"));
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
