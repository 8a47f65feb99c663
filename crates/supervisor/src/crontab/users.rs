//! Files with a column of users, as in /etc/cron.d.

use std::collections::BTreeMap;
use std::path::Path;

use command::exit::{Failure, quoted};
use crontab::{Fault, Job};

/// A word before one of these is a user, even if this machine does not know that user.
const SHELL_WORDS: [&str; 5] = ["cd ", "test -", "[ ", "if ", "command -"];
/// These begin a command, even if this machine has no such program.
const COMMANDS: &str = "builtin cd chronic command doas eval exec flock if ionice nice node perl php python \
     python3 ruby set source sudo time until while";

/// This machine's local users, with their ids.
fn local_users() -> BTreeMap<String, u32> {
    let text = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let users = text.lines().filter_map(|line| {
        let mut fields = line.split(':');
        Some((fields.next()?.to_owned(), fields.nth(1)?.parse().ok()?))
    });
    users.collect()
}

/// The name of the user who runs this command, if that is a local one.
pub(super) fn current_name() -> Option<String> {
    let own = rustix::process::geteuid().as_raw();
    local_users().into_iter().find_map(|(name, id)| (id == own).then_some(name))
}

/// Finds a line that seems to begin with a user. It would fail at each run, or start the wrong program.
pub(super) fn find_column(path: &Path, jobs: &[Job]) -> Option<Fault> {
    let path = std::path::absolute(path).ok()?;
    let is_system_file = path.starts_with("/etc/cron.d") || path == Path::new("/etc/crontab");
    let users = local_users();
    jobs.iter().find_map(|job| {
        let (first, rest) = job.command.split_once([' ', '\t'])?;
        let rest = rest.trim_start();
        let is_name = first.chars().all(|it| it.is_ascii_alphanumeric() || matches!(it, '-' | '_'));
        let precedes_shell = SHELL_WORDS.iter().any(|it| rest.starts_with(it));
        let precedes_program = rest.split_whitespace().take(1).any(|it| it.contains("bin/"));
        let is_likely = is_name
            && !rest.starts_with('-')
            && !COMMANDS.split(' ').any(|it| it == first)
            && match (users.contains_key(first), is_program(first, job)) {
                (true, true) => precedes_shell,
                (true, false) => true,
                (false, true) => false,
                (false, false) => precedes_shell || precedes_program,
            };
        (is_system_file || is_likely).then(|| Fault {
            line: job.line,
            message: format!(
                "{} seems to be a user, as in /etc/cron.d. To run that user's lines, add --user with that name. \
                 If it is a program, write its path",
                quoted(first)
            ),
        })
    })
}

fn is_program(word: &str, job: &Job) -> bool {
    let path = job.variables.get("PATH").map(Into::into).or_else(|| std::env::var_os("PATH"));
    std::env::split_paths(&path.unwrap_or_default()).any(|folder| folder.join(word).is_file())
}

/// Fails if the user's jobs would get another user's rights.
pub(super) fn check_current(user: &str) -> Result<(), Failure> {
    let own = rustix::process::geteuid().as_raw();
    let users = local_users();
    // A directory service may have more users, but root is always local.
    let is_current =
        users.get(user).map_or(!users.values().any(|id| *id == own) && own != 0, |id| *id == own);
    if is_current {
        return Ok(());
    }
    Err(Failure::usage(format!(
        "--user is {}, but this command has the user id {own}, and never switches users; start it as that user",
        quoted(user)
    )))
}
