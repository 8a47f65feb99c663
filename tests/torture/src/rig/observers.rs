//! One monitoring client per member, in the clients' namespace. It watches all changes and polls
//! the member's readiness. At the end it claims and releases a lease through that member.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use tenure_client::{Claim, Endpoint, Error, Options, Session, Watcher};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;

use torture::history::{Answer, Call, Change, Event, Fact, Leader, Member};

use super::net::address;
use crate::answer;
use crate::recorder::Recorder;
use crate::workload::NAMESPACE;

const POLL: Duration = Duration::from_millis(100);
const ANSWER: Duration = Duration::from_secs(1);

/// The last observed state of the cluster.
#[derive(Debug, Default)]
pub(crate) struct ClusterView {
    leader: AtomicU64,
    term: AtomicU64,
    leaders: AtomicU64,
    members: Mutex<BTreeMap<u64, MemberView>>,
}

/// The last observed state of one member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemberView {
    pub(crate) ready: bool,
    pub(crate) revision: u64,
    /// The number of successful claim-and-release probes through it.
    pub(crate) probes: u64,
}

impl ClusterView {
    /// The member that reported itself as leader in the newest term.
    pub(crate) fn leader(&self) -> Option<u64> {
        Some(self.leader.load(Ordering::Acquire)).filter(|leader| *leader > 0)
    }

    /// How often the leader was seen to change.
    pub(crate) fn leader_changes(&self) -> u64 {
        self.leaders.load(Ordering::Acquire).saturating_sub(1)
    }

    pub(crate) fn look(&self, member: u64) -> MemberView {
        self.members().get(&member).copied().unwrap_or_default()
    }

    fn members(&self) -> MutexGuard<'_, BTreeMap<u64, MemberView>> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, member: u64, change: impl FnOnce(&mut MemberView)) -> MemberView {
        let mut members = self.members();
        let look = members.entry(member).or_default();
        change(look);
        *look
    }
}

/// All observers, on a thread of their own.
pub(crate) struct Observers {
    pub(crate) seen: Arc<ClusterView>,
    phase: watch::Sender<Phase>,
    thread: Option<JoinHandle<io::Result<()>>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Observe,
    Probe,
    Stop,
}

impl Observers {
    /// Starts observing the members.
    pub(crate) fn start(namespace: &str, members: u64, recorder: Recorder) -> io::Result<Observers> {
        let namespace = File::open(format!("/run/netns/{namespace}"))?;
        let (seen, (phase, phases)) = (Arc::new(ClusterView::default()), watch::channel(Phase::Observe));
        let shared = seen.clone();
        let thread = std::thread::Builder::new().name("observers".to_owned()).spawn(move || {
            // Every socket of this thread is then in the clients' namespace.
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async {
                let mut all = tokio::task::JoinSet::new();
                for member in 1..=members {
                    let observer = Observer { member, recorder: recorder.clone(), seen: shared.clone() };
                    all.spawn(observer.clone().watch(phases.clone()));
                    all.spawn(observer.clone().ask(phases.clone()));
                    all.spawn(observer.probe(phases.clone()));
                }
                while all.join_next().await.is_some() {}
            });
            Ok(())
        })?;
        Ok(Observers { seen, phase, thread: Some(thread) })
    }

    /// Starts probing each member with claims.
    pub(crate) fn probe(&self) {
        let _ = self.phase.send(Phase::Probe);
    }

    /// Stops the observers and waits for them.
    pub(crate) fn stop(mut self) -> io::Result<()> {
        let _ = self.phase.send(Phase::Stop);
        let ended = self.thread.take().map(JoinHandle::join);
        ended.unwrap_or(Ok(Ok(()))).unwrap_or_else(|_| Err(io::Error::other("an observer panicked")))
    }
}

#[derive(Clone)]
struct Observer {
    member: u64,
    recorder: Recorder,
    seen: Arc<ClusterView>,
}

impl Observer {
    async fn watch(self, mut phase: watch::Receiver<Phase>) {
        let (mut watch, mut after) = (1, 0);
        loop {
            tokio::select! {
                _ = phase.wait_for(|phase| *phase == Phase::Stop) => return,
                failure = self.watch_once(watch, &mut after) => {
                    match failure {
                        // The history lacks the skipped events, unless another member delivers them.
                        Error::Refused(problem) if problem.code == api::wire::Code::Compacted => {
                            after = after.max(problem.revision.unwrap_or(0).saturating_sub(1));
                            watch += 1;
                        }
                        Error::Refused(problem) => {
                            eprintln!("torture: the watch of member {} after {after}: {problem}", self.member);
                        }
                        _ => {}
                    }
                }
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn watch_once(&self, watch: u64, after: &mut u64) -> Error {
        let mut watcher = match self.begin(*after).await {
            Ok(watcher) => watcher,
            Err(failure) => return failure,
        };
        loop {
            match watcher.next().await {
                Some(Ok(event)) => {
                    *after = event.revision;
                    self.saw(watch, event);
                }
                Some(Err(failure)) => return failure,
                None => return Error::Unavailable(tenure_client::Unavailable::Closed),
            }
        }
    }

    async fn begin(&self, after: u64) -> Result<Watcher, Error> {
        let session = Session::connect(session_options(self.member)).await?;
        let watch = api::wire::Watch {
            namespace: NAMESPACE.to_owned(),
            name: None,
            prefix: None,
            after: Some(after),
        };
        session.watch(watch).await
    }

    fn saw(&self, watch: u64, event: api::wire::Event) {
        let change = match event.what {
            api::wire::What::Granted(grant) => {
                let api::wire::EventGrant { token, holder, confirmed, value } = grant;
                Change::Granted { token, holder, confirmed, value }
            }
            api::wire::What::Valued(grant) => Change::Valued { token: grant.token, value: grant.value },
            api::wire::What::Confirmed(grant) => Change::Confirmed { token: grant.token },
            api::wire::What::Ended(end) => Change::Ended { token: end.token, why: end.why },
            _ => Change::Other,
        };
        let (member, revision, lease) = (self.member, event.revision, event.name);
        self.recorder.note(Fact::Event(Event { member, watch, revision, lease, change }));
        self.seen.note(member, |look| look.revision = revision);
    }

    async fn ask(self, mut phase: watch::Receiver<Phase>) {
        let mut known = MemberView::default();
        loop {
            tokio::select! {
                _ = phase.wait_for(|phase| *phase == Phase::Stop) => return,
                status = tokio::time::timeout(ANSWER, readyz(self.member)) => {
                    let status = status.unwrap_or(Err(io::ErrorKind::TimedOut.into())).ok();
                    let look = self.seen.note(self.member, |look| look.ready = status.is_some());
                    if (look.ready, look.revision) != (known.ready, known.revision) {
                        let (ready, revision) = (look.ready, look.revision);
                        self.recorder.note(Fact::Member(Member { member: self.member, ready, revision }));
                        known = look;
                    }
                    if let Some(ReadyStatus { leads: true, term }) = status {
                        self.leads(term);
                    }
                }
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Records a leader only for a newer term. A deposed leader may still report itself for a
    /// while.
    fn leads(&self, term: u64) {
        if self.seen.term.fetch_max(term, Ordering::AcqRel) < term {
            self.seen.leader.store(self.member, Ordering::Release);
            self.seen.leaders.fetch_add(1, Ordering::AcqRel);
            self.recorder.note(Fact::Leader(Leader { member: self.member, term }));
        }
    }

    async fn probe(self, mut phase: watch::Receiver<Phase>) {
        if phase.wait_for(|phase| *phase != Phase::Observe).await.is_err() {
            return;
        }
        let (mut client, lease) = (1, format!("probe{}", self.member));
        loop {
            let name = format!("probe{}-{client}", self.member);
            tokio::select! {
                _ = phase.wait_for(|phase| *phase == Phase::Stop) => return,
                done = self.probe_once(&name, &lease) => {
                    if done {
                        self.seen.note(self.member, |look| look.probes += 1);
                    }
                }
            }
            client += 1;
            tokio::time::sleep(POLL * 3).await;
        }
    }

    /// Claims and releases a lease through this member only, with a new client.
    async fn probe_once(&self, client: &str, lease: &str) -> bool {
        let Ok(session) = Session::connect(session_options(self.member)).await else { return false };
        let ttl = Duration::from_secs(1);
        let op = self.recorder.invoke(client, lease, Some(self.member), Call::Claim { ttl_ms: 1_000 });
        let claim = Claim { namespace: NAMESPACE.to_owned(), ttl, ..Claim::new(lease, client) };
        let outcome = session.claim(claim).await;
        self.recorder.returns(op, answer::of(&outcome, |grant| Answer::Granted { token: grant.token() }));
        let Ok(grant) = outcome else { return false };
        let call = Call::Release { token: grant.token(), cooldown_ms: 0 };
        let op = self.recorder.invoke(client, lease, Some(self.member), call);
        let outcome = session.release(&grant).await;
        self.recorder.returns(op, answer::of(&outcome, |()| Answer::Done));
        outcome.is_ok()
    }
}

/// The options of a session that uses only this member.
pub(crate) fn session_options(member: u64) -> Options {
    let endpoint: Result<Endpoint, _> = format!("{}:7400", address(member)).parse();
    Options { deadline: Duration::from_secs(2), ..Options::new(endpoint.into_iter().collect()) }
}

/// The status that a ready member reports.
struct ReadyStatus {
    leads: bool,
    term: u64,
}

async fn readyz(member: u64) -> io::Result<ReadyStatus> {
    let mut socket = TcpStream::connect(format!("{}:7400", address(member))).await?;
    let host = address(member);
    socket
        .write_all(format!("GET /readyz HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n").as_bytes())
        .await?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await?;
    let body =
        answer.split_once("\r\n\r\n").map(|(_, body)| body).filter(|_| answer.starts_with("HTTP/1.1 200"));
    let body = body.ok_or_else(|| io::Error::other("it is not ready"))?;
    let ready: serde_json::Value = serde_json::from_str(body)?;
    let leads = ready["leader"].is_string() && ready["leader"] == ready["member"];
    let term = ready["term"].as_str().and_then(|term| term.parse().ok()).unwrap_or(0);
    Ok(ReadyStatus { leads, term })
}
