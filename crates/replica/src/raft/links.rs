//! Routes requests to the current address of each member.
//!
//! ```text
//!   openraft's streams ──▶ route ──▶ link to the current address
//!   other peer requests ────┘ ▲
//!                             └── a new address replaces the link, from the next frame on
//! ```
//!
//! All requests to a member share one link, because two lasting connections from one caller would
//! keep closing each other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::network::{Link, Network, ResponseFuture};

/// One route to each other member.
pub(crate) struct Links<N: Network> {
    network: N,
    routes: Mutex<BTreeMap<u64, Arc<Route<N::Link>>>>,
}

/// A route to one member, which stays valid when the member's address changes.
pub(crate) struct Route<L>(Mutex<Target<L>>);

struct Target<L> {
    address: String,
    link: Arc<L>,
}

impl<L: Link> Route<L> {
    fn target(&self) -> MutexGuard<'_, Target<L>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a frame to the member's current address.
    pub(crate) fn ask(&self, frame: Vec<u8>) -> ResponseFuture {
        let link = Arc::clone(&self.target().link);
        link.ask(frame)
    }
}

impl<N: Network> Links<N> {
    pub(super) fn new(network: N) -> Links<N> {
        Links { network, routes: Mutex::default() }
    }

    fn routes(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<Route<N::Link>>>> {
        self.routes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the route to `member`, pointed at `address` unless the network overrides it.
    pub(crate) fn route(&self, member: u64, address: &str) -> Arc<Route<N::Link>> {
        let address = self.network.address_override(member).unwrap_or(address);
        let new = || {
            let (address, link) = (address.to_owned(), Arc::new(self.network.link(member, address)));
            Target { address, link }
        };
        let mut routes = self.routes();
        let route = routes.entry(member).or_insert_with(|| Arc::new(Route(Mutex::new(new()))));
        let mut target = route.target();
        if target.address != address {
            *target = new();
        }
        drop(target);
        Arc::clone(route)
    }

    /// A temporary link for testing a new address. The route is left unchanged.
    pub(super) fn temporary_link(&self, member: u64, address: &str) -> N::Link {
        self.network.link(member, address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::SendError;

    /// Links that fail with their target as the message.
    struct Signposts;

    struct Signpost(String);

    impl Network for Signposts {
        type Link = Signpost;

        fn link(&self, member: u64, address: &str) -> Signpost {
            Signpost(format!("{member} at {address}"))
        }
    }

    impl Link for Signpost {
        fn ask(&self, _: Vec<u8>) -> ResponseFuture {
            Box::pin(std::future::ready(Err(SendError::unanswered(&self.0))))
        }
    }

    fn leads_to(route: &Route<Signpost>) -> String {
        let mut asked = route.ask(Vec::new());
        let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
        match asked.as_mut().poll(&mut cx) {
            std::task::Poll::Ready(Err(unreached)) => unreached.why,
            _ => panic!("this link fails at once"),
        }
    }

    #[test]
    fn route_in_use_follows_an_address_change() {
        let links = Links::new(Signposts);
        let route = links.route(2, "old:1");
        assert_eq!(leads_to(&route), "2 at old:1");
        links.route(2, "new:1");
        assert_eq!(leads_to(&route), "2 at new:1");
    }
}
