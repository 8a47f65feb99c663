//! The facades and methods that are available after login, with their access rules.

use serde_json::{Value, json};

use super::codec::Request;
use super::connection::Target;
use super::secretary::LeaseKind;
use super::service::Change;
use super::tags::Tag;

pub(super) struct Facade {
    pub(super) name: &'static str,
    version: u64,
    methods: &'static [(&'static str, Method)],
    /// Whether the facade is also available on a connection to the controller, without a model.
    pub(super) everywhere: bool,
}

#[derive(Clone, Copy)]
pub(super) enum Method {
    ClaimLeadership,
    WaitLeadership,
    ClaimSingular,
    WaitSingular,
    Pin,
    Unpin,
    ListPins,
    Ping,
}

static FACADES: [Facade; 5] = [
    Facade { name: "LeadershipPinning", version: 1, methods: PINS, everywhere: false },
    Facade { name: "LeadershipService", version: 2, methods: LEADERSHIP, everywhere: false },
    Facade { name: "Pinger", version: 1, methods: PINGER, everywhere: true },
    Facade { name: "Singular", version: 2, methods: SINGULAR, everywhere: false },
    Facade { name: "UpgradeSeries", version: 1, methods: PINS, everywhere: false },
];

const LEADERSHIP: &[(&str, Method)] =
    &[("ClaimLeadership", Method::ClaimLeadership), ("BlockUntilLeadershipReleased", Method::WaitLeadership)];
const SINGULAR: &[(&str, Method)] = &[("Claim", Method::ClaimSingular), ("Wait", Method::WaitSingular)];
/// Pin and unpin have different names in Juju 2.5 and 2.9.
const PINS: &[(&str, Method)] = &[
    ("PinMachineApplications", Method::Pin),
    ("PinApplicationLeaders", Method::Pin),
    ("UnpinMachineApplications", Method::Unpin),
    ("UnpinApplicationLeaders", Method::Unpin),
    ("PinnedLeadership", Method::ListPins),
];
/// A client cannot turn off the ping timeout, so `Stop` counts as a ping.
const PINGER: &[(&str, Method)] = &[("Ping", Method::Ping), ("Stop", Method::Ping)];

impl Method {
    /// Whether this kind of entity may call the method.
    pub(super) fn serves(self, tag: &Tag) -> bool {
        match self {
            Method::ClaimLeadership | Method::WaitLeadership => {
                matches!(tag, Tag::Application(_) | Tag::Unit(_))
            }
            Method::ClaimSingular | Method::WaitSingular => tag.is_controller_agent(),
            Method::Pin | Method::Unpin => matches!(tag, Tag::Machine(_)),
            Method::ListPins => matches!(tag, Tag::Machine(_) | Tag::User(_)),
            Method::Ping => true,
        }
    }

    /// The kind of change and the affected namespace, or `None` for a read-only method.
    pub(super) fn change(self) -> Option<(Change, LeaseKind)> {
        match self {
            Method::ClaimLeadership => Some((Change::Claim, LeaseKind::Leadership)),
            Method::ClaimSingular => Some((Change::Claim, LeaseKind::Singular)),
            Method::Pin => Some((Change::Pin, LeaseKind::Leadership)),
            Method::Unpin => Some((Change::Unpin, LeaseKind::Leadership)),
            Method::WaitLeadership | Method::WaitSingular | Method::ListPins | Method::Ping => None,
        }
    }
}

/// The list of facades in a login response.
pub(super) fn offered(target: &Target) -> Value {
    let here = FACADES.iter().filter(|facade| facade.everywhere || matches!(target, Target::Model(_)));
    here.map(|facade| json!({"name": facade.name, "versions": [facade.version]})).collect()
}

pub(super) fn facade_of(request: &Request) -> Option<&'static Facade> {
    FACADES.iter().find(|facade| facade.name == request.facade && facade.version == request.version)
}

pub(super) fn method_of(facade: &'static Facade, request: &Request) -> Option<Method> {
    facade.methods.iter().find(|(name, _)| *name == request.method).map(|(_, method)| *method)
}
