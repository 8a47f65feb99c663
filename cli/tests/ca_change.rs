//! Rotates both CAs of three running members while holders extend. A member restarts in each phase,
//! and no lease may be lost.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::extends::wait_for_extends;
use nix::sys::signal::Signal;
use support::{PATIENCE, Port, Server, init, init_three, said, serve, tenure, until};
use tempfile::TempDir;
use tenure_client::{Acquire, ClientCertFiles, Endpoint, Guard, Options, Session, Tls, TlsFiles};

/// The number of leases in each of the three sessions.
const LEASES: usize = 10;
/// Long enough for a busy machine, and short enough for several extends during the test.
const TTL: Duration = Duration::from_secs(10);

/// Three voters with their folders and ports, and a client's certificate files.
struct Cluster {
    parent: TempDir,
    members: Vec<Option<Server>>,
    _ports: [[Port; 3]; 2],
}

impl Cluster {
    fn start() -> Cluster {
        Cluster::start_first(3)
    }

    /// Starts only the first `count` of the three members.
    fn start_first(count: usize) -> Cluster {
        let parent = TempDir::new().unwrap();
        let (peers, voters) = Port::of_voters();
        let clients = init_three(parent.path(), ["--voters", &voters]);
        let folder = |id: usize| parent.path().join(id.to_string());
        let client = parent.path().join("client");
        fs::create_dir(&client).unwrap();
        let members = (1..=count).map(|id| Some(Server::of(&folder(id)))).collect();
        let cluster = Cluster { parent, members, _ports: [peers, clients] };
        put(&cluster.folder(1).join("ca/client.crt"), &client.join("ca.crt"));
        cluster.renew_client(&cluster.folder(1));
        cluster
    }

    fn folder(&self, id: usize) -> PathBuf {
        self.parent.path().join(id.to_string())
    }

    fn client(&self, file: &str) -> PathBuf {
        self.parent.path().join("client").join(file)
    }

    /// Gives the client the operator's certificate of a folder.
    fn renew_client(&self, from: &Path) {
        for end in ["crt", "key"] {
            put(&from.join(format!("operator/admin.{end}")), &self.client(&format!("own.{end}")));
        }
    }

    fn restart(&mut self, id: usize) {
        // Kill the old process first, because the new one uses the same ports.
        drop(self.members[id - 1].take());
        self.members[id - 1] = Some(Server::of(&self.folder(id)));
    }

    /// Applies `change` to each member's folder, and waits for the member to reload.
    fn each_takes(&self, change: impl Fn(usize, &Path)) {
        for (id, member) in (1..).zip(self.members.iter().flatten()) {
            const TAKEN: &str = "loaded new certificates";
            let before = member.log().matches(TAKEN).count();
            change(id, &self.folder(id));
            member.signal(Signal::SIGHUP);
            // One line for the client port, and one for the peer port.
            member.logged(TAKEN, before + 2);
        }
    }

    /// Runs a `tenure ca` step, and copies the resulting CAs to all members and the client.
    fn step(&self, subcommand: &str) {
        self.each_takes(|id, folder| {
            if id == 1 {
                let (code, said) = said(tenure(&["ca", subcommand]).arg(folder));
                assert_eq!(code, Some(0), "{said}");
            } else {
                for ca in ["ca/client.crt", "ca/peer.crt"] {
                    put(&self.folder(1).join(ca), &folder.join(ca));
                }
            }
        });
        put(&self.folder(1).join("ca/client.crt"), &self.client("ca.crt"));
    }

    /// Makes new certificates for each member, and for the operator.
    fn renew(&self) {
        let from = self.folder(1);
        let from = from.to_str().unwrap();
        self.each_takes(|id, folder| {
            let (node, made) = (id.to_string(), self.parent.path().join(format!("{id}-renewed")));
            let old = folder.join("node/server.crt");
            let old = old.to_str().unwrap();
            init(&made, &["--node", &node, "--renew", "--from", from, "--old", old]);
            for name in ["server", "peer"] {
                // A reload between the two copies sees a mismatched pair, and keeps the old one.
                for end in ["key", "crt"] {
                    let file = format!("node/{name}.{end}");
                    put(&made.join(&file), &folder.join(&file));
                }
            }
        });
        let made = init(&self.parent.path().join("admin"), &["--operator", "admin", "--from", from]);
        self.renew_client(&made);
        for end in ["crt", "key"] {
            let file = format!("operator/admin.{end}");
            put(&made.join(&file), &self.folder(1).join(&file));
        }
    }

    fn options(&self, first: usize) -> Options {
        let mut endpoints: Vec<Endpoint> =
            self.members.iter().flatten().map(|member| member.endpoint().parse().unwrap()).collect();
        endpoints.rotate_left(first);
        let own = ClientCertFiles { cert: self.client("own.crt"), key: self.client("own.key") };
        let tls = Tls::load(TlsFiles { ca: self.client("ca.crt"), own: Some(own) }).unwrap();
        Options { tls: Some(tls), deadline: PATIENCE, ..Options::new(endpoints) }
    }
}

/// Replaces a file atomically.
fn put(from: &Path, to: &Path) {
    let aside = to.with_extension("aside");
    fs::copy(from, &aside).unwrap();
    fs::rename(aside, to).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn ca_rotation_loses_no_lease() {
    let mut cluster = Cluster::start();
    let mut guards = Vec::new();
    for first in 0..3 {
        let session = Session::connect(cluster.options(first)).await.unwrap();
        for lease in 0..LEASES {
            let acquire = Acquire { ttl: TTL, ..Acquire::new(format!("{first}/{lease}"), "holder") };
            guards.push(session.hold(acquire).await.unwrap());
        }
    }
    let tokens: Vec<u64> = guards.iter().map(Guard::token).collect();
    let old = cluster.folder(1).join("old");
    fs::create_dir(&old).unwrap();
    for end in ["crt", "key"] {
        put(&cluster.client(&format!("own.{end}")), &old.join(format!("own.{end}")));
    }

    cluster.step("add");
    cluster.restart(1);
    wait_for_extends(&guards).await;
    let (code, stderr) = said(tenure(&["ca", "switch"]).arg(cluster.folder(1)));
    assert_eq!(code, Some(0), "{stderr}");
    cluster.renew();
    cluster.restart(2);
    wait_for_extends(&guards).await;
    cluster.step("retire");
    cluster.restart(3);
    wait_for_extends(&guards).await;

    assert!(guards.iter().all(Guard::is_held));
    let session = Session::connect(cluster.options(0)).await.unwrap();
    for (guard, token) in guards.iter().zip(&tokens) {
        let grant = guard.grant();
        let checked = session.check(grant.namespace(), grant.name(), *token).await;
        assert_eq!(checked.unwrap().holder, "holder", "{}", grant.name());
    }
    support::done(
        tenure(&["get", "a"]).env("TENURE_ACCESS_FILE", cluster.folder(1).join("operator/admin.json")),
    );
    let member = cluster.members[0].as_ref().unwrap();
    let mut get = member.command(&["get", "0/0", "--patience", "1s"]);
    get.env("TENURE_CERT", old.join("own.crt")).env("TENURE_KEY", old.join("own.key"));
    let (code, stderr) = said(&mut get);
    assert_eq!(code, Some(3), "a certificate of the old CA is refused: {stderr}");
}

#[test]
fn early_retirement_is_refused_by_the_command_and_by_a_member() {
    let mut cluster = Cluster::start();
    let [first, third] = [1, 3].map(|id| cluster.folder(id));
    let ca = |words: &[&str]| said(tenure(&["ca"]).args(words).arg(&first));
    let copy_pair = |from: &str, to: &str| {
        for end in ["crt", "key"] {
            put(&third.join(from).with_extension(end), &third.join(to).with_extension(end));
        }
    };
    copy_pair("node/peer", "old");
    cluster.step("add");
    assert_eq!(ca(&["switch"]).0, Some(0));
    cluster.renew();
    copy_pair("old", "node/peer");
    drop(cluster.members[2].take());
    let (code, stderr) = ca(&["retire", "--patience", "2s"]);
    assert!(code == Some(1) && stderr.contains("3."), "a stopped member may have an old one: {stderr}");
    let closed = Port::reserve();
    assert_eq!(ca(&["retire", "--endpoints", &format!("https://{}", closed.address)]).0, Some(3));
    cluster.restart(3);
    until("status names member 3", || {
        let status = cluster.members[0].as_ref().unwrap().operator(&["status"]).output().unwrap();
        let lines = String::from_utf8(status.stdout).unwrap();
        lines.lines().map(|line| line.contains("old_ca")).eq([false, false, true])
    });

    let (code, stderr) = ca(&["retire"]);
    assert!(code == Some(1) && stderr.contains("old CA: 3."), "{stderr}");
    assert_eq!(ca(&["retire", "--token-file", "missing"]).0, Some(2));
    assert_eq!(ca(&["retire", "--force"]).0, Some(0));
    put(&first.join("ca/peer.crt"), &third.join("ca/peer.crt"));
    let member = cluster.members[2].take().unwrap();
    member.signal(Signal::SIGHUP);
    member.logged("the old ones stay in use", 1);
    drop(member);
    let (code, stderr) = Server::try_spawn(serve(&third)).err().unwrap();
    assert!(code == Some(2) && stderr.contains("no CA in"), "{stderr}");
}

#[test]
fn retirement_is_refused_before_the_cluster_has_formed() {
    let cluster = Cluster::start_first(1);
    let ca = |step| said(tenure(&["ca", step]).arg(cluster.folder(1)));
    cluster.step("add");
    assert_eq!(ca("switch").0, Some(0));
    cluster.renew();
    let (code, stderr) = ca("retire");
    assert!(code == Some(3) && stderr.contains("has no leader"), "{stderr}");
}
