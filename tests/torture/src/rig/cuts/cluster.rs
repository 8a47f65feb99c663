//! A three-member cluster from `tenure init`, with TLS on both ports and a network namespace per
//! member.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};
use serde_json::Value;
use tenure_client::{ClientCertFiles, Endpoint, Tls, TlsFiles, fetch};

use super::{endpoint, find};
use crate::rig::RunError;
use crate::rig::command::run;
use crate::rig::member::in_namespace;
use crate::rig::net::{CLIENTS, Network, NodeId, address};

/// How long a member may take to answer.
const ANSWER: Duration = Duration::from_millis(500);

/// The members' processes.
pub(super) struct Cluster {
    /// The running members.
    members: BTreeMap<NodeId, Child>,
    program: PathBuf,
    folder: PathBuf,
    /// Each member's network namespace.
    namespaces: BTreeMap<NodeId, String>,
    clients: String,
}

/// The connection settings for clients.
#[derive(Clone)]
pub(super) struct ClientSettings {
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) tls: Tls,
}

impl Cluster {
    /// Creates and starts the members, and waits until all are ready.
    pub(super) fn start(
        tenure: &Path,
        folder: &Path,
        network: &Network,
        count: u64,
    ) -> Result<Cluster, RunError> {
        let program = tenure.to_string_lossy();
        let voters = (1..=count).map(|member| format!("{member}={}:7401", address(member)));
        let voters = voters.collect::<Vec<_>>().join(",");
        let of = |member: NodeId| folder.join(member.to_string()).to_string_lossy().into_owned();
        // Construct this first, so that its `Drop` stops the running members if a later one fails.
        let mut cluster = Cluster {
            members: BTreeMap::new(),
            program: tenure.to_owned(),
            folder: folder.to_owned(),
            namespaces: (1..=count).map(|member| (member, network.namespace(member))).collect(),
            clients: network.namespace(CLIENTS),
        };
        for member in 1..=count {
            let (host, own, first) = (address(member), of(member), of(1));
            let (listen, number) = (format!("{host}:7400"), member.to_string());
            let begins: &[&str] = match member {
                1 => &["--voters", &voters],
                _ => &["--node", &number, "--from", &first],
            };
            run(&[&[&*program, "init", &own, "--host", &host, "--listen", &listen], begins].concat())?;
        }
        (1..=count).try_for_each(|member| cluster.begin(member))?;
        cluster.until_ready(super::READY_WITHIN)?;
        Ok(cluster)
    }

    /// Starts a member. The calling thread must live as long as the rig, because the process dies
    /// with it.
    pub(super) fn begin(&mut self, member: NodeId) -> Result<(), RunError> {
        let log =
            OpenOptions::new().create(true).append(true).open(self.folder.join(format!("{member}.log")))?;
        let mut command = in_namespace(&self.namespaces[&member]);
        command.arg(&self.program).args(["serve", "--config"]);
        command.arg(self.folder.join(format!("{member}/tenure.toml")));
        command.stdout(log.try_clone()?).stderr(log);
        self.members.insert(member, command.spawn()?);
        Ok(())
    }

    /// Kills a member.
    pub(super) fn kill(&mut self, member: NodeId) -> Result<(), RunError> {
        if let Some(mut child) = self.members.remove(&member) {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    pub(super) fn reach(&self) -> Result<ClientSettings, RunError> {
        let first = self.folder.join("1");
        let own = |end: &str| first.join("operator").join(format!("admin.{end}"));
        let own = ClientCertFiles { cert: own("crt"), key: own("key") };
        let tls = Tls::load(TlsFiles { ca: first.join("ca/client.crt"), own: Some(own) });
        let endpoints = self.nodes().map(|node| endpoint(node).parse()).collect::<Result<_, _>>();
        let rig = |why: String| RunError::Rig(why);
        Ok(ClientSettings {
            tls: tls.map_err(|error| rig(error.to_string()))?,
            endpoints: endpoints.map_err(|_| rig("a member has no address".to_owned()))?,
        })
    }

    /// Waits until every member is ready.
    pub(super) fn until_ready(&self, within: Duration) -> Result<(), RunError> {
        let all_ready = || {
            let ready = self.ask_all("/readyz").ok()?;
            ready.iter().all(Option::is_some).then_some(())
        };
        find(within, "not all members were ready", all_ready)
    }

    /// Waits until the members agree on a leader, and returns it.
    pub(super) fn leader(&self, within: Duration) -> Result<NodeId, RunError> {
        let agreed = || {
            let said = self.ask_all("/readyz").ok()?;
            let leader = |said: &Option<String>| {
                let ready: Value = serde_json::from_str(said.as_ref()?).ok()?;
                ready["leader"].as_str()?.parse().ok()
            };
            let leaders: Option<Vec<NodeId>> = said.iter().map(leader).collect();
            leaders?.into_iter().reduce(|a, b| if a == b { a } else { 0 }).filter(|leader| *leader > 0)
        };
        find(within, "the members did not agree on a leader", agreed)
    }

    /// The members that report themselves as leader in their metrics.
    pub(super) fn reported_leaders(&self) -> Result<Vec<NodeId>, RunError> {
        let said = self.ask_all("/metrics")?;
        let leads = |text: &Option<String>| {
            text.as_ref().is_some_and(|text| text.lines().any(|line| line == "tenure_raft_leads 1"))
        };
        Ok(self.nodes().zip(&said).filter(|(_, text)| leads(text)).map(|(node, _)| node).collect())
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        1..=self.namespaces.len() as NodeId
    }

    /// Fetches `path` from each member, on a thread in the clients' namespace. A failure gives
    /// `None`.
    fn ask_all(&self, path: &str) -> Result<Vec<Option<String>>, RunError> {
        let (reach, namespace) = (self.reach()?, File::open(format!("/run/netns/{}", self.clients))?);
        let asked = std::thread::scope(|scope| {
            let asked = scope.spawn(|| -> std::io::Result<_> {
                setns(namespace, CloneFlags::CLONE_NEWNET)?;
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
                Ok(runtime.block_on(async {
                    let mut all = Vec::new();
                    for endpoint in &reach.endpoints {
                        all.push(ask(endpoint, &reach.tls, path).await);
                    }
                    all
                }))
            });
            asked.join()
        });
        Ok(asked.map_err(|_| RunError::Rig("a thread panicked".to_owned()))??)
    }
}

async fn ask(endpoint: &Endpoint, tls: &Tls, path: &str) -> Option<String> {
    let mut answer = fetch(std::slice::from_ref(endpoint), (Some(tls), None), path, ANSWER).await.ok()?;
    let mut text = Vec::new();
    while let Some(piece) = answer.piece(ANSWER).await.ok()? {
        text.extend_from_slice(&piece);
    }
    String::from_utf8(text).ok()
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for member in self.members.values_mut() {
            // Safe even if it has exited: its pid is not reused until it is reaped.
            let _ = member.kill();
            let _ = member.wait();
        }
    }
}
