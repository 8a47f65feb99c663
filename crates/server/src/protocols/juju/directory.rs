//! The addresses at which the other members serve Juju's API, for the response to a login.
//!
//! The membership has only peer addresses, so each member asks the others for their ports. It does
//! so in the background, because a dead member must not delay a login.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::service::{PeerQuery, Service};

/// A member that has answered is asked again after this many rounds of upkeep: 10 s.
const REFRESH_ROUNDS: u32 = 40;

/// The bound addresses at which one member serves Juju's API.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Listeners {
    /// The client port.
    pub(crate) clients: SocketAddr,
    /// The port of `juju.listen`.
    pub(crate) dedicated: Option<SocketAddr>,
}

/// The kind of port that a client has connected to.
#[derive(Clone, Copy, Debug)]
pub(super) enum Port {
    Clients,
    Dedicated,
}

/// What this member knows of the listeners of all members.
#[derive(Debug)]
pub(super) struct Directory {
    pub(super) own: Listeners,
    /// The last answer of each other member. It is `None` if that member does not serve Juju's API.
    answers: watch::Sender<BTreeMap<u64, Option<Listeners>>>,
}

impl Directory {
    pub(super) fn new(own: Listeners) -> Directory {
        Directory { own, answers: watch::Sender::default() }
    }

    /// The other members' ports of this kind, each as `HOST:PORT`.
    pub(super) fn others(&self, service: &Service, port: Port) -> Vec<String> {
        let members = service.other_members();
        let answers = self.answers.borrow();
        let address = |member: &replica::MemberView| {
            let (peer_host, _) = member.address.rsplit_once(':')?;
            let Some(answer) = answers.get(&member.id) else {
                // It is down. Juju's controllers all have the same port.
                return Some(format!("{peer_host}:{}", self.own.of(port)?.port()));
            };
            let bound = answer.as_ref()?.of(port)?;
            let is_wildcard = bound.ip().is_unspecified();
            Some(if is_wildcard { format!("{peer_host}:{}", bound.port()) } else { bound.to_string() })
        };
        members.iter().filter_map(address).collect()
    }

    /// Asks the other members for their listeners. Never returns.
    pub(super) async fn keep_current(&self, service: &Service) {
        for round in (0..REFRESH_ROUNDS).cycle() {
            let mut ids: Vec<u64> = service.other_members().iter().map(|member| member.id).collect();
            self.answers.send_modify(|answers| answers.retain(|id, _| ids.contains(id)));
            ids.retain(|id| round == 0 || !self.answers.borrow().contains_key(id));
            join_all(ids.into_iter().map(|id| self.ask(service, id))).await;
            os::upkeep::due().await;
        }
    }

    async fn ask(&self, service: &Service, member: u64) {
        if let Ok(answer) = service.query_member(member, &PeerQuery::JujuListeners).await {
            self.answers.send_modify(|answers| _ = answers.insert(member, answer));
        }
    }
}

impl Listeners {
    fn of(&self, port: Port) -> Option<SocketAddr> {
        match port {
            Port::Clients => Some(self.clients),
            Port::Dedicated => self.dedicated,
        }
    }
}
