#![allow(unreachable_pub, dead_code, reason = "each test binary uses a part of it")]
//! A replica on one disk, in this process, for tests.

pub mod cluster;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use lease::batches::Command;
use lease::{Claim, GrantInfo, Holder, Instance, Key, Name, Namespace, Outcome, Seq, Token, Ttl};
use openraft_rt_tokio::TokioRuntime;
use replica::log::{Folder, MemoryDisk, UnprovableTail};
use replica::{
    Answer, Clock, GrantIdentity, Handle, Member, Mono, NoNetwork, Options, Parts, Proposal, Read, Reading,
    StartError, WaitId, World,
};
use tokio::sync::oneshot;

pub struct Test;

impl World for Test {
    type Runtime = TokioRuntime;
    type Network = NoNetwork;
}

/// This process's monotonic clock.
pub struct ProcessClock(pub Instant);

impl Clock for ProcessClock {
    fn now(&self) -> Mono {
        Mono(self.0.elapsed().as_nanos() as u64)
    }
}

/// This process's monotonic clock, which a test can advance.
pub struct JumpingClock {
    process: ProcessClock,
    ahead: AtomicU64,
}

impl Default for JumpingClock {
    fn default() -> JumpingClock {
        JumpingClock { process: ProcessClock(Instant::now()), ahead: AtomicU64::new(0) }
    }
}

impl JumpingClock {
    pub fn jump(&self, ahead: Ttl) {
        self.ahead.fetch_add(ahead.as_nanos(), Ordering::SeqCst);
    }
}

impl Clock for JumpingClock {
    fn now(&self) -> Mono {
        self.process.now().after(Ttl::from_nanos(self.ahead.load(Ordering::SeqCst)))
    }
}

pub fn options() -> Options {
    Options {
        cluster: 7,
        member: 1,
        first: replica::BootstrapMode::Alone,
        begun: false,
        unprovable_tail: UnprovableTail::Refuse,
        segment_bytes: Some(1024 * 1024),
        window: replica::Window::default(),
        snapshot_log_bytes: u64::MAX,
        commands: lease::QUEUE_MAX,
    }
}

pub fn parts(folder: &Path, clock: Arc<dyn Clock>) -> Parts<Test> {
    let disk = |name: &str| {
        let path = folder.join(name);
        std::fs::create_dir_all(&path).unwrap();
        Arc::new(Folder::open(&path).unwrap())
    };
    Parts {
        clock,
        log_disk: disk("log"),
        snapshot_disk: disk("snapshots"),
        network: NoNetwork,
        on_begun: Arc::new(|| Ok(())),
        on_fatal: Box::new(|fatal| panic!("{fatal}")),
    }
}

pub async fn start(folder: &Path, options: Options) -> Result<Member<Test>, StartError> {
    replica::start::<Test>(options, parts(folder, Arc::new(ProcessClock(Instant::now())))).await
}

pub fn key(name: &str) -> Key {
    Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() }
}

pub fn claim(name: &str, holder: &str, seq: u64, ttl_ms: u64) -> Command {
    Command::Claim(Claim {
        key: key(name),
        holder: Holder::parse(holder).unwrap(),
        instance: Instance(holder.bytes().map(u64::from).sum()),
        seq: Seq(seq),
        ttl: Ttl::from_millis(ttl_ms),
        value: None,
        options: lease::GrantOptions::default(),
    })
}

pub fn extend(token: Token, ttl_ms: u64) -> Command {
    Command::Extend { token, ttl: Ttl::from_millis(ttl_ms) }
}

pub async fn ask(handle: &Handle, command: Command) -> Answer {
    ask_named(handle, command, None, 5_000).await
}

pub async fn ask_named(
    handle: &Handle,
    command: Command,
    named: Option<GrantIdentity>,
    deadline_ms: u64,
) -> Answer {
    let (sender, receiver) = oneshot::channel();
    handle.propose(Proposal {
        expected_grant: named,
        ..Proposal::new(
            command,
            Ttl::from_millis(deadline_ms),
            Box::new(move |answer| drop(sender.send(answer))),
        )
    });
    receiver.await.expect("every request is answered")
}

pub fn token(answer: &Answer) -> Token {
    match answer {
        Answer::Decided { outcome: Outcome::Granted(granted) | Outcome::Extended(granted), .. } => {
            granted.token
        }
        other => panic!("not granted: {other:?}"),
    }
}

/// Runs `look` in a linearizable read.
pub async fn read<T: Send + 'static>(
    handle: &Handle,
    look: impl FnOnce(&lease::Table, Reading) -> T + Send + 'static,
) -> T {
    let (sender, receiver) = oneshot::channel();
    handle.read(Read {
        stale: false,
        deadline: Ttl::from_millis(5_000),
        reply: Box::new(move |table| {
            let (table, reading) = table.expect("the replica serves");
            drop(sender.send(look(table, reading)));
        }),
    });
    receiver.await.expect("every read is answered")
}

/// A replica's two folders in memory.
#[derive(Clone, Default)]
pub struct Disks {
    pub log: MemoryDisk,
    pub snapshots: MemoryDisk,
}

impl Disks {
    pub fn parts(&self, on_fatal: replica::log::OnFatal) -> Parts<Test> {
        Parts {
            clock: Arc::new(ProcessClock(Instant::now())),
            log_disk: Arc::new(self.log.clone()),
            snapshot_disk: Arc::new(self.snapshots.clone()),
            network: NoNetwork,
            on_begun: Arc::new(|| Ok(())),
            on_fatal,
        }
    }

    pub async fn start(&self, options: Options) -> Result<Member<Test>, StartError> {
        replica::start(options, self.parts(Box::new(|fatal| panic!("{fatal}")))).await
    }
}

/// A pending acquire.
pub struct PendingAcquire {
    pub id: WaitId,
    pub answered: oneshot::Receiver<Answer>,
}

impl PendingAcquire {
    pub async fn granted(self) -> GrantInfo {
        match self.answered.await.expect("every acquire is answered") {
            Answer::Decided { outcome: Outcome::Granted(granted), .. } => granted,
            other => panic!("{other:?}"),
        }
    }
}

/// Acquires a lease with a ttl of one minute.
pub fn acquire(handle: &Handle, name: &str, holder: &str) -> PendingAcquire {
    let Command::Claim(claim) = claim(name, holder, 1, 60_000) else { panic!("expected a claim") };
    let (sender, answered) = oneshot::channel();
    let reply = move |answer| _ = sender.send(answer);
    PendingAcquire { id: handle.acquire(claim, Box::new(reply)), answered }
}
