//! Runs the replica and the peer transport on their own thread, so that clients cannot delay them.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Duration;

use openraft_rt_tokio::TokioRuntime;
use replica::log::UnprovableTail;
use replica::{BootstrapMode, Handle, Options, Parts, Peer, World};
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use crate::clock::MachineClock;
use crate::config::Config;
use crate::data::DataFolder;
use crate::error::ServeError;
use crate::files;
use crate::join_timeout::ends_within;
use crate::peers::{self, PeerIdentity, Security, TcpNetwork};

/// The exit code after a failure of the log or the replica: unavailable, restart the process.
pub(crate) const EXIT_BROKEN: i32 = 3;

/// How long a shutdown waits for the replica. This is well above the replica's own timeout for
/// requests in flight, and only matters if the disk hangs.
const STOP_WITHIN: Duration = Duration::from_secs(5);

/// The replica's production environment: tokio and TCP.
struct Process;

impl World for Process {
    type Runtime = TokioRuntime;
    type Network = TcpNetwork;
}

/// A running replica, on its thread.
pub(crate) struct ReplicaThread {
    handle: Handle,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
    stop_within: Duration,
}

type StartResult = Result<Handle, ServeError>;

/// The bound listener for other members.
pub(crate) type PeerListener = std::net::TcpListener;

impl ReplicaThread {
    /// Starts the replica, and returns once it has loaded its state from `data`. Other members
    /// connect to `listener`.
    ///
    /// # Errors
    /// The log or the snapshot is unusable, or could not be read within `config.start_within`.
    /// After a timeout the thread stays blocked, and stops by itself if the disk recovers.
    pub(crate) fn start(
        config: &Config,
        data: &DataFolder,
        listener: Option<PeerListener>,
        security: Security,
    ) -> Result<ReplicaThread, ServeError> {
        let parts = parts(data, security.clone())?;
        ReplicaThread::run(options(config, data), parts, listener, security, config.start_within)
    }

    fn run(
        options: Options,
        parts: Parts<Process>,
        listener: Option<PeerListener>,
        security: Security,
        within: Duration,
    ) -> Result<ReplicaThread, ServeError> {
        let (started, starting) = sync_channel(1);
        let (stop, stopping) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| ServeError::System { what: "creating the replica's runtime", error })?;
        let thread = std::thread::Builder::new()
            .name("replica".to_owned())
            .spawn(move || runtime.block_on(run(options, parts, (listener, security), started, stopping)))
            .map_err(|error| ServeError::System { what: "starting the replica's thread", error })?;
        match starting.recv_timeout(within) {
            Ok(Ok(handle)) => {
                Ok(ReplicaThread { handle, running: Some((stop, thread)), stop_within: STOP_WITHIN })
            }
            Ok(Err(error)) => Err(error),
            Err(RecvTimeoutError::Timeout) => Err(ServeError::Start { within }),
            Err(RecvTimeoutError::Disconnected) => {
                let error = io::Error::other("it ended during startup: see the lines above");
                Err(ServeError::System { what: "the replica's thread", error })
            }
        }
    }

    /// A handle for sending requests to the replica.
    pub(crate) fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Stops the replica: waits a bounded time for requests in flight, and closes the log. Exits
    /// the process if the disk hangs.
    pub(crate) fn stop(self) {
        drop(self);
    }
}

impl Drop for ReplicaThread {
    // However the server ends, the data folder must stay locked until the log is closed.
    fn drop(&mut self) {
        let Some((stop, thread)) = self.running.take() else { return };
        let _ = stop.send(());
        if !ends_within(&thread, self.stop_within) {
            end_stuck(self.stop_within);
        }
        if thread.join().is_err() {
            tracing::error!("the replica's thread panicked");
        }
    }
}

async fn run(
    options: Options,
    parts: Parts<Process>,
    (listener, security): (Option<PeerListener>, Security),
    started: SyncSender<StartResult>,
    stop: oneshot::Receiver<()>,
) {
    let me = PeerIdentity { cluster: options.cluster, member: options.member };
    let mut member = match replica::start::<Process>(options, parts).await {
        Ok(member) => member,
        Err(error) => return drop(started.send(Err(ServeError::Replica(error)))),
    };
    match listener.map(TcpListener::from_std).transpose() {
        Ok(Some(listener)) => drop(tokio::spawn(peers::accept(listener, me, security, member.peers()))),
        Ok(None) => {}
        Err(error) => {
            member.stop().await;
            let what = "listening for the other members";
            return drop(started.send(Err(ServeError::System { what, error })));
        }
    }
    if let Some(cut) = member.cut() {
        tracing::error!("THE LOG'S END WAS CUT: {cut}");
    }
    if started.send(Ok(member.handle())).is_err() {
        // The start has timed out.
        return member.stop().await;
    }
    tokio::select! {
        // A dropped sender also stops the replica.
        _ = stop => member.stop().await,
        why = member.ended() => end_broken(why),
    }
}

fn options(config: &Config, data: &DataFolder) -> Options {
    let identity = data.identity();
    Options {
        cluster: identity.cluster,
        member: identity.member,
        first: first(config, identity.joined),
        begun: identity.begun,
        unprovable_tail: if config.accept_torn_tail { UnprovableTail::Cut } else { UnprovableTail::Refuse },
        segment_bytes: None,
        window: replica::Window { bytes: config.watch_bytes, ..replica::Window::default() },
        snapshot_log_bytes: config.snapshot_log_bytes,
        commands: config.commands,
    }
}

fn first(config: &Config, joined: bool) -> BootstrapMode {
    let peer = |(id, address): (&u64, &String)| (*id, Peer::at(address));
    match config.peer_voters.is_empty() {
        _ if config.peer_join || joined => BootstrapMode::Added,
        true => BootstrapMode::Alone,
        false => BootstrapMode::With(config.peer_voters.iter().map(peer).collect()),
    }
}

fn parts(data: &DataFolder, security: Security) -> Result<Parts<Process>, ServeError> {
    let disk = |path| {
        files::disk(path).map_err(|error| ServeError::System {
            what: "opening the folder of the log or the snapshots",
            error,
        })
    };
    let clock = MachineClock::start()
        .map_err(|errno| ServeError::System { what: "reading the machine's clocks", error: errno.into() })?;
    let identity = data.identity();
    Ok(Parts {
        clock: Arc::new(clock),
        log_disk: disk(&data.log())?,
        snapshot_disk: disk(&data.snapshots())?,
        network: TcpNetwork::new(
            PeerIdentity { cluster: identity.cluster, member: identity.member },
            security,
        ),
        on_begun: data.on_begun(),
        on_fatal: Box::new(end_at_once),
    })
}

/// Exits the process after the replica ended unexpectedly, because it can no longer serve requests.
fn end_broken(why: Option<String>) -> ! {
    match why {
        Some(why) => eprintln!("tenure: {why}"),
        None => eprintln!(
            "tenure: the replica has ended: see the lines above. Exiting now; restart the process, \
             and report a bug if this happens again"
        ),
    }
    std::process::exit(EXIT_BROKEN);
}

/// Exits the process after a failed write or sync. The state of the disk is unknown, so nothing
/// more may be sent, not even for a graceful shutdown.
fn end_at_once(error: &io::Error) {
    tracing::error!(%error, "THE LOG FAILED: exiting now, without acknowledging anything more");
    eprintln!("tenure: the log failed: {error}. Exiting now; check the disk, then restart the process");
    std::process::exit(EXIT_BROKEN);
}

/// Exits the process, because a hung write or sync cannot be cancelled. The log entries that it
/// covers were never acknowledged.
fn end_stuck(after: Duration) -> ! {
    eprintln!(
        "tenure: the log could not be closed within {after:?}: a write or sync hangs. Exiting without \
         acknowledging anything more; check the disk"
    );
    std::process::exit(EXIT_BROKEN);
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::time::Instant;

    use lease::{Claim, Holder, Instance, Key, Name, Namespace, Seq, Ttl};
    use replica::log::{DiskOperation, MemoryDisk};
    use replica::{Answer, Proposal};

    use super::*;
    use crate::error::ExitKind;

    const STUCK: &str = "TENURE_TEST_STUCK";

    /// Proposes a claim and waits for the response.
    fn claim(handle: &Handle, name: &str, deadline_ms: u64) -> Answer {
        let (told, answer) = std::sync::mpsc::channel();
        handle.propose(Proposal {
            command: lease::Command::Claim(Claim {
                key: Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() },
                holder: Holder::parse("h").unwrap(),
                instance: Instance(1),
                seq: Seq(1),
                ttl: Ttl::from_millis(60_000),
                value: None,
            }),
            named: None,
            heir: replica::TransferPolicy::Wait,
            deadline: Ttl::from_millis(deadline_ms),
            reply: Box::new(move |answer| drop(told.send(answer))),
        });
        answer.recv().unwrap()
    }

    /// The options and parts of a single-member replica on this disk.
    fn alone(log: &MemoryDisk) -> (Options, Parts<Process>) {
        let options = Options {
            cluster: 7,
            member: 1,
            first: BootstrapMode::Alone,
            begun: false,
            unprovable_tail: UnprovableTail::Refuse,
            segment_bytes: Some(1024 * 1024),
            window: replica::Window::default(),
            snapshot_log_bytes: u64::MAX,
            commands: lease::QUEUE_MAX,
        };
        let parts = Parts {
            clock: Arc::new(MachineClock::start().unwrap()),
            log_disk: Arc::new(log.clone()),
            snapshot_disk: Arc::new(MemoryDisk::new()),
            network: TcpNetwork::new(PeerIdentity { cluster: 7, member: 1 }, Security::Plain),
            on_begun: Arc::new(|| Ok(())),
            on_fatal: Box::new(|error| panic!("{error}")),
        };
        (options, parts)
    }

    /// Juju's acceptance case 17: startup has a timeout, even if the disk hangs.
    #[test]
    fn start_on_a_hung_disk_times_out_and_cleans_up() {
        let (log, hangs) = (MemoryDisk::new(), Arc::new(AtomicBool::new(true)));
        let hung = Arc::clone(&hangs);
        log.set_hook(Arc::new(move |act| {
            while act == DiskOperation::Sync && hung.load(Ordering::Acquire) {
                std::thread::yield_now();
            }
            Ok(())
        }));
        let (options, parts) = alone(&log);
        let clock = Arc::downgrade(&parts.clock);
        let within = Duration::from_millis(200);
        let error = ReplicaThread::run(options, parts, None, Security::Plain, within).err().unwrap();
        assert_eq!(error.exit_kind(), ExitKind::Unavailable);
        let said = error.to_string();
        for word in ["within 200ms", "start.within", "check the disk"] {
            assert!(said.contains(word), "{word}: {said}");
        }
        hangs.store(false, Ordering::Release);
        let began = Instant::now();
        while clock.strong_count() > 0 {
            assert!(began.elapsed() < Duration::from_secs(30), "the abandoned replica is still running");
            std::thread::yield_now();
        }
    }

    /// Stops a replica while a sync of its log hangs.
    fn stop_stuck() {
        let log = MemoryDisk::new();
        let (options, parts) = alone(&log);
        let mut thread = ReplicaThread::run(options, parts, None, Security::Plain, STOP_WITHIN).unwrap();
        thread.stop_within = Duration::from_millis(2_500);
        assert!(matches!(claim(&thread.handle, "a", 20_000), Answer::Decided { .. }));
        let hangs = AtomicBool::new(true);
        log.set_hook(Arc::new(move |act| {
            while act == DiskOperation::Sync && hangs.load(Ordering::Acquire) {
                std::thread::park();
            }
            Ok(())
        }));
        assert_eq!(claim(&thread.handle, "b", 100), Answer::Unknown);
        thread.stop();
    }

    #[test]
    fn stop_on_a_hung_disk_exits_with_3() {
        if std::env::var_os(STUCK).is_some() {
            return stop_stuck();
        }
        // Run in a child process, because the stop exits it.
        let name = "replica_thread::tests::stop_on_a_hung_disk_exits_with_3";
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", name, "--nocapture"])
            .env(STUCK, "1")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let began = Instant::now();
        while child.try_wait().unwrap().is_none() {
            if began.elapsed() > Duration::from_secs(30) {
                child.kill().unwrap();
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        let output = child.wait_with_output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(EXIT_BROKEN), "{said}");
        assert!(said.contains("could not be closed within 2.5s"), "{said}");
    }
}
