//! The state of a connection: its model, its login and its ping timeout.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use lease::{Quoted, Role};

use super::errors::Error;
use super::secretary::{LeaseKind, Uuids};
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
pub(super) enum Target {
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
    pub(super) target: Target,
    /// The controller's UUID, which is the cluster id.
    pub(super) controller: String,
    /// The host and port that the client used to reach this member.
    pub(super) host: Option<String>,
    state: Mutex<State<S>>,
}

struct State<S: Service> {
    login: LoginState<S>,
    /// The start of the ping timeout. It starts at connect, and restarts at each ping and at each
    /// successful or throttled login.
    pinged: Instant,
}

enum LoginState<S: Service> {
    None,
    InProgress,
    Done(Arc<Identity<S>>),
}

/// The entity that logged in.
pub(super) struct Identity<S: Service> {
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
        let target = match model {
            None => Target::Controller,
            Some(uuid) if crate::is_model_uuid(&uuid) => Target::Model(uuid),
            Some(other) => Target::Unknown(Quoted(&other).to_string()),
        };
        Self {
            service,
            settings,
            target,
            controller: crate::juju_uuid(cluster),
            host: host.filter(|host| host.len() <= HOST_BYTES_MAX).map(str::to_owned),
            state: Mutex::new(State { login: LoginState::None, pinged: Instant::now() }),
        }
    }

    fn state(&self) -> MutexGuard<'_, State<S>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The entity that logged in, if any.
    pub(super) fn identity(&self) -> Option<Arc<Identity<S>>> {
        match &self.state().login {
            LoginState::Done(identity) => Some(Arc::clone(identity)),
            LoginState::None | LoginState::InProgress => None,
        }
    }

    /// Starts a login. Fails if one is in progress or has succeeded.
    pub(super) fn begin_login(&self) -> Result<(), Error> {
        let mut state = self.state();
        match state.login {
            LoginState::None => {
                state.login = LoginState::InProgress;
                Ok(())
            }
            LoginState::InProgress | LoginState::Done(_) => Err(Error::plain("already logged in")),
        }
    }

    /// Completes the login. If `identity` is `None`, the login has failed and the client may try
    /// again.
    pub(super) fn end_login(&self, identity: Option<Identity<S>>) {
        let mut state = self.state();
        state.login = match identity {
            Some(identity) => {
                state.pinged = Instant::now();
                LoginState::Done(Arc::new(identity))
            }
            None => LoginState::None,
        };
    }

    /// Restarts the ping timeout.
    pub(super) fn ping(&self) {
        self.state().pinged = Instant::now();
    }

    /// When the ping timeout expires. Logged-in users have no timeout.
    pub fn deadline(&self) -> Option<Instant> {
        let state = self.state();
        match &state.login {
            LoginState::Done(identity) if matches!(identity.tag, Tag::User(_)) => None,
            _ => Some(state.pinged + self.settings.ping_timeout),
        }
    }

    /// The UUID of the connection's model.
    pub(super) fn model(&self) -> Option<&str> {
        match &self.target {
            Target::Model(uuid) => Some(uuid),
            Target::Controller | Target::Unknown(_) => None,
        }
    }

    /// The names that a singular lease may have here.
    pub(super) fn uuids(&self) -> Uuids<'_> {
        Uuids { controller: &self.controller, model: self.model().unwrap_or_default() }
    }

    /// The Tenure namespace for the connection's model, if it has one.
    pub(super) fn namespace(&self, kind: LeaseKind) -> Option<String> {
        self.model().map(|uuid| kind.of_model(uuid))
    }
}
