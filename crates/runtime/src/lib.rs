//! The replica on tokio, with any network.
//!
//! `replica` is generic over its [`World`], so each crate that starts one compiles all of Raft.
//! The server and the tests share the copy in this crate. Its functions return boxed futures,
//! because the caller of an `async fn` compiles the body again.

use futures_util::future::LocalBoxFuture;
use openraft_rt_tokio::TokioRuntime;
use replica::postgres::{self, StoreError};
use replica::{
    Connection, Link, Member, Network, Options, Parts, ReplyFuture, ResponseFuture, StartError, WireError,
    World,
};

/// A snapshot has a lower priority than the client threads, but still gets about a tenth of a busy
/// processor. With less, the log would grow for minutes.
const SNAPSHOT_THREAD_NICE: i32 = 10;

#[cfg(feature = "first-version")]
thread_local! {
    /// The version at which clusters on this thread start.
    pub static FIRST_VERSION: std::cell::Cell<u32> = const { std::cell::Cell::new(lease::CLUSTER_VERSION_KNOWN) };
}

/// The replica's environment outside simulations.
pub struct Process;

impl World for Process {
    type Runtime = TokioRuntime;
    type Network = BoxedNetwork;

    // `TokioRuntime` starts a new thread for each blocking call, so no other work is affected.
    fn on_snapshot_thread() {
        // Otherwise profiles count it as the replica's thread, whose name it inherits.
        let _ = nix::sys::prctl::set_name(c"snapshot");
        if let Err(error) = rustix::process::nice(SNAPSHOT_THREAD_NICE) {
            tracing::debug!(%error, "could not lower the priority of the snapshot thread");
        }
    }

    #[cfg(feature = "first-version")]
    fn first_cluster_version() -> u32 {
        FIRST_VERSION.get()
    }
}

/// Calls [`replica::start`].
pub fn start_raft(
    options: Options,
    parts: Parts<Process>,
) -> LocalBoxFuture<'static, Result<Member<Process>, StartError>> {
    Box::pin(replica::start(options, parts))
}

/// Calls [`postgres::start`].
pub fn start_postgres(
    options: postgres::Options,
    parts: postgres::Parts<Process>,
) -> LocalBoxFuture<'static, Result<postgres::Member<Process>, StoreError>> {
    Box::pin(postgres::start(options, parts))
}

/// Calls [`Connection::take`].
///
/// # Errors
/// The frame is invalid.
pub fn take_frame(connection: &mut Connection<Process>, frame: &[u8]) -> Result<ReplyFuture, WireError> {
    connection.take(frame)
}

type NewLink = dyn Fn(u64, &str) -> BoxedLink + Send + Sync;

/// A [`Network`] of any type.
pub struct BoxedNetwork(Box<NewLink>);

impl BoxedNetwork {
    /// Hides the type of `network`.
    pub fn new(network: impl Network) -> BoxedNetwork {
        BoxedNetwork(Box::new(move |member, address| BoxedLink(Box::new(network.link(member, address)))))
    }
}

impl Network for BoxedNetwork {
    type Link = BoxedLink;

    fn link(&self, member: u64, address: &str) -> BoxedLink {
        self.0(member, address)
    }
}

/// A [`Link`] of any type.
pub struct BoxedLink(Box<dyn Link>);

impl Link for BoxedLink {
    fn ask(&self, frame: Vec<u8>) -> ResponseFuture {
        self.0.ask(frame)
    }
}
