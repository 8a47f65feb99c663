//! The state of a connection: its model, its login and its ping timeout.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use lease::{Quoted, Role};

use super::errors::Error;
use super::secretary::{Space, Uuids};
use super::service::Service;
use super::tags::Tag;

/// The longest `host:port` that a connection stores for its login response.
const HOST_BYTES_MAX: usize = 253 + 6;

/// The settings that all connections share.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// Lets any agent claim for any holder. Only for load tests.
    pub any_holder: bool,
    /// How long a client may take to log in, and how long an agent may go without a ping.
    pub ping_timeout: Duration,
}

/// What the URL's path selects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Home {
    /// The controller, without a model.
    Controller,
    /// A model's UUID. There is no list of models: a model exists if a client can log in to it.
    Model(String),
    /// An invalid UUID, quoted for use in messages.
    Unknown(String),
}

/// The state of one connection, shared by its task and its calls in flight.
pub struct Connection<S: Service> {
    /// The service that executes this connection's calls.
    pub service: S,
    pub(super) settings: Settings,
    pub(super) home: Home,
    /// The controller's UUID, which is the cluster id.
    pub(super) controller: String,
    /// The host and port that the client used to reach this member.
    pub(super) host: Option<String>,
    standing: Mutex<Standing<S>>,
}

struct Standing<S: Service> {
    login: Login<S>,
    /// The time of the last connect, successful or throttled login, or ping.
    pinged: Instant,
}

enum Login<S: Service> {
    None,
    UnderWay,
    Done(Arc<Known<S>>),
}

/// The entity that logged in.
pub(super) struct Known<S: Service> {
    pub(super) tag: Tag,
    pub(super) caller: S::Caller,
    pub(super) role: Role,
}

impl<S: Service> Connection<S> {
    /// A connection that has not logged in. `model` is from the URL's path, and `host` is the
    /// `Host` header.
    pub fn new(
        service: S,
        settings: Settings,
        cluster: u128,
        model: Option<String>,
        host: Option<&str>,
    ) -> Self {
        let home = match model {
            None => Home::Controller,
            Some(uuid) if api::is_model_uuid(&uuid) => Home::Model(uuid),
            Some(other) => Home::Unknown(Quoted(&other).to_string()),
        };
        Self {
            service,
            settings,
            home,
            controller: api::juju_uuid(cluster),
            host: host.filter(|host| host.len() <= HOST_BYTES_MAX).map(str::to_owned),
            standing: Mutex::new(Standing { login: Login::None, pinged: Instant::now() }),
        }
    }

    fn standing(&self) -> MutexGuard<'_, Standing<S>> {
        self.standing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The entity that logged in, if any.
    pub(super) fn known(&self) -> Option<Arc<Known<S>>> {
        match &self.standing().login {
            Login::Done(known) => Some(Arc::clone(known)),
            Login::None | Login::UnderWay => None,
        }
    }

    /// Starts a login. Fails if one is in progress or has succeeded.
    pub(super) fn begin_login(&self) -> Result<(), Error> {
        let mut standing = self.standing();
        match standing.login {
            Login::None => {
                standing.login = Login::UnderWay;
                Ok(())
            }
            Login::UnderWay | Login::Done(_) => Err(Error::plain("already logged in")),
        }
    }

    /// Completes the login. After `None`, the client may try again.
    pub(super) fn end_login(&self, known: Option<Known<S>>) {
        let mut standing = self.standing();
        standing.login = match known {
            Some(known) => {
                standing.pinged = Instant::now();
                Login::Done(Arc::new(known))
            }
            None => Login::None,
        };
    }

    /// Restarts the ping timeout.
    pub(super) fn ping(&self) {
        self.standing().pinged = Instant::now();
    }

    /// When the ping timeout expires. Logged-in users have no timeout.
    pub fn deadline(&self) -> Option<Instant> {
        let standing = self.standing();
        match &standing.login {
            Login::Done(known) if matches!(known.tag, Tag::User(_)) => None,
            _ => Some(standing.pinged + self.settings.ping_timeout),
        }
    }

    /// The UUID of the connection's model.
    pub(super) fn model(&self) -> Option<&str> {
        match &self.home {
            Home::Model(uuid) => Some(uuid),
            Home::Controller | Home::Unknown(_) => None,
        }
    }

    /// The names that a singular lease may have here.
    pub(super) fn uuids(&self) -> Uuids<'_> {
        Uuids { controller: &self.controller, model: self.model().unwrap_or_default() }
    }

    /// The Tenure namespace for the connection's model, if it has one.
    pub(super) fn namespace(&self, space: Space) -> Option<String> {
        self.model().map(|uuid| space.of_model(uuid))
    }
}
