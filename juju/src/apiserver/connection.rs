//! One connection, as its calls see it: where it leads, who logged in, and the bell by which it is told to go.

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

/// What a connection's path names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Home {
    /// The controller alone.
    Controller,
    /// A model, by its UUID. There is no list of them: a model is there as soon as somebody may log in to it.
    Model(String),
    /// Something that is no UUID, as it may be shown.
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
    /// When the client was last known to live: it came, it tried to log in, it pinged.
    pinged: Instant,
}

enum Login<S: Service> {
    None,
    UnderWay,
    Done(Arc<Known<S>>),
}

/// Who logged in.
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

    /// Who logged in, where anybody has.
    pub(super) fn known(&self) -> Option<Arc<Known<S>>> {
        match &self.standing().login {
            Login::Done(known) => Some(Arc::clone(known)),
            Login::None | Login::UnderWay => None,
        }
    }

    /// Begins a login, unless there is one.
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

    /// Ends the login that was begun: with who it is, or so that the client may try again.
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

    /// The client lives.
    pub(super) fn ping(&self) {
        self.standing().pinged = Instant::now();
    }

    /// When the client counts as gone, where it says nothing more; never for a user.
    pub fn deadline(&self) -> Option<Instant> {
        let standing = self.standing();
        match &standing.login {
            Login::Done(known) if matches!(known.tag, Tag::User(_)) => None,
            _ => Some(standing.pinged + self.settings.ping_timeout),
        }
    }

    /// The model that the connection leads to.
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

    /// Our namespace of one of Juju's; none where the connection leads to no model.
    pub(super) fn namespace(&self, space: Space) -> Option<String> {
        self.model().map(|uuid| space.of_model(uuid))
    }
}
