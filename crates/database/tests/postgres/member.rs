//! Real replicas on the test's runtime.

use std::sync::Arc;
use std::time::Instant;

use database::{Postgres, Projection, Url};
use lease::batches::Command;
use lease::{Claim, Holder, Instance, Key, Name, Namespace, Outcome, Seq, Token, Ttl, Value};
use replica::log::{Folder, UnprovableTail};
use replica::{Answer, Clock, Handle, Mono, NoNetwork, Proposal, Window, World, postgres};
use tempfile::TempDir;

use crate::support::retry;

pub(crate) struct Local;

impl World for Local {
    type Runtime = openraft_rt_tokio::TokioRuntime;
    type Network = NoNetwork;
}

struct Stopwatch {
    started: Instant,
    strays: bool,
}

impl Clock for Stopwatch {
    fn now(&self) -> Mono {
        Mono(self.started.elapsed().as_nanos().try_into().unwrap())
    }

    fn strays(&self) -> bool {
        self.strays
    }
}

/// A Raft cluster of one member.
pub(crate) struct RaftMember {
    pub(crate) handle: Handle,
    _member: replica::Member<Local>,
    _folders: [TempDir; 2],
}

impl RaftMember {
    pub(crate) async fn start(window: Window) -> RaftMember {
        let folders = [(); 2].map(|()| TempDir::new().unwrap());
        let options = replica::Options {
            window,
            cluster: 7,
            member: 1,
            begun: false,
            first: replica::BootstrapMode::Alone,
            commands: lease::QUEUE_MAX,
            segment_bytes: None,
            snapshot_log_bytes: 1 << 30,
            unprovable_tail: UnprovableTail::Refuse,
        };
        let parts = replica::Parts::<Local> {
            network: NoNetwork,
            clock: Arc::new(Stopwatch { started: Instant::now(), strays: false }),
            log_disk: Arc::new(Folder::open(folders[0].path()).unwrap()),
            snapshot_disk: Arc::new(Folder::open(folders[1].path()).unwrap()),
            on_begun: Arc::new(|| Ok(())),
            on_fatal: Box::new(|fatal| panic!("{fatal}")),
        };
        let member = replica::start(options, parts).await.unwrap();
        RaftMember { handle: member.handle(), _member: member, _folders: folders }
    }
}

/// Starts a server of the cluster in PostgreSQL, with its projection.
pub(crate) async fn start_stored(url: &Url, id: u64) -> postgres::Member<Local> {
    start_with_clock(url, id, Arc::new(Stopwatch { started: Instant::now(), strays: false })).await
}

/// Like [`start_stored`], on a machine whose two clocks disagree.
pub(crate) async fn start_with_disagreeing_clocks(url: &Url, id: u64) -> postgres::Member<Local> {
    start_with_clock(url, id, Arc::new(Stopwatch { started: Instant::now(), strays: true })).await
}

async fn start_with_clock(url: &Url, id: u64, clock: Arc<dyn Clock>) -> postgres::Member<Local> {
    let store = Postgres::open(url, None).await.unwrap();
    let cluster = store.cluster();
    let options = postgres::Options {
        cluster,
        server: postgres::Server { id, ..Default::default() },
        window: Window::default(),
        snapshot_log_bytes: 1 << 30,
        entries_kept: 4_096,
        commands: lease::QUEUE_MAX,
    };
    let parts = postgres::Parts { clock, network: NoNetwork, database: Arc::new(store) };
    let member = postgres::start::<Local>(options, parts).await.unwrap();
    tokio::spawn(Projection::for_store(url.clone(), cluster, member.handle()).run());
    member
}

/// A claim by alice for an hour, in the namespace `test`.
pub(crate) fn claim(name: &str, value: Option<&str>) -> Claim {
    Claim {
        key: Key { namespace: Namespace::parse("test").unwrap(), name: Name::parse(name).unwrap() },
        holder: Holder::parse("alice").unwrap(),
        ttl: Ttl::from_millis(3_600_000),
        value: value.map(|value| Value::parse(value).unwrap()),
        instance: Instance(1),
        seq: Seq(1),
        options: lease::GrantOptions::default(),
    }
}

/// Proposes a command until it is decided.
pub(crate) async fn decide(handle: &Handle, command: Command) -> Outcome {
    retry(async || {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let (command, deadline) = (command.clone(), Ttl::from_millis(5_000));
        let reply = Box::new(move |answer| drop(sender.send(answer)));
        handle.propose(Proposal::new(command, deadline, reply));
        match receiver.await.unwrap() {
            Answer::Decided { outcome, .. } => Ok(outcome),
            other => Err(other),
        }
    })
    .await
}

/// Claims until the lease is granted.
pub(crate) async fn grant(handle: &Handle, claim: Claim) -> Token {
    retry(async || match decide(handle, Command::Claim(claim.clone())).await {
        Outcome::Granted(grant) | Outcome::Extended(grant) => Ok(grant.token),
        other => Err(other),
    })
    .await
}
