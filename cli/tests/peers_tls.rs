//! Mutual TLS between three member processes, with folders from `tenure init`.
// promise:access-control

use member::setup::join::wall_seconds;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use member::setup::existing::ExistingMember;
use nix::sys::signal::Signal;
use rcgen::string::Ia5String;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType};
use support::{Port, Server, columns, done, init, init_three, said, serve, tenure, until};
use tempfile::TempDir;

use crate::common::managed::Managed;

/// The folders and reserved ports of three voters.
struct Folders {
    parent: TempDir,
    _ports: [[Port; 3]; 2],
}

impl Folders {
    fn make() -> Folders {
        let parent = TempDir::new().unwrap();
        let (peers, voters) = Port::of_voters();
        let clients = init_three(parent.path(), ["--voters", &voters]);
        Folders { parent, _ports: [peers, clients] }
    }

    fn folder(&self, id: u64) -> PathBuf {
        self.parent.path().join(id.to_string())
    }

    /// The cluster id from the configuration.
    fn cluster(&self) -> String {
        let toml = fs::read_to_string(self.folder(1).join("tenure.toml")).unwrap();
        toml.split("cluster = \"").nth(1).unwrap()[..32].to_owned()
    }
}

/// A claim through all of these members, as the operator.
fn claim(members: &[&Server], name: &str) -> (Option<i32>, String) {
    let endpoints: Vec<String> = members.iter().map(|member| member.endpoint()).collect();
    let first = members[0];
    let args = ["claim", name, "--holder", "me", "--patience", "20s"];
    said(first.operator(&args).env("TENURE_ENDPOINTS", endpoints.join(",")))
}

#[test]
fn tls_cluster_survives_the_loss_of_one_member() {
    let folders = Folders::make();
    let [one, two, three] = [1, 2, 3].map(|id| Server::of(&folders.folder(id)));
    let (code, said) = claim(&[&one, &two, &three], "a");
    assert_eq!(code, Some(0), "{said}");
    drop(three);
    let (code, said) = claim(&[&one, &two], "b");
    assert_eq!(code, Some(0), "{said}");
    let three = Server::of(&folders.folder(3));
    drop(two);
    let (code, said) = claim(&[&one, &three], "c");
    assert_eq!(code, Some(0), "{said}");
    for log in [one.log(), three.log()] {
        assert!(
            !log.contains("was refused") && !log.contains("refused the") && !log.contains("was rejected"),
            "{log}"
        );
    }
}

#[test]
fn join_requires_a_token_and_a_matching_certificate() {
    let folders = Folders::make();
    let [one, two, three] = [1, 2, 3].map(|id| Server::of(&folders.folder(id)));
    assert_eq!(claim(&[&one, &two, &three], "a").0, Some(0));
    let output = one.operator(&["members", "invite", "4"]).output().unwrap();
    let token = String::from_utf8(output.stdout).unwrap().trim_end().to_owned();
    let held = Port::reserve();
    let at = held.address.to_string();
    let join = |config: &Path, token: &str| {
        let config = config.join("tenure.toml");
        let words = ["join", "--allow-volatile-data", "--address", &at, "--token", token, "--config"];
        said(tenure(&words).arg(config))
    };
    let dev = folders.parent.path().join("dev");
    let (code, said) =
        said(tenure(&["join", "--dev", "--address", &at, "--token", &token, "--data"]).arg(&dev));
    assert!(code == Some(2) && said.contains("tenure init --node 4 --join --from tenure"), "{said}");

    // First with a certificate from another cluster's CA, then from ours.
    let theirs = Folders::make();
    let make = |from: &Folders, name: &str| {
        let from = from.folder(1);
        let words = ["--listen", "127.0.0.1:0", "--node", "4", "--join", "--from", from.to_str().unwrap()];
        let folder = init(&folders.parent.path().join(name), &words);
        let toml = fs::read_to_string(folder.join("tenure.toml")).unwrap();
        assert!(toml.contains("join = true"), "{toml}");
        fs::write(folder.join("tenure.toml"), toml.replace("127.0.0.1:7401", &at)).unwrap();
        folder
    };
    let (code, said) = join(&make(&theirs, "foreign"), &token);
    assert!(code == Some(1) && said.contains("the token is for member 4 of cluster"), "{said}");
    let four = make(&folders, "4");
    let right = fs::read(four.join("ca/peer.crt")).unwrap();
    fs::copy(theirs.folder(1).join("ca/peer.crt"), four.join("ca/peer.crt")).unwrap();
    let (code, said) = join(&four, &token);
    assert!(code == Some(1) && said.contains("does not belong to the cluster"), "{said}");
    fs::write(four.join("ca/peer.crt"), right).unwrap();
    let (code, said) = join(&four, &token);
    assert_eq!(code, Some(0), "{said}");
    let four = Server::of(&four);
    four.logged("leads=false", 1);
    let (_, _) = claim(&[&one], "b");
    let output = one.operator(&["members", "list"]).output().unwrap();
    let list = String::from_utf8(output.stdout).unwrap();
    assert!(list.contains(&format!("4\tobserver\t{at}\t")), "{list}");
    assert!(!one.log().contains("refused the"), "{}", one.log());
}

#[test]
fn a_member_with_another_clusters_certificate_does_not_start() {
    let (ours, theirs) = (Folders::make(), Folders::make());
    for file in ["peer.crt", "peer.key"] {
        fs::copy(theirs.folder(3).join("node").join(file), ours.folder(3).join("node").join(file)).unwrap();
    }
    let (code, said) = said(&mut serve(&ours.folder(3)));
    assert_eq!(code, Some(2), "{said}");
    for word in [format!("{}/member/3", theirs.cluster()), format!("{}/member/3, ", ours.cluster())] {
        assert!(said.contains(word.trim_end_matches(", ")), "{word:?} is not in: {said}");
    }
}

/// Gives a member a certificate with the correct subject, from an untrusted CA with the correct
/// name.
fn forge(folder: &Path, cluster: &str, id: u64) {
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    ca.distinguished_name.push(DnType::CommonName, "ca/peer");
    let ca_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let ca_pem = ca.self_signed(&ca_key).unwrap().pem();
    let mut params = CertificateParams::default();
    let name = format!("tenure://{cluster}/member/{id}");
    params.subject_alt_names = vec![SanType::URI(Ia5String::try_from(name).unwrap())];
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let cert = params.signed_by(&key, &Issuer::new(ca, ca_key)).unwrap();
    fs::write(folder.join("node/peer.crt"), cert.pem()).unwrap();
    fs::write(folder.join("node/peer.key"), key.serialize_pem()).unwrap();
    fs::set_permissions(folder.join("node/peer.key"), fs::Permissions::from_mode(0o600)).unwrap();
    // This member trusts both the real CA and the forged one.
    let real = fs::read_to_string(folder.join("ca/peer.crt")).unwrap();
    fs::write(folder.join("ca/peer.crt"), real + &ca_pem).unwrap();
}

#[test]
fn forged_peer_certificate_is_rejected_and_logged() {
    let folders = Folders::make();
    let [one, two, three] = [1, 2, 3].map(|id| Server::of(&folders.folder(id)));
    // Bootstrap needs all initial voters.
    let (code, said) = claim(&[&one, &two, &three], "a");
    assert_eq!(code, Some(0), "{said}");
    drop(three);
    forge(&folders.folder(3), &folders.cluster(), 3);
    let three = Server::of(&folders.folder(3));
    let (code, said) = claim(&[&one, &two], "b");
    assert_eq!(code, Some(0), "{said}");
    let refused = format!("refused the certificate of \"tenure://{}/member/3\"", folders.cluster());
    one.logged(&refused, 1);
    one.logged("no CA in peer.tls.ca", 1);
    three.logged("does not trust the CA", 1);
}

#[test]
fn certificate_is_judged_by_its_lifetime_and_its_expiry_ends_the_readiness() {
    let parent = TempDir::new().unwrap();
    let folder = init(&parent.path().join("1"), &[]);
    let read = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    let cluster = read("tenure.toml").split("cluster = \"").nth(1).unwrap()[..32].to_owned();
    let issue = |seconds| {
        let [key, ca_key] = ["node/peer.key", "ca/peer.key"].map(|it| KeyPair::from_pem(&read(it)).unwrap());
        let issuer = Issuer::from_ca_cert_pem(&read("ca/peer.crt"), ca_key).unwrap();
        let mut params = CertificateParams::default();
        params.subject_alt_names =
            vec![SanType::URI(format!("tenure://{cluster}/member/1").try_into().unwrap())];
        params.not_before = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(wall_seconds());
        params.not_after = params.not_before + Duration::from_secs(seconds);
        fs::write(folder.join("node/peer.crt"), params.signed_by(&key, &issuer).unwrap().pem()).unwrap();
    };
    issue(7 * 86_400);
    // Without TLS on the client port, the probe needs no CA.
    let files = "cert = 'node/peer.crt', key = 'node/peer.key', ca = 'ca/peer.crt'";
    let config = format!("data = 'data'\nlisten = '127.0.0.1:0'\npeer.tls = {{ {files} }}");
    fs::write(folder.join("tenure.toml"), config).unwrap();
    let member = Server::spawn(serve(&folder).arg("--insecure-no-authentication"));
    let probe = || support::get(member.clients(), "/readyz");
    until("the member is ready", || probe().status == 200);
    assert!(!support::get(member.clients(), "/v1/status").text.contains("certificate_expiring"));

    issue(5);
    member.signal(Signal::SIGHUP);
    until("the member is not ready", || probe().status == 503);
    assert!(probe().text.contains("peer port's certificate"));
    issue(3_600);
    member.signal(Signal::SIGHUP);
    until("the member is ready again", || probe().status == 200);
}

#[test]
fn only_the_issuer_of_the_client_port_ends_the_readiness() {
    for (port, own_end, unused_end, status) in
        [("client", 2001, 2901, 503), ("client", 2901, 2001, 200), ("peer", 2001, 2901, 200)]
    {
        let cluster = Managed::init("");
        let id = cluster.read("0/tenure.toml").split("cluster = \"").nth(1).unwrap()[..32].to_owned();
        let own = KeyPair::from_pem(&cluster.read(&format!("0/ca/{port}.key"))).unwrap();
        // As in a rotation, the file has two CAs of one name.
        let cas =
            [(own, own_end), (KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(), unused_end)]
                .map(|(key, year)| {
                    let mut params = CertificateParams::default();
                    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
                    params.subject_alt_names =
                        vec![SanType::URI(format!("tenure://{id}/ca/{port}").try_into().unwrap())];
                    params.not_after = rcgen::date_time_ymd(year, 1, 1);
                    params.self_signed(&key).unwrap().pem()
                });
        fs::write(cluster.folder.path(&format!("0/ca/{port}.crt")), cas.concat()).unwrap();
        let member = cluster.start(0);
        member.logged("ready for clients", 1);
        let folder = ExistingMember::in_folder(&cluster.folder.path("0")).unwrap();
        until(&format!("the {port} CA of {own_end} gives {status}"), || {
            folder
                .wait_until_ready(Duration::ZERO)
                .err()
                .as_deref()
                .unwrap_or("200")
                .contains(&status.to_string())
        });
    }
}

#[test]
fn cluster_returns_after_all_members_have_moved() {
    let folders = Folders::make();
    let members = [1, 2, 3].map(|id| Server::of(&folders.folder(id)));
    let operate = |members: &[Server; 3], line: &str| {
        let mut command = members[0].operator(&Vec::from_iter(line.split(' ')));
        command.arg("--patience=20s");
        command
    };
    let grant = done(operate(&members, "claim a --ttl 1h"));
    drop(members);
    let (ports, addresses) = Port::of_voters();
    let address = |id: u64| ports[id as usize - 1].address.to_string();
    let start_with = |setting| {
        [1, 2, 3].map(|id| {
            Server::of_with(
                &folders.folder(id),
                &[("TENURE_PEER_LISTEN", &address(id)), (setting, &addresses)],
            )
        })
    };

    let members = start_with("TENURE_PEER_VOTERS");
    until("status names the remedy", || {
        said(&mut operate(&members, "status")).1.contains("set peer.addresses")
    });
    drop(members);

    let members = start_with("TENURE_PEER_ADDRESSES");
    let mut offline = tenure(&["doctor", "--config", &members[0].path("tenure.toml")]);
    offline.env("TENURE_PEER_ADDRESSES", &addresses);
    done(operate(&members, "get a"));
    for mut doctor in [offline, operate(&members, "doctor")] {
        let findings = String::from_utf8(doctor.output().unwrap().stdout).unwrap();
        assert!(findings.contains(&address(2)), "{findings}");
    }
    for id in 1..=3 {
        let transfer = format!("members transfer-leadership {}", id % 3 + 1);
        until("another member leads", || said(&mut operate(&members, &transfer)).0 == Some(0));
        let mistyped = format!("members set-address {id} {}", members[0].clients());
        assert_eq!(said(&mut operate(&members, &mistyped)).0, Some(1));
        done(operate(&members, &format!("members set-address {id} {}", address(id))));
    }
    assert!(done(operate(&members, "status")).contains("addresses_overridden"));
    drop(members);

    let members = start_with("TENURE_PEER_VOTERS");
    done(operate(&members, &format!("check a {}", columns(&grant)[0])));
}
