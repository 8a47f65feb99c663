//! What `init`, `join` and `restore` share: they start the service, and check their options.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use command::exit::{Exit, Failure};
use command::output::say;
use command::shell::quoted_path;
use input::duration::GoDuration;
use member::setup::existing::ExistingMember;
use member::setup::init::SYSTEM_FOLDER;

pub(super) const START_SERVICE: &str = "systemctl enable --now tenure";
/// The least time that a member gets to catch up with its cluster.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// The command line that starts the member in `folder`.
pub(super) fn start_command(folder: &Path, is_system: bool) -> String {
    if is_system {
        START_SERVICE.to_owned()
    } else {
        format!("tenure serve --config {}", quoted_path(&folder.join("tenure.toml")))
    }
}

/// Runs [`START_SERVICE`].
pub(super) fn start() -> Result<Exit, Failure> {
    let status = Command::new("systemctl").args(START_SERVICE.split(' ').skip(1)).status();
    if status.as_ref().is_ok_and(|status| status.success()) {
        return Ok(Exit::Done);
    }
    let cause = status.map_or_else(|error| error.to_string(), |status| status.to_string());
    Err(Failure::unavailable(format!(
        "the member is installed, but `{START_SERVICE}` failed ({cause}): see `journalctl -u tenure`"
    )))
}

/// Whether [`START_SERVICE`] would change nothing.
pub(super) fn is_started() -> bool {
    let holds = |query| Command::new("systemctl").args([query, "--quiet", "tenure"]).status();
    ["is-enabled", "is-active"].into_iter().all(|query| holds(query).is_ok_and(|status| status.success()))
}

/// Starts a managed member unless it runs, and waits until it is ready.
pub(super) fn start_and_wait(patience: Duration) -> Result<Exit, Failure> {
    if !is_started() {
        start()?;
    }
    let timeout = patience.max(READY_WITHIN);
    let member = ExistingMember::in_folder(Path::new(SYSTEM_FOLDER));
    let member = member.ok_or_else(|| "its files are incomplete".to_owned());
    member.and_then(|member| member.wait_until_ready(timeout)).map_err(|cause| {
        Failure::unavailable(format!(
            "the member is installed and started, but not ready after {} ({cause}): see `tenure status` and \
             `journalctl -u tenure`",
            GoDuration::from(timeout)
        ))
    })?;
    say("the member is ready");
    Ok(Exit::Done)
}

/// Warns of names that are valid for Tenure, but not for all its clients.
pub(super) fn warn_of_underscores(hosts: &[impl ToString]) {
    for host in hosts.iter().map(ToString::to_string).filter(|host| host.contains('_')) {
        say(format!(
            "warning: Java refuses TLS to {host}, because of the underscore. Java clients need another name"
        ));
    }
}

/// For `--if-needed`: checks the member in `folder`. Each option comes with whether the member agrees with it.
pub(super) fn check_existing(folder: &Path, options: &[(&str, bool)]) -> Result<(), Failure> {
    let folder = folder.display();
    if let Some((option, _)) = options.iter().find(|(_, agrees)| !agrees) {
        let message = format!(
            "{folder} has a member that was set up with another {option}. Nothing was changed: correct the option, \
             or remove that member"
        );
        return Err(Failure::new(Exit::Refused, "members", message));
    }
    say(format!("{folder} has this member already"));
    Ok(())
}
