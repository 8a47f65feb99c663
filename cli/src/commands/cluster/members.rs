//! `tenure members`: lists and changes the cluster's membership.

mod invitation;
mod invite;

use std::io::{IsTerminal, stderr, stdin};

use api::calls::{Call, Reply};
use api::wire::{ChangeMembers, Hello, Member, MemberChange, Upgrade, Upgraded};
use clap::{Args, Subcommand};
use command::connect::{AdminArgs, unexpected_reply};
use command::exit::{Exit, Failure};
use command::output::{Format, format_millis, print, print_done, say};
use command::parse;

use crate::pages::report_stale;
use invitation::{DISK_WARNING, is_managed};
use invite::{Invite, invite};

/// List and change the cluster's members.
///
/// Any member accepts these commands. To add a member, invite it, and run `tenure join` on its
/// machine. It starts as an observer, which serves clients but has no vote. Observers become voters
/// two at a time, or by replacing a voter. After `invite --voters` or `--replace`, that is automatic.
///
/// With the PostgreSQL store, a server is a member while it runs. Only list, invite, drain, upgrade
/// and transfer-leadership apply.
#[derive(Debug, Args)]
pub(crate) struct Members {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the members as the leader sees them.
    ///
    /// Columns: MEMBER (its id); ROLE (leader, follower or observer, and whether it is draining);
    /// ADDRESS (for peers); LAG (number of log entries behind the leader); LAST CONTACT (time since
    /// the leader heard from it). A dash means no value. Piped output has `voter` for a follower.
    #[command(alias = "ls")]
    List {
        /// Use the contacted member's local view, which needs no quorum but may be out of date.
        /// LAG and LAST CONTACT show dashes.
        #[arg(long)]
        stale: bool,
        #[command(flatten)]
        admin: AdminArgs,
    },
    Invite(Invite),
    /// Add a member as an observer.
    Add {
        /// The new member's id: 1 or higher, and never used before.
        #[arg(value_parser = parse::member())]
        id: u64,
        /// Its peer address, HOST:PORT.
        address: String,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Promote observers to voters. The number of voters must stay odd and at most 7.
    Promote {
        /// The observers' ids.
        #[arg(required = true, value_parser = parse::member())]
        ids: Vec<u64>,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Remove members. You cannot remove the leader, or a majority of the voters.
    ///
    /// A managed member's disk has the keys of the CAs: erase it, or replace the CAs.
    Remove {
        /// The members' ids.
        #[arg(required = true, value_parser = parse::member())]
        ids: Vec<u64>,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Promote an observer and remove a voter in one step.
    Replace {
        /// The id of the voter to remove.
        #[arg(value_parser = parse::member())]
        old: u64,
        /// The id of the observer to promote.
        #[arg(value_parser = parse::member())]
        new: u64,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Change a member's peer address.
    ///
    /// First stop the member and start it at the new address. The leader connects to that address,
    /// and makes the change only if the expected member responds.
    SetAddress {
        /// The member's id.
        #[arg(value_parser = parse::member())]
        id: u64,
        /// Its new peer address, HOST:PORT.
        address: String,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Move clients and leadership away from a member, before a stop or maintenance.
    ///
    /// The member keeps serving clients that stay, and /readyz reports that it is draining.
    /// Draining continues across restarts until you use --end.
    Drain {
        /// The member's id.
        #[arg(value_parser = parse::member())]
        id: u64,
        /// Stop draining, and return the member to normal service.
        #[arg(long)]
        end: bool,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Make another voter the leader.
    TransferLeadership {
        /// The new leader's id [default: the most up-to-date voter].
        #[arg(value_parser = parse::member())]
        to: Option<u64>,
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Let the cluster make new grants again, before its minute of caution has passed.
    ///
    /// After a restore, a recovery or a failover of PostgreSQL, the cluster may have forgotten a
    /// holder, so it makes no new grant for a minute. Use this only if you know that nothing was
    /// lost, or that all earlier holders have stopped.
    ResumeGrants {
        #[command(flatten)]
        admin: AdminArgs,
    },
    /// Finish an upgrade now, and enable the features of this release. This cannot be undone.
    ///
    /// The cluster does that by itself once all members have run this release for five minutes,
    /// unless one has the setting upgrade.postpone. All members must be running. Afterwards, the
    /// previous release can no longer run the cluster.
    Upgrade {
        /// Do not ask for confirmation. The command asks only on a terminal.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        admin: AdminArgs,
    },
}

impl Members {
    fn request(&self) -> (&AdminArgs, Option<MemberChange>) {
        match &self.command {
            Command::List { admin, .. }
            | Command::Invite(Invite { admin, .. })
            | Command::ResumeGrants { admin }
            | Command::Upgrade { admin, .. } => (admin, None),
            Command::Add { id, address, admin } => {
                (admin, Some(MemberChange::Add { id: *id, address: address.clone() }))
            }
            Command::Promote { ids, admin } => (admin, Some(MemberChange::Promote { ids: ids.clone() })),
            Command::Remove { ids, admin } => (admin, Some(MemberChange::Remove { ids: ids.clone() })),
            Command::Replace { old, new, admin } => {
                (admin, Some(MemberChange::Replace { old: *old, new: *new }))
            }
            Command::SetAddress { id, address, admin } => {
                (admin, Some(MemberChange::SetAddress { id: *id, address: address.clone() }))
            }
            Command::Drain { id, end, admin } => (admin, Some(MemberChange::Drain { id: *id, end: *end })),
            Command::TransferLeadership { to, admin } => {
                (admin, Some(MemberChange::TransferLeadership { to: *to }))
            }
        }
    }
}

pub(crate) fn members(args: &Members) -> Result<Exit, Failure> {
    let (admin, change) = args.request();
    if let Command::Invite(args) = &args.command {
        return invite(args);
    }
    if let Command::Upgrade { yes, .. } = args.command {
        return upgrade(admin, yes);
    }
    if let Command::ResumeGrants { .. } = args.command {
        let call = Call::ResumeGrants(api::wire::ResumeGrants::default());
        admin.cluster.call_with_remedy(call, ". It is safe to repeat this command")?;
        let output = serde_json::json!({"grants_paused": false});
        let rows = [vec!["resumed".to_owned()]];
        print_done(admin.json.format(), &["GRANTS"], &rows, &output, "new grants were resumed")?;
        return Ok(Exit::Done);
    }
    let stale = matches!(args.command, Command::List { stale: true, .. });
    let call = Call::Members(ChangeMembers { change, deadline_ms: None, stale });
    let done = admin.cluster.call_with_remedy(call, ". Check with `tenure members list`");
    let done = done.map_err(|mut failure| {
        if failure.code == api::wire::Code::NoLeader.as_str() && matches!(args.command, Command::List { .. })
        {
            failure.message.push_str("; or use --stale for one member's local view");
        }
        failure
    });
    let Reply::Members(members) = done? else { return Err(unexpected_reply()) };
    let format = admin.json.format();
    let rows: Vec<_> = members.members.iter().map(|member| row(member, format)).collect();
    report_stale(members.stale);
    print(format, &["MEMBER", "ROLE", "ADDRESS", "LAG", "LAST CONTACT"], &rows, &members)?;
    if matches!(args.command, Command::Remove { .. } | Command::Replace { .. }) && is_managed(admin) {
        say(DISK_WARNING);
    }
    Ok(Exit::Done)
}

/// A table agrees with `tenure status`. Scripts rely on `voter` in a pipe.
fn row(member: &Member, format: Format) -> Vec<String> {
    let dash = || "-".to_owned();
    let role = match (member.leads, member.voter) {
        (true, _) => "leader",
        (false, true) if format == Format::Table => "follower",
        (false, true) => "voter",
        (false, false) => "observer",
    };
    let draining = if member.draining { ", draining" } else { "" };
    vec![
        member.id.to_string(),
        format!("{role}{draining}"),
        if member.address.is_empty() { dash() } else { member.address.clone() },
        member.lacks.map_or_else(dash, |lag| lag.to_string()),
        member.heard_ago_ms.map_or_else(dash, format_millis),
    ]
}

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
