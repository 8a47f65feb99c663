//! `tenure members upgrade`: raises the cluster version at once.

use std::io::{IsTerminal, stderr, stdin};

use api::calls::{Call, Reply};
use api::wire::{Hello, Upgrade, Upgraded};

use crate::connect::{AdminArgs, unexpected_reply};
use crate::exit::{Exit, Failure};
use crate::output::{print_done, say};

/// Raises the cluster version to the highest that the contacted member supports.
pub(crate) fn upgrade(admin: &AdminArgs, is_confirmed: bool) -> Result<Exit, Failure> {
    let (current, newest) = versions(admin)?;
    let upgraded = if current >= newest {
        say(format!(
            "the cluster is already at version {current}, the newest that the contacted member supports; nothing was changed"
        ));
        Upgraded { cluster_version: current }
    } else {
        say(format!(
            "warning: raising the cluster version from {current} to {newest} cannot be undone. Earlier \
             releases of Tenure can then no longer run this cluster or read its data"
        ));
        if !is_confirmed && stdin().is_terminal() && stderr().is_terminal() {
            confirm()?;
        }
        let call = Call::Upgrade(Upgrade { to: Some(newest), deadline_ms: None });
        let reply = admin.cluster.call_with_remedy(call, ". It is safe to repeat this command")?;
        let Reply::Upgraded(upgraded) = reply else { return Err(unexpected_reply()) };
        upgraded
    };
    let version = upgraded.cluster_version.to_string();
    let summary = format!("the cluster is at version {version}");
    print_done(admin.json.format(), &["CLUSTER VERSION"], &[vec![version]], &upgraded, &summary)?;
    Ok(Exit::Done)
}

/// The cluster's version, and the highest version that the contacted member supports.
fn versions(admin: &AdminArgs) -> Result<(u32, u32), Failure> {
    let hello = Call::Hello(Hello { version: api::VERSION, ..Hello::default() });
    let Reply::Welcome(welcome) = admin.cluster.call(hello)? else { return Err(unexpected_reply()) };
    welcome.cluster_version.zip(welcome.cluster_version_max).ok_or_else(unexpected_reply)
}

fn confirm() -> Result<(), Failure> {
    say("Continue? [y/N]");
    let mut answer = String::new();
    if stdin().read_line(&mut answer).is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
    {
        Ok(())
    } else {
        Err(Failure::new(Exit::Refused, "refused", "the upgrade was not confirmed; nothing was changed"))
    }
}
