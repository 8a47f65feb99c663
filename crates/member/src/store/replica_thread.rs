//! Runs the replica and the peer transport on their own thread, so that clients cannot delay them.

use std::io;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use os::systemd;
use os::thread_join::ends_within;
use replica::Handle;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};

use crate::error::ServeError;
use crate::peers::{self, HandlerFactory, PeerIdentity, Query, QuerySender, Security};

/// The exit code after a failure of the log or the replica: unavailable, restart the process.
pub const EXIT_BROKEN: i32 = 3;
/// The exit code under systemd of a member that was removed or has lost data: refused, so the unit
/// does not restart it. Elsewhere the code is [`EXIT_BROKEN`], which scripts rely on.
const EXIT_EXCLUDED: i32 = 1;

/// How long a shutdown waits for the replica. This is well above the replica's own timeout for
/// requests in flight, and only matters if the disk hangs.
const STOP_WITHIN: Duration = Duration::from_secs(5);

/// A running replica of either store.
pub(crate) trait Replica {
    /// Handles the requests of other members.
    type Peers: HandlerFactory;

    /// Where the log is kept, for messages.
    const MEDIUM: &str;

    /// The interfaces for clients and for other members.
    fn interfaces(&self) -> (Handle, Self::Peers);

    /// Waits until the replica ends by itself, and returns the reason if it is known.
    async fn ended(&mut self) -> Option<String>;

    /// Stops the replica gracefully.
    async fn stop(self);
}

/// A replica that has just started, and the settings of its peer port.
pub(crate) struct Startup<R> {
    pub(crate) replica: R,
    pub(crate) identity: PeerIdentity,
    pub(crate) security: Security,
}

/// A running replica, on its thread.
pub struct ReplicaThread {
    handle: Handle,
    /// The other members' queries, until the server takes them.
    pub queries: Option<mpsc::Receiver<Query>>,
    identity: PeerIdentity,
    /// [`Replica::MEDIUM`].
    medium: &'static str,
    /// The stop signal and the thread; `None` once stopped.
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
    /// The process exits if a stop takes longer.
    pub stop_within: Duration,
}

type StartResult = Result<(Handle, PeerIdentity), ServeError>;

/// The bound listener for other members.
pub(crate) type PeerListener = std::net::TcpListener;

impl ReplicaThread {
    /// Runs `start` on a new thread, and waits for its result. Other members connect to `listener`.
    ///
    /// # Errors
    /// `start` failed, or took longer than `within`. After a timeout the thread stays blocked, and
    /// stops by itself if the disk or the database recovers.
    pub(crate) fn start<R: Replica>(
        listener: Option<PeerListener>,
        within: Duration,
        start: impl AsyncFnOnce() -> Result<Startup<R>, ServeError> + Send + 'static,
    ) -> Result<ReplicaThread, ServeError> {
        let (started, starting) = sync_channel(1);
        let (stop, stopping) = oneshot::channel();
        let (queries, incoming) = QuerySender::channel();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| ServeError::System { what: "creating the replica's runtime", error })?;
        let thread = std::thread::Builder::new()
            .name("replica".to_owned())
            .spawn(move || runtime.block_on(run(start(), listener, queries, started, stopping)))
            .map_err(|error| ServeError::System { what: "starting the replica's thread", error })?;
        match starting.recv_timeout(within) {
            Ok(Ok((handle, identity))) => Ok(ReplicaThread {
                handle,
                identity,
                medium: R::MEDIUM,
                queries: Some(incoming),
                running: Some((stop, thread)),
                stop_within: STOP_WITHIN,
            }),
            Ok(Err(error)) => Err(error),
            Err(RecvTimeoutError::Timeout) => Err(ServeError::Start { within, medium: R::MEDIUM }),
            Err(RecvTimeoutError::Disconnected) => {
                let error = io::Error::other("it ended during startup: see the lines above");
                Err(ServeError::System { what: "the replica's thread", error })
            }
        }
    }

    /// A handle for sending requests to the replica.
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// The ids of the cluster and of this member.
    pub fn identity(&self) -> PeerIdentity {
        self.identity
    }

    /// Stops the replica: waits a bounded time for requests in flight, and closes the log. Exits
    /// the process if the disk hangs.
    pub fn stop(self) {
        drop(self);
    }
}

impl Drop for ReplicaThread {
    // However the server ends, the data folder must stay locked until the log is closed.
    fn drop(&mut self) {
        let Some((stop, thread)) = self.running.take() else { return };
        let _ = stop.send(());
        if !ends_within(&thread, self.stop_within) {
            end_stuck(self.stop_within, self.medium);
        }
        if thread.join().is_err() {
            tracing::error!("the replica's thread panicked");
        }
    }
}

async fn run<R: Replica>(
    start: impl Future<Output = Result<Startup<R>, ServeError>>,
    listener: Option<PeerListener>,
    queries: QuerySender,
    started: SyncSender<StartResult>,
    stop: oneshot::Receiver<()>,
) {
    let Startup { mut replica, identity, security } = match start.await {
        Ok(startup) => startup,
        Err(error) => return drop(started.send(Err(error))),
    };
    let (handle, handlers) = replica.interfaces();
    match listener.map(TcpListener::from_std).transpose() {
        Ok(Some(listener)) => {
            drop(tokio::spawn(peers::accept(listener, identity, security, queries.filter(handlers))))
        }
        Ok(None) => {}
        Err(error) => {
            replica.stop().await;
            let what = "listening for the other members";
            return drop(started.send(Err(ServeError::System { what, error })));
        }
    }
    if started.send(Ok((handle, identity))).is_err() {
        // The start has timed out.
        return replica.stop().await;
    }
    tokio::select! {
        // A dropped sender also stops the replica.
        _ = stop => replica.stop().await,
        why = replica.ended() => end_broken(why),
    }
}

/// Exits the process after the replica ended unexpectedly, because it can no longer serve requests.
fn end_broken(why: Option<String>) -> ! {
    let is_excluded =
        why.as_ref().is_some_and(|why| why.starts_with("removed:") || why.starts_with("lost data:"));
    match why {
        Some(why) => eprintln!("tenure: {why}"),
        None => eprintln!(
            "tenure: the replica has ended: see the lines above. Exiting now; restart the process, \
             and report a bug if this happens again"
        ),
    }
    std::process::exit(if is_excluded && systemd::is_supervised() { EXIT_EXCLUDED } else { EXIT_BROKEN });
}

/// Exits the process, because a hung write or sync cannot be cancelled. The log entries that it
/// covers were never acknowledged.
fn end_stuck(after: Duration, medium: &str) -> ! {
    eprintln!(
        "tenure: the log could not be closed within {after:?}: a write or sync hangs. Exiting without \
         acknowledging anything more; check the {medium}"
    );
    std::process::exit(EXIT_BROKEN);
}
