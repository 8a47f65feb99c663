//! Tells the program what happens to its session, through callbacks, shared state and warnings.

use std::time::Duration;

use api::calls::ServerFrame;
use api::wire::Push;

use super::Task;
use crate::ConnectionEvent;
use crate::machine::LinkId;
use crate::machine::steps::Input;
use crate::warning::warn_at_most_every;

/// Thousands of sessions in one process may leave the same member.
const SILENCE_WARNING_INTERVAL: Duration = Duration::from_secs(20);
const REST_WARNING_INTERVAL: Duration = Duration::from_secs(60);

impl Task {
    /// Warns if a resting session is sent away again. Its waiting calls have no error to report.
    pub(super) fn report_going(&self, input: &Input) {
        if let Input::Answer { frame: ServerFrame { push: Some(Push::Going(going)), .. }, .. } = input
            && self.machine.is_resting()
        {
            let message = format!("every member turns this client away: {}", going.why);
            warn_at_most_every(REST_WARNING_INTERVAL, &message);
        }
    }

    pub(super) fn report_connected(&mut self, link: LinkId) {
        if let Some(silent) = self.machine.take_silent_endpoint() {
            let message = format!("{silent} is silent, so its calls have moved to another connection");
            warn_at_most_every(SILENCE_WARNING_INTERVAL, &message);
        }
        let transport = self.transports.iter().find(|transport| transport.id == link);
        if let (Some(callback), Some(transport)) = (&self.on_link, transport) {
            callback(ConnectionEvent::Reached { endpoint: &transport.endpoint.to_string() });
        }
    }

    /// Publishes the session's cluster id, and reports endpoints of other clusters.
    pub(super) fn take_cluster(&mut self) {
        if let Some(cluster) = self.machine.cluster() {
            self.mailbox.set_cluster(cluster);
        }
        while let Some(foreign) = self.machine.take_foreign() {
            tracing::warn!("{foreign}");
            if let Some(callback) = &self.on_foreign {
                callback(&foreign);
            }
        }
    }

    /// Records why an extend fails, for the message of a later loss. Call this before the step.
    pub(super) fn report_extend_failures(&self, input: &Input) {
        for (token, failure) in self.machine.extend_failures(input) {
            if let Some(validity) = self.mailbox.validity(token) {
                validity.set_extend_failure(failure);
            }
        }
    }
}
