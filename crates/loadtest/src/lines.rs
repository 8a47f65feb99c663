//! Formats events as the article's tool printed them. Pure.
//!
//! ```text
//!     3.058s claimed  a1601/0 in 1.652s
//!    93.596s extended a0702/0 held for 1m30s in 47ms
//!   703.082s lost     a2801/1 after 11m39s in 1m31.99s
//! ```
//!
//! The first column is the time since the start of the run. Hold times are rounded to seconds, and
//! latencies to milliseconds. Errors go to stderr. Timeouts go to both stdout and stderr.

use std::time::Duration;

use input::duration::GoDuration;

use crate::history::{Call, Event, EventKind, Nanos};
use crate::workload::{Pace, lease_of, millis};

/// The verbosity of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Short lines, without denials and waits.
    Quiet,
    /// A sentence for every event.
    Verbose,
}

/// A line of output and its destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum OutputLine {
    /// On stdout.
    Out(String),
    /// On stderr.
    Err(String),
    /// On both.
    Both(String),
}

/// Turns events into lines.
pub(crate) struct Writer {
    /// The verbosity.
    pub(crate) style: Style,
    /// The holders' names, by number.
    pub holders: Vec<String>,
    /// The timing parameters.
    pub pace: Pace,
    /// When the run started.
    pub start: Nanos,
}

impl Writer {
    /// Formats an event, unless the style omits it.
    pub(crate) fn line(&self, event: &Event) -> Option<OutputLine> {
        let holder = self.holders.get(event.holder as usize)?;
        let since = self.pace.nominal(event.at.since(self.start));
        let text = match self.style {
            Style::Quiet => self.quiet(holder, &event.kind),
            Style::Verbose => self.verbose(holder, &event.kind),
        };
        let stamp = stamp(since);
        match text {
            Some(text) => Some(OutputLine::Out(format!("{stamp} {text}"))),
            None => error_line(holder, &event.kind, event.holder, &stamp),
        }
    }

    fn quiet(&self, holder: &str, kind: &EventKind) -> Option<String> {
        Some(match kind {
            EventKind::Connected { took, pid, number } => connected(holder, *took, *pid, *number),
            EventKind::Claimed { took, .. } => format!("claimed  {holder} in {}", millis(*took)),
            EventKind::Extended { held, took, .. } => {
                format!("extended {holder} held for {} in {}", self.held(*held), millis(*took))
            }
            EventKind::Lost { held, took } => {
                format!("lost     {holder} after {} in {}", self.held(*held), millis(*took))
            }
            _ => return None,
        })
    }

    fn verbose(&self, holder: &str, kind: &EventKind) -> Option<String> {
        let subject = format!("\"{}\" for \"{holder}\"", lease_of(holder));
        let claim_time = GoDuration::from(self.pace.claim_time);
        let renew_time = GoDuration::from(self.pace.renew_time);
        Some(match kind {
            EventKind::Connected { took, pid, number } => connected(holder, *took, *pid, *number),
            EventKind::Claimed { took, .. } => format!(
                "claimed leadership of {subject} for {claim_time} in {}, renewing after {renew_time}",
                millis(*took)
            ),
            EventKind::Extended { held, took, .. } => format!(
                "extended leadership of {subject} for {claim_time} in {}, held for {}, renewing after {renew_time}",
                millis(*took),
                self.held(*held)
            ),
            EventKind::Lost { held, took } => format!(
                "lost leadership of {subject} after {} in {}, blocking until released",
                self.held(*held),
                millis(*took)
            ),
            EventKind::Denied { took } => {
                format!("claim of {subject} denied in {}, blocking until released", millis(*took))
            }
            EventKind::Waited { took } => {
                format!("blocking of {subject} returned after {}, attempting to claim", millis(*took))
            }
            _ => return None,
        })
    }

    fn held(&self, real: Duration) -> GoDuration {
        GoDuration::from(self.pace.nominal(real)).to_secs()
    }
}

/// Formats the first column: seconds with three decimals, padded to nine characters.
fn stamp(since: Duration) -> String {
    let millis = millis(since).as_nanos() / 1_000_000;
    format!("{:>9}s", format!("{}.{:03}", millis / 1_000, millis % 1_000))
}

fn connected(holder: &str, took: Duration, pid: u32, number: u32) -> String {
    format!("connected [{pid:5}] {number:4} {holder} in {}", millis(took))
}

fn error_line(holder: &str, kind: &EventKind, number: u32, stamp: &str) -> Option<OutputLine> {
    let subject = format!("\"{}\" for \"{holder}\"", lease_of(holder));
    match kind {
        EventKind::ConnectFailed { to, why } => {
            Some(OutputLine::Err(format!("{number} failed to connect to {to} (retrying): {why}")))
        }
        EventKind::Invalid { why } => Some(OutputLine::Err(format!("{stamp} {subject}: {why}"))),
        EventKind::Disconnected => {
            Some(OutputLine::Err(format!("{stamp} connection of {holder} lost, connecting again")))
        }
        EventKind::Failed { call: Call::Wait, took, why } => Some(OutputLine::Err(format!(
            "{stamp} blocking for leadership of {subject} failed in {} with {why}",
            millis(*took)
        ))),
        EventKind::Failed { call, took, why } => Some(OutputLine::Err(format!(
            "{stamp} {} of {subject} failed in {}: {why}",
            call_name(*call),
            millis(*took)
        ))),
        EventKind::TimedOut { call, took, why } => Some(OutputLine::Both(format!(
            "{stamp} {} of {subject} timed out in {}, retrying: {why}",
            call_name(*call),
            millis(*took)
        ))),
        _ => None,
    }
}

fn call_name(call: Call) -> &'static str {
    match call {
        Call::Claim => "claim",
        Call::Extend => "extend",
        Call::Wait => "blocking",
    }
}

#[cfg(test)]
mod tests;
