//! The report of Juju's *dependency engine*, which starts and stops a controller's *workers*.
//!
//! Tenure has no such engine, so each worker stands for the equivalent part of a member:
//!
//! | worker | equivalent |
//! |---|---|
//! | `raft` | the log and elections |
//! | `raft-leader-flag` | whether this member leads |
//! | `raft-clusterer` | membership changes on the leader |
//! | `raft-forwarder` | forwarded requests on the leader |
//! | `lease-clock-updater` | the leader's clock |
//! | `lease-manager` | client requests |
//! | `api-server` | the front ends |

use std::fmt::{self, Write as _};

use lease::Ttl;
use replica::{MemberView, Status, Unavailable};

use crate::yaml_text::YamlText;

const NOT_LEADING: &str = "\"raft-leader-flag\" not set: dependency not available";

/// The data of an engine report. `Display` formats it.
#[derive(Clone, Debug)]
pub struct Engine {
    /// The member's status.
    pub status: Status,
    /// Whether the member is stopping.
    pub is_stopping: bool,
    /// This member's view of the cluster's members.
    pub members: Vec<MemberView>,
    /// The time since the last contact with the leader. The leader reports its last contact with a
    /// quorum.
    pub heard_ago: Option<Ttl>,
    /// When its workers started.
    pub history: History,
    /// The cluster id.
    pub cluster: u128,
    /// The keys and values of the `api-server` section.
    pub api_server: Vec<(&'static str, String)>,
}

/// A member's leadership changes, which give the workers' start times. A worker starts either with
/// the process or when the leadership changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// When the process began.
    pub began: String,
    /// When the member last gained or lost leadership.
    pub changed: String,
    /// How often it gained or lost leadership.
    pub changes: u64,
    /// How often it gained leadership.
    pub leads: u64,
    /// Whether it leads now.
    pub is_leading: bool,
}

/// One worker.
struct Worker<'a> {
    name: &'static str,
    inputs: &'static [&'static str],
    error: Option<String>,
    start_count: u64,
    /// `None` if the worker is stopped.
    started: Option<&'a str>,
    /// The worker's details, as unindented YAML.
    report: String,
}

impl Engine {
    /// The workers, sorted by name as in Juju's output.
    fn workers(&self) -> [Worker<'_>; 7] {
        let began = Some(&*self.history.began);
        let always = |name, inputs, error, report| Worker {
            name,
            inputs,
            error,
            start_count: 1,
            started: began,
            report,
        };
        let flag = Worker {
            start_count: 1 + self.history.changes,
            started: Some(&*self.history.changed),
            ..always("raft-leader-flag", &["raft"], None, String::new())
        };
        [
            always("api-server", &["lease-manager"], None, self.api_server_report()),
            self.of_leader("lease-clock-updater"),
            Worker {
                started: began.filter(|_| self.status.serving),
                ..always("lease-manager", &["raft"], self.unserved(), self.manager_report())
            },
            always("raft", &[], self.disk_trouble(), self.raft_report()),
            self.of_leader("raft-clusterer"),
            self.of_leader("raft-forwarder"),
            flag,
        ]
    }

    /// A worker that only a leader runs.
    fn of_leader(&self, name: &'static str) -> Worker<'_> {
        let leads = self.status.leads;
        Worker {
            name,
            inputs: &["raft", "raft-leader-flag"],
            error: (!leads).then(|| NOT_LEADING.to_owned()),
            start_count: self.history.leads,
            started: leads.then_some(&*self.history.changed),
            report: String::new(),
        }
    }

    /// Why the member is not serving, if it is not.
    fn unserved(&self) -> Option<String> {
        let why = self.status.trouble.unwrap_or(Unavailable::NoLeader);
        (!self.status.serving).then(|| why.to_string())
    }

    fn disk_trouble(&self) -> Option<String> {
        let of_disk = |why: &Unavailable| matches!(why, Unavailable::DiskFull | Unavailable::DiskStalled);
        self.status.trouble.filter(of_disk).map(|why| why.to_string())
    }

    fn raft_report(&self) -> String {
        let mut text = String::new();
        // Writing to a String cannot fail.
        let _ = self.write_raft(&mut text);
        text
    }

    fn write_raft(&self, text: &mut String) -> fmt::Result {
        let Status { leader, applied, last, .. } = self.status;
        writeln!(text, "cluster-config:\n  servers:{}", if self.members.is_empty() { " {}" } else { "" })?;
        for member in &self.members {
            let suffrage = if member.is_voter { "Voter" } else { "Nonvoter" };
            writeln!(text, "    \"{}\":\n      address: {}", member.id, YamlText(&member.address))?;
            writeln!(text, "      suffrage: {suffrage}")?;
        }
        writeln!(text, "index:\n  applied: {applied}\n  last: {last}")?;
        if let (false, Some(ago)) = (self.status.leads, self.heard_ago) {
            writeln!(text, "last-contact: {}", Age(ago))?;
        }
        let address = self.members.iter().find(|member| Some(member.id) == leader).map(|it| &*it.address);
        writeln!(text, "leader: {}", YamlText(address.unwrap_or_default()))?;
        writeln!(text, "state: {}", self.raft_state())
    }

    fn raft_state(&self) -> &'static str {
        let Status { member, leads, leader, .. } = self.status;
        let votes = self.members.iter().any(|it| it.id == member && it.is_voter);
        match (self.is_stopping, leads, leader) {
            (true, ..) => "Shutdown",
            (_, true, _) => "Leader",
            // Elected, but not yet serving.
            (_, _, Some(leader)) if leader == member => "Candidate",
            (_, _, None) if votes => "Candidate",
            _ => "Follower",
        }
    }

    /// `outstanding-expires` is always 0, because a lease expires when a log entry is applied.
    fn manager_report(&self) -> String {
        let uuid = crate::juju_uuid(self.cluster);
        let claims = self.status.queued;
        format!("entity-uuid: {uuid}\noutstanding-claims: {claims}\noutstanding-expires: 0\n")
    }

    fn api_server_report(&self) -> String {
        self.api_server.iter().fold(String::new(), |text, (key, value)| format!("{text}{key}: {value}\n"))
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Dependency Engine Report\n\nmanifolds:\n")?;
        self.workers().iter().try_for_each(|worker| worker.fmt(f))?;
        writeln!(f, "state: {}", if self.is_stopping { "stopping" } else { "started" })
    }
}

impl fmt::Display for Worker<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "  {}:", self.name)?;
        if let Some(error) = &self.error {
            writeln!(f, "    error: {}", YamlText(error))?;
        }
        match self.inputs {
            [] => f.write_str("    inputs: []\n")?,
            inputs => {
                f.write_str("    inputs:\n")?;
                inputs.iter().try_for_each(|input| writeln!(f, "    - {input}"))?;
            }
        }
        if !self.report.is_empty() {
            f.write_str("    report:\n")?;
            self.report.lines().try_for_each(|line| writeln!(f, "      {line}"))?;
        }
        if self.start_count > 0 {
            writeln!(f, "    start-count: {}", self.start_count)?;
        }
        match self.started {
            Some(started) => writeln!(f, "    started: {}\n    state: started", YamlText(started)),
            None => f.write_str("    state: stopped\n"),
        }
    }
}

/// Displays an age, such as `2 minutes ago`.
struct Age(Ttl);

impl fmt::Display for Age {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.0.as_millis() / 1_000;
        let (count, unit) = match seconds {
            0 => return f.write_str("now"),
            1..60 => (seconds, "second"),
            60..3_600 => (seconds / 60, "minute"),
            _ => (seconds / 3_600, "hour"),
        };
        write!(f, "{count} {unit}{} ago", if count == 1 { "" } else { "s" })
    }
}

#[cfg(test)]
pub(super) mod tests;
