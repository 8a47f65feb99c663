//! Encodes an agent's requests and decodes the responses.
//!
//! ```text
//!  ▶ {"request-id":3,"type":"LeadershipService","version":2,"request":"ClaimLeadership",…}
//!  ◀ {"request-id":3,"response":{"results":[{}]}}                  success
//!  ◀ {"request-id":3,"response":{"results":[{"error":{…}}]}}       this claim failed
//!  ◀ {"request-id":3,"error":"…","error-code":"…","response":{}}   the whole call failed
//! ```
//!
//! Juju guarantees that a *denied* claim was not granted. It makes no such promise for other
//! errors.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value, json};

use super::Login;

/// Juju's message if another unit holds the lease.
const DENIED: &str = "leadership claim denied";
/// The code of a retryable error.
const TRY_AGAIN: &str = "try again";
/// The codes of permanent errors.
const PERMANENT: [&str; 5] =
    ["unauthorized access", "not implemented", "model not found", "not supported", "not provisioned"];
/// The message of the only permanent error without a code.
const INVALID_DURATION: &str = "invalid duration";

/// An agent's request.
#[derive(Clone, Debug)]
pub enum Request {
    /// Logs in.
    Login(Login),
    /// Claims or extends a leadership.
    Claim {
        /// The unit that wants to lead.
        unit: String,
        /// The duration of the lease.
        duration: Duration,
    },
    /// Waits until an application has no leader.
    Block {
        /// The application's name.
        application: String,
    },
    /// Keeps the connection alive.
    Ping,
}

impl Request {
    /// The request's text.
    pub fn text(&self, id: u64) -> String {
        let (facade, version, method, params) = match self {
            Request::Login(login) => ("Admin", 3, "Login", credentials(login)),
            Request::Claim { unit, duration } => {
                ("LeadershipService", 2, "ClaimLeadership", claim(unit, *duration))
            }
            Request::Block { application } => {
                ("LeadershipService", 2, "BlockUntilLeadershipReleased", json!({ "Name": application }))
            }
            Request::Ping => ("Pinger", 1, "Ping", json!({})),
        };
        json!({ "request-id": id, "type": facade, "version": version, "request": method, "params": params })
            .to_string()
    }
}

fn credentials(login: &Login) -> Value {
    json!({
        "auth-tag": unit_tag(&login.unit),
        "credentials": login.password,
        "nonce": "",
        "macaroons": null,
        "cli-args": "",
        "user-data": "",
    })
}

fn claim(unit: &str, duration: Duration) -> Value {
    let application = unit.rsplit_once('/').map_or(unit, |(application, _)| application);
    json!({ "params": [{
        "application-tag": format!("application-{application}"),
        "unit-tag": unit_tag(unit),
        "duration": duration.as_secs_f64(),
    }] })
}

/// `ubuntu-lite/0` as a tag: `unit-ubuntu-lite-0`.
fn unit_tag(unit: &str) -> String {
    match unit.rsplit_once('/') {
        Some((application, number)) => format!("unit-{application}-{number}"),
        None => format!("unit-{unit}"),
    }
}

/// A response from the server.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Frame {
    /// Which request it answers.
    pub request_id: u64,
    error: String,
    error_code: String,
    response: Response,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
struct Response {
    results: Vec<ResultItem>,
    error: Option<Fault>,
    model_tag: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ResultItem {
    error: Option<Fault>,
}

/// An error in Juju's format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, thiserror::Error)]
#[serde(default)]
#[error("{message}")]
pub struct Fault {
    message: String,
    code: String,
}

/// What a failed request means for the agent. Each text describes the cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Another unit holds the lease.
    Denied,
    /// Nothing was done, and a retry may succeed.
    TryAgain(String),
    /// Nothing was done, and a retry will fail too.
    Invalid(String),
    /// The request may have taken effect.
    Unknown(String),
    /// The connection was lost. The request may have taken effect.
    Disconnected(String),
}

impl Frame {
    /// Checks that the call and its first item succeeded.
    ///
    /// # Errors
    /// The server's error.
    pub fn done(self) -> Result<(), Fault> {
        if !self.error.is_empty() || !self.error_code.is_empty() {
            return Err(Fault { message: self.error, code: self.error_code });
        }
        let of_item = self.response.results.into_iter().next().and_then(|answer| answer.error);
        of_item.or(self.response.error).map_or(Ok(()), Err)
    }

    /// Checks that the claim was granted, which requires exactly one result without an error.
    ///
    /// # Errors
    /// The server's error, or a wrong number of results.
    pub fn granted(self) -> Result<(), Fault> {
        let count = self.response.results.len();
        self.done()?;
        match count {
            1 => Ok(()),
            count => {
                let message = format!("the response to a claim has {count} results instead of one");
                Err(Fault { message, code: String::new() })
            }
        }
    }

    /// Checks that the login succeeded for this model.
    ///
    /// # Errors
    /// The server's error, or a different model.
    pub fn logged_in(mut self, model: &str) -> Result<(), Fault> {
        let tag = self.response.model_tag.take();
        self.done()?;
        match tag {
            Some(tag) if tag == format!("model-{model}") => Ok(()),
            tag => Err(Fault {
                message: format!("logged in to the wrong model: {}", tag.as_deref().unwrap_or("(no tag)")),
                code: PERMANENT[2].to_owned(),
            }),
        }
    }
}

impl Fault {
    /// Whether the request may be retried later.
    pub fn is_try_again(&self) -> bool {
        self.code == TRY_AGAIN
    }

    /// What the error means for the agent.
    pub fn classify(self) -> Failure {
        let why = self.to_string();
        match () {
            () if self.message == DENIED => Failure::Denied,
            () if self.is_try_again() => Failure::TryAgain(why),
            () if PERMANENT.contains(&&*self.code) || self.message == INVALID_DURATION => {
                Failure::Invalid(why)
            }
            // This includes `lease operation timed out`, which may still take effect.
            () => Failure::Unknown(why),
        }
    }
}

#[cfg(test)]
mod tests;
