//! Tests of mutual TLS between members, over loopback sockets.
// promise:access-control

use std::path::Path;

use auth::tls::{Reload, TlsFiles, peer_port};
use replica::{Link, Network};

use super::super::TcpNetwork;
use super::super::link::TcpLink;
use super::super::tests::{Member, PATIENCE, ask};
use super::*;
use crate::setup::init::{Init, MemberKind, Renew, add_authorities, switch_authorities};

/// The folders of a cluster's three members, and its id.
struct Cluster {
    parent: tempfile::TempDir,
    id: u128,
}

impl Cluster {
    fn new() -> Cluster {
        let parent = tempfile::tempdir().unwrap();
        let init = |member: u64| Init {
            folder: parent.path().join(member.to_string()),
            hosts: vec!["localhost".parse().unwrap()],
            listen: None,
        };
        let voters = crate::config::parse_voters("1=localhost:1,2=localhost:2,3=localhost:3").unwrap();
        let id = init(1).cluster("alice", voters).unwrap().cluster;
        for member in [2, 3] {
            init(member).member(member, &parent.path().join("1"), MemberKind::New).unwrap();
        }
        Cluster { parent, id }
    }

    fn who(&self, member: u64) -> PeerIdentity {
        PeerIdentity { cluster: self.id, member }
    }

    fn files(&self, member: u64, pair: &str, ca: &str) -> TlsFiles {
        let folder = self.parent.path().join(member.to_string());
        let file = |name: &str| folder.join(Path::new(name));
        TlsFiles {
            binding_cas: Vec::new(),
            cert: file(&format!("{pair}.crt")),
            key: file(&format!("{pair}.key")),
            ca: Some(file(&format!("ca/{ca}.crt"))),
        }
    }

    /// A member's certificate and trusted CAs.
    fn security(&self, member: u64) -> Security {
        let files = self.files(member, "node/peer", "peer");
        Security::Mutual(Arc::new(peer_port(files, Some(self.id), Some(member)).unwrap()))
    }

    /// Starts a listener as member 2.
    fn listening(&self, security: Security) -> Member {
        Member::start_as(self.who(2), security)
    }
}

/// A link that expects member 2 at the address of `to`.
fn link(me: PeerIdentity, security: Security, to: &Member) -> TcpLink {
    TcpNetwork::new(me, security).link(2, &to.address.to_string())
}

/// Sends a request that must fail, and returns the error.
async fn why(me: PeerIdentity, security: Security, to: &Member) -> String {
    ask(&link(me, security, to), b"a").await.unwrap_err()
}

#[tokio::test]
async fn members_exchange_large_frames_over_tls() {
    let cluster = Cluster::new();
    let two = cluster.listening(cluster.security(2));
    let link = link(cluster.who(1), cluster.security(1), &two);
    assert_eq!(ask(&link, b"a").await.unwrap(), b"a\x01");
    let large = vec![7; 3_000_000];
    assert_eq!(ask(&link, &large).await.unwrap(), [large, vec![1]].concat());
}

/// Row 56: an unknown CA between members.
#[tokio::test]
async fn another_clusters_member_is_refused_on_both_sides() {
    let (ours, theirs) = (Cluster::new(), Cluster::new());
    let two = ours.listening(ours.security(2));
    // The caller claims our cluster, but has another cluster's certificate and CA.
    let said = why(ours.who(1), theirs.security(1), &two).await;
    assert!(said.contains("no CA in peer.tls.ca issued it"), "{said}");
    // If the caller trusts our CA, the listener rejects it.
    let files =
        TlsFiles { ca: ours.files(1, "node/peer", "peer").ca, ..theirs.files(1, "node/peer", "peer") };
    let credulous = Security::Mutual(Arc::new(peer_port(files, None, None).unwrap()));
    let said = why(ours.who(1), credulous, &two).await;
    assert!(said.contains("does not trust the CA"), "{said}");
    assert_eq!(*two.connections.borrow(), 0);
}

/// Row 57, between members: the error gives the actual and the expected name.
#[tokio::test]
async fn certificate_is_valid_for_one_member_only() {
    let cluster = Cluster::new();
    let two = cluster.listening(cluster.security(2));
    let said = why(cluster.who(1), cluster.security(3), &two).await;
    assert!(said.contains("another member's certificate"), "{said}");
    // A listener with the wrong certificate is rejected even if its hello is right.
    let three = cluster.listening(cluster.security(3));
    let said = why(cluster.who(1), cluster.security(1), &three).await;
    let id = format!("{:032x}", cluster.id);
    let words = format!("member 3 of cluster {id}, not member 2 of cluster {id}");
    assert!(said.contains(&words), "{said}");
    assert_eq!((*two.connections.borrow(), *three.connections.borrow()), (0, 0));
}

/// Row 56: a client certificate on the peer port. The error gives the actual and the expected name.
#[tokio::test]
async fn client_certificate_is_rejected_on_the_peer_port() {
    let cluster = Cluster::new();
    let two = cluster.listening(cluster.security(2));
    let operator = cluster.files(1, "operator/alice", "peer");
    let Err(error) = peer_port(operator.clone(), None, None) else {
        panic!("accepted as a member's certificate")
    };
    let error = error.to_string();
    assert!(error.contains("/operator/alice") && error.contains("tenure://CLUSTER/member/N"), "{error}");
    // The client port's certificate has the member's name, but is not valid for client
    // authentication.
    let files = cluster.files(1, "node/server", "peer");
    let security = Security::Mutual(Arc::new(peer_port(files, None, None).unwrap()));
    let said = why(cluster.who(1), security, &two).await;
    assert!(said.contains("not a peer certificate"), "{said}");
}

/// Each side ends the connection by itself, because the other side may be the intruder.
#[tokio::test]
async fn retiring_a_ca_ends_only_the_connections_of_its_certificates() {
    for listener_retires in [true, false] {
        let cluster = Cluster::new();
        let folder = |name: &str| cluster.parent.path().join(name);
        add_authorities(&folder("1")).unwrap();
        switch_authorities(&folder("1")).unwrap();
        let renewed = |member: u64, name: &str| {
            let hosts = vec!["localhost".parse().unwrap()];
            Renew { folder: folder(name), member, hosts, old: None }.make(&folder("1")).unwrap();
            let file = |file| folder(name).join(file);
            TlsFiles {
                binding_cas: Vec::new(),
                cert: file("node/peer.crt"),
                key: file("node/peer.key"),
                ca: Some(file("ca/peer.crt")),
            }
        };
        let port = |files: TlsFiles| Arc::new(peer_port(files, None, None).unwrap());
        let (own, other) = if listener_retires { (2, 1) } else { (1, 2) };
        let (retiring, safe) = (port(renewed(own, "retiring")), renewed(other, "safe"));
        let leaked = TlsFiles { ca: safe.ca.clone(), ..cluster.files(other, "node/peer", "peer") };
        let [safe, leaked] = [safe, leaked].map(|files| {
            let (ours, theirs) = (Security::Mutual(Arc::clone(&retiring)), Security::Mutual(port(files)));
            let (listener, caller) = if listener_retires { (ours, theirs) } else { (theirs, ours) };
            let two = cluster.listening(listener);
            (link(cluster.who(1), caller, &two), two)
        });
        let unanswered = leaked.0.ask(b"no".to_vec());
        for (link, _) in [&safe, &leaked] {
            assert_eq!(ask(link, b"a").await.unwrap(), b"a\x01");
        }

        let file = folder("retiring").join("ca/peer.crt");
        let both = input::pem::certificate_texts(&std::fs::read(&file).unwrap()).unwrap();
        std::fs::write(&file, &both[1]).unwrap();
        retiring.reload_and_log(true);
        assert!(timeout(PATIENCE, unanswered).await.expect("the connection ends").is_err());
        assert!(ask(&leaked.0, b"b").await.is_err());
        assert_eq!(ask(&safe.0, b"b").await.unwrap(), b"b\x01", "it is still the first connection");
    }
}

#[tokio::test]
async fn mixing_plain_and_tls_is_reported() {
    let cluster = Cluster::new();
    let secured = cluster.listening(cluster.security(2));
    let said = why(cluster.who(1), Security::Plain, &secured).await;
    // The caller cannot know the reason. The listener logs it.
    assert!(said.contains("ended before it identified itself"), "{said}");
    let plain = cluster.listening(Security::Plain);
    let said = why(cluster.who(1), cluster.security(1), &plain).await;
    assert!(said.contains("does not speak TLS") && said.contains("peer.tls.*"), "{said}");
}

#[test]
fn own_certificate_must_match_the_identity() {
    let cluster = Cluster::new();
    let files = cluster.files(2, "node/peer", "peer");
    for (id, member) in [(cluster.id, 1), (7, 2)] {
        let Err(error) = peer_port(files.clone(), Some(id), Some(member)) else { panic!("accepted") };
        let error = error.to_string();
        let wanted = format!("tenure://{id:032x}/member/{member}");
        assert!(
            error.contains(&wanted) && error.contains(&format!("{:032x}/member/2", cluster.id)),
            "{error}"
        );
        // The same applies if only the data folder has the identity.
        let reloading = peer_port(files.clone(), None, None).unwrap();
        assert!(reloading.get().check(&files, id, member).unwrap_err().to_string().contains(&wanted));
    }
    assert!(peer_port(files, Some(cluster.id), Some(2)).is_ok());
}
