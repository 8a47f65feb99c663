//! Several members in one process, over links that the test can cut.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use openraft_rt_tokio::TokioRuntime;
use replica::log::MemoryDisk;
use replica::{
    BootstrapMode, Clock, Handle, Link, Member, Mono, Network, Options, Parts, Peer, Peers, ResponseFuture,
    SendError, Status, World,
};
use tokio::sync::{mpsc, oneshot};

use super::{ProcessClock, options};

pub struct ClusterWorld;

impl World for ClusterWorld {
    type Runtime = TokioRuntime;
    type Network = Port;

    fn first_cluster_version() -> u32 {
        FIRST_VERSION.get()
    }
}

thread_local! {
    /// The version at which this test's clusters start.
    pub static FIRST_VERSION: Cell<u32> = const { Cell::new(lease::CLUSTER_VERSION_KNOWN) };
}

/// The frame kind and lane of an append that is not a heartbeat.
const ENTRIES: [u8; 2] = [1, 0];
/// The frame kind of a snapshot chunk.
const PIECE: u8 = 5;
/// The frame kind of a probe.
const PROBE: u8 = 23;
/// Frame kinds below this one are Raft's.
const FIRST_ASK: u8 = 16;

type Frame = (Vec<u8>, oneshot::Sender<Vec<u8>>);

/// The in-memory network that connects the members.
#[derive(Clone, Default)]
pub struct Switch(Arc<Mutex<Wires>>);

#[derive(Default)]
struct Wires {
    members: BTreeMap<u64, Peers<ClusterWorld>>,
    connections: BTreeMap<(u64, u64), mpsc::UnboundedSender<Frame>>,
    /// Members that are isolated in both directions.
    cut: BTreeSet<u64>,
    /// A member that neither sends nor receives Raft frames. Other requests still pass.
    muted: Option<u64>,
    /// Pairs `(from, to)` for which requests are dropped. Responses still pass.
    one_way: BTreeSet<(u64, u64)>,
    /// Members whose replies to entries are held back, with the signals that release these replies.
    held: BTreeMap<u64, Vec<oneshot::Sender<()>>>,
    /// The number of snapshot chunks delivered.
    pieces: usize,
    /// The number of probes for each pair `(from, to)`.
    probes: BTreeMap<(u64, u64), usize>,
}

/// One member's connection to the switch.
#[derive(Clone)]
pub struct Port {
    from: u64,
    to: u64,
    switch: Switch,
}

impl Network for Port {
    type Link = Port;

    fn link(&self, member: u64, address: &str) -> Port {
        assert_eq!(address, format!("m{member}:7401"));
        Port { to: member, ..self.clone() }
    }
}

impl Link for Port {
    fn ask(&self, frame: Vec<u8>) -> ResponseFuture {
        let is_entries = frame[3..].starts_with(&ENTRIES);
        let answer = self.switch.carry(self.from, self.to, frame);
        let (switch, pair) = (self.switch.clone(), [self.from, self.to]);
        Box::pin(async move {
            let lost = || SendError::unanswered("the wire is cut");
            let answer = answer?.await.map_err(|_| lost())?;
            if is_entries && let Some(released) = switch.hold_reply(pair[1]) {
                _ = released.await;
            }
            if switch.is_cut(pair) { Err(lost()) } else { Ok(answer) }
        })
    }
}

impl Switch {
    /// The number of snapshot chunks delivered.
    pub fn pieces(&self) -> usize {
        self.0.lock().unwrap().pieces
    }

    /// The lowest number of probes between any two of these members.
    pub fn probes(&self, members: &[u64]) -> usize {
        let wires = self.0.lock().unwrap();
        let pairs = members.iter().flat_map(|a| members.iter().map(move |b| (*a, *b)));
        let count = |pair| wires.probes.get(&pair).copied().unwrap_or_default();
        pairs.filter(|(a, b)| a != b).map(count).min().unwrap_or_default()
    }

    /// Holds back the replies of `member` to entries.
    pub fn hold_replies(&self, member: u64) {
        self.0.lock().unwrap().held.insert(member, Vec::new());
    }

    pub fn has_held_reply(&self, member: u64) -> bool {
        !self.0.lock().unwrap().held[&member].is_empty()
    }

    pub fn release_replies(&self, member: u64) {
        self.0.lock().unwrap().held.remove(&member);
    }

    fn hold_reply(&self, member: u64) -> Option<oneshot::Receiver<()>> {
        let (release, released) = oneshot::channel();
        self.0.lock().unwrap().held.get_mut(&member)?.push(release);
        Some(released)
    }

    fn is_cut(&self, pair: [u64; 2]) -> bool {
        let wires = self.0.lock().unwrap();
        pair.iter().any(|member| wires.cut.contains(member))
    }

    fn carry(&self, from: u64, to: u64, frame: Vec<u8>) -> Result<oneshot::Receiver<Vec<u8>>, SendError> {
        let lost = || SendError::unanswered("the wire is cut");
        if self.is_cut([from, to]) {
            return Err(lost());
        }
        let mut wires = self.0.lock().unwrap();
        let is_rafts = frame[3] < FIRST_ASK;
        if wires.one_way.contains(&(from, to)) {
            return Err(lost());
        }
        if is_rafts && wires.muted.is_some_and(|muted| [from, to].contains(&muted)) {
            return Err(lost());
        }
        let peers = wires
            .members
            .get(&to)
            .cloned()
            .ok_or_else(|| SendError::never_left("the member is not running"))?;
        let connection = wires.connections.entry((from, to)).or_insert_with(|| connect(&peers, from));
        let (answer, answered) = oneshot::channel();
        let (is_piece, is_probe) = (frame[3] == PIECE, frame[3] == PROBE);
        connection.send((frame, answer)).map_err(|_| lost())?;
        wires.pieces += usize::from(is_piece);
        *wires.probes.entry((from, to)).or_default() += usize::from(is_probe);
        Ok(answered)
    }

    fn join(&self, id: u64, peers: Peers<ClusterWorld>) {
        let mut wires = self.0.lock().unwrap();
        wires.members.insert(id, peers);
        wires.connections.retain(|(_, to), _| *to != id);
    }

    fn leave(&self, id: u64) {
        let mut wires = self.0.lock().unwrap();
        wires.members.remove(&id);
        wires.connections.retain(|(from, to), _| *from != id && *to != id);
    }

    pub fn cut(&self, id: u64) {
        self.0.lock().unwrap().cut.insert(id);
    }

    /// Drops the requests of `from` to `to`, but not those in the other direction.
    pub fn cut_one_way(&self, from: u64, to: u64) {
        self.0.lock().unwrap().one_way.insert((from, to));
    }

    pub fn mend(&self) {
        let mut wires = self.0.lock().unwrap();
        wires.one_way.clear();
        wires.cut.clear();
        wires.muted = None;
    }
}

fn connect(peers: &Peers<ClusterWorld>, caller: u64) -> mpsc::UnboundedSender<Frame> {
    let (sender, mut frames) = mpsc::unbounded_channel::<Frame>();
    let mut connection = peers.connection(caller);
    tokio::spawn(async move {
        while let Some((frame, answer)) = frames.recv().await {
            let answering = connection.take(&frame).expect("a valid frame");
            tokio::spawn(async move { drop(answer.send(answering.await)) });
        }
    });
    sender
}

/// The members of a cluster, and their disks.
pub struct Cluster {
    pub switch: Switch,
    /// The number of initial voters, numbered from 1.
    size: u64,
    disks: BTreeMap<u64, (MemoryDisk, MemoryDisk)>,
    pub members: BTreeMap<u64, Member<ClusterWorld>>,
    /// The members that have the bootstrap mark, each with its log as of that moment.
    begun: Arc<Mutex<BTreeMap<u64, MemoryDisk>>>,
    /// Members with drifting clocks.
    pub strays: Arc<Mutex<BTreeSet<u64>>>,
}

/// A clock that reports drift when the test says so.
struct StrayingClock {
    clock: ProcessClock,
    member: u64,
    strays: Arc<Mutex<BTreeSet<u64>>>,
}

impl Clock for StrayingClock {
    fn now(&self) -> Mono {
        self.clock.now()
    }

    fn strays(&self) -> bool {
        self.strays.lock().unwrap().contains(&self.member)
    }
}

impl Cluster {
    pub async fn start(size: u64) -> Cluster {
        Cluster::start_with(size, None).await
    }

    /// Starts a cluster in which `muted` gets no Raft traffic.
    pub async fn start_with(size: u64, muted: Option<u64>) -> Cluster {
        let ids = 1..=size;
        let (switch, members) = (Switch::default(), BTreeMap::new());
        let mut cluster = Cluster {
            size,
            switch,
            disks: BTreeMap::new(),
            members,
            begun: Arc::default(),
            strays: Arc::default(),
        };
        cluster.switch.0.lock().unwrap().muted = muted;
        for id in ids {
            cluster.begin(id).await;
        }
        cluster
    }

    pub async fn begin(&mut self, id: u64) {
        let peer = |id: u64| (id, Peer::at(format!("m{id}:7401")));
        let voters = (1..=self.size).map(peer).collect();
        self.begin_as(id, BootstrapMode::With(voters)).await;
    }

    /// Starts a member that is to be added.
    pub async fn add(&mut self, id: u64) {
        self.begin_as(id, BootstrapMode::Added).await;
    }

    /// Starts a member as a cluster of its own.
    pub async fn begin_alone(&mut self, id: u64) {
        self.begin_as(id, BootstrapMode::Alone).await;
    }

    /// Waits until a member stops by itself, and returns its error, which must name the remedy.
    pub async fn ends_with(&mut self, id: u64) -> String {
        let why = self.members.get_mut(&id).unwrap().ended().await.expect("it says why");
        assert!(why.contains("tenure members invite"), "{why}");
        self.stop(id).await;
        why
    }

    /// Blocks a member's log disk until the sender is dropped. The receiver reports a blocked write.
    pub fn stall(&self, id: u64) -> (std::sync::mpsc::Sender<()>, mpsc::UnboundedReceiver<()>) {
        let (stall, end) = std::sync::mpsc::channel();
        let (end, (report, blocked)) = (Mutex::new(end), mpsc::unbounded_channel());
        self.disks[&id].0.set_hook(Arc::new(move |_| {
            _ = report.send(());
            _ = end.lock().unwrap().recv();
            Ok(())
        }));
        (stall, blocked)
    }

    /// Replaces a member's disks with empty ones.
    pub fn wipe(&mut self, id: u64) {
        self.disks.remove(&id);
        self.begun.lock().unwrap().remove(&id);
    }

    /// Resets a member's disks to the moment at which it wrote the mark.
    pub fn take_back_to_the_mark(&mut self, id: u64) {
        let log = self.begun.lock().unwrap()[&id].fork();
        self.disks.insert(id, (log, MemoryDisk::new()));
    }

    async fn begin_as(&mut self, id: u64, first: BootstrapMode) {
        let new = || (MemoryDisk::new(), MemoryDisk::new());
        let (log, snapshots) = self.disks.entry(id).or_insert_with(new).clone();
        let begun = self.begun.lock().unwrap().contains_key(&id);
        let parts = Parts::<ClusterWorld> {
            clock: Arc::new(StrayingClock {
                clock: ProcessClock(Instant::now()),
                member: id,
                strays: Arc::clone(&self.strays),
            }),
            log_disk: Arc::new(log.clone()),
            snapshot_disk: Arc::new(snapshots),
            network: Port { from: id, to: id, switch: self.switch.clone() },
            on_begun: {
                let (begun, log) = (Arc::clone(&self.begun), log.clone());
                Arc::new(move || {
                    begun.lock().unwrap().insert(id, log.fork());
                    Ok(())
                })
            },
            on_fatal: Box::new(|fatal| panic!("{fatal}")),
        };
        let options = Options { member: id, first, begun, snapshot_log_bytes: 20_000, ..options() };
        let member = replica::start(options, parts).await.expect("it starts");
        self.switch.join(id, member.peers());
        self.members.insert(id, member);
    }

    pub async fn stop(&mut self, id: u64) {
        self.switch.leave(id);
        self.members.remove(&id).expect("it runs").stop().await;
    }

    pub fn status(&self, id: u64) -> Status {
        self.members[&id].handle().status()
    }

    pub fn handle(&self, id: u64) -> Handle {
        self.members[&id].handle()
    }

    /// Waits until one of `ids` leads.
    pub async fn leader_of(&self, ids: &[u64]) -> u64 {
        let start = Instant::now();
        loop {
            if let Some(leader) = ids.iter().find(|id| self.status(**id).leads) {
                return *leader;
            }
            assert!(start.elapsed() < Duration::from_secs(10), "no leader");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    pub async fn leader(&self) -> u64 {
        self.leader_of(&self.members.keys().copied().collect::<Vec<_>>()).await
    }

    pub fn others(&self, id: u64) -> Vec<u64> {
        self.members.keys().copied().filter(|other| *other != id).collect()
    }

    /// Waits until all members have the same revision.
    pub async fn until_alike(&self) {
        let start = Instant::now();
        loop {
            let revisions: BTreeSet<_> =
                self.members.keys().map(|id| self.status(*id).reading.revision).collect();
            if revisions.len() == 1 {
                return;
            }
            assert!(start.elapsed() < Duration::from_secs(10), "the members do not converge: {revisions:?}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}
