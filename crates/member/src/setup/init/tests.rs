//! Tests of the folders that `init` creates, and of its errors.

use std::os::unix::fs::PermissionsExt;

use auth::tls::{Leaf, client_port, peer_port};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::*;
use crate::config::{Config, Flags};

fn none() -> BTreeMap<u64, String> {
    BTreeMap::new()
}

fn three() -> BTreeMap<u64, String> {
    parse_voters("1=localhost:7401,2=b.example:7401,3=10.0.0.3:7401").unwrap()
}

fn init(folder: PathBuf) -> Init {
    let hosts = ["lease1.example", "10.0.0.7"].map(|host| host.parse().unwrap()).into();
    Init { folder, hosts, listen: None }
}

/// The mode of every file and folder below `folder`.
fn listed(folder: &Path) -> BTreeMap<String, u32> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        all.insert(name.clone(), fs::metadata(&path).unwrap().permissions().mode() & 0o777);
        if path.is_dir() {
            all.extend(listed(&path).into_iter().map(|(inner, mode)| (format!("{name}/{inner}"), mode)));
        }
    }
    all
}

fn names(path: &Path) -> Vec<String> {
    Leaf::read(&CertificateDer::from_pem_file(path).unwrap()).unwrap().names
}

#[test]
fn member_listens_on_the_loopback_address_that_clients_use() {
    let parent = tempfile::tempdir().unwrap();
    let hosts = vec!["127.0.0.2".parse().unwrap()];
    let init = Init { hosts, ..init(parent.path().join("tenure")) };
    assert_eq!(init.cluster("alice", none()).unwrap().endpoint, "https://127.0.0.2:7400");
    let settings = fs::read_to_string(init.folder.join("tenure.toml")).unwrap();
    assert!(settings.contains("listen = \"127.0.0.2:7400\""), "{settings}");
}

#[test]
fn new_cluster_folder_is_private_and_complete() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("deep/tenure");
    let made = init(folder.clone()).cluster("alice", none()).unwrap();
    assert_eq!((made.member, made.endpoint.as_str()), (1, "https://lease1.example:7400"));
    let files = ".gitignore ca/client.crt ca/client.key ca/peer.crt ca/peer.key node/peer.crt node/peer.key node/server.crt \
                 node/server.key operator.env operator/alice.crt operator/alice.json operator/alice.key operator/alice.token tenure.toml data/identity.toml";
    let mut expected: BTreeMap<String, u32> = files.split(' ').map(|file| (file.to_owned(), 0o600)).collect();
    expected.extend(["ca", "data", "node", "operator"].map(|folder| (folder.to_owned(), 0o700)));
    assert_eq!(listed(&folder), expected);
    assert_eq!(fs::metadata(&folder).unwrap().permissions().mode() & 0o777, 0o700);
    assert_eq!(fs::read_dir(folder.parent().unwrap()).unwrap().count(), 1, "no staging folder is left");
    let plain = parent.path().join("plain");
    fs::create_dir(&plain).unwrap();
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode();
    assert_eq!(mode(folder.parent().unwrap()), mode(&plain), "ancestors have the default mode");

    let uri = |role| format!("tenure://{:032x}/{role}", made.cluster);
    assert_eq!(
        names(&folder.join("node/server.crt")),
        [&uri("member/1"), "lease1.example", "10.0.0.7", "juju-apiserver"]
    );
    assert_eq!(names(&folder.join("node/peer.crt")), [uri("member/1")]);
    assert_eq!(names(&folder.join("operator/alice.crt")), [uri("operator/alice")]);
    assert_eq!(names(&folder.join("ca/client.crt")), [uri("ca/client")]);
    assert_eq!(names(&folder.join("ca/peer.crt")), [uri("ca/peer")]);

    let config =
        Config::load(&Flags { config: Some(folder.join("tenure.toml")), ..Flags::default() }).unwrap();
    assert_eq!((config.cluster, config.member), (Some(made.cluster), Some(1)));
    assert_eq!(config.listen.to_string(), "0.0.0.0:7400", "the hosts are not loopback");
    assert_eq!(config.data, folder.join("data"));
    assert!(client_port(config.tls.unwrap()).is_ok());
    assert!(peer_port(config.peer_tls.unwrap(), config.cluster, config.member).is_ok());
    assert!(config.peer_voters.is_empty() && config.peer_listen.is_none());
    let env = fs::read_to_string(folder.join("operator.env")).unwrap();
    assert!(env.contains("\nexport TENURE_ENDPOINTS=https://lease1.example:7400\n"), "{env}");
    assert!(env.contains(&format!("TENURE_KEY={}/operator/alice.key\n", folder.display())), "{env}");
}

#[test]
fn certificates_have_correct_validity_and_unique_serials() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("tenure");
    init(folder.clone()).cluster("alice", none()).unwrap();
    let mut serials = Vec::new();
    for (file, days) in [
        ("ca/client", CA_DAYS),
        ("ca/peer", CA_DAYS),
        ("node/server", 365),
        ("node/peer", 365),
        ("operator/alice", 365),
    ] {
        let der = CertificateDer::from_pem_file(folder.join(format!("{file}.crt"))).unwrap();
        let (_, certificate) = X509Certificate::from_der(&der).unwrap();
        let validity = certificate.validity();
        let lasts = validity.not_after.timestamp() - validity.not_before.timestamp();
        // Expiry is staggered: member 1 expires 4 to 5 days early.
        let earlier = if file.starts_with("ca/") { 0..=0 } else { 0..=5 * 86_400 };
        assert!(earlier.contains(&(days * 86_400 + 3_600 - lasts)), "{file}: {lasts}");
        assert_eq!(certificate.raw_serial().len(), 16, "{file}");
        serials.push(certificate.raw_serial().to_vec());
        assert_eq!(certificate.is_ca(), file.starts_with("ca/"), "{file}");
    }
    serials.sort();
    serials.dedup();
    assert_eq!(serials.len(), 5, "serial numbers are unique");
}

const CA_DAYS: i64 = 3_653;

#[test]
fn member_certificates_expire_on_different_days() {
    let parent = tempfile::tempdir().unwrap();
    let first = parent.path().join("1");
    init(first.clone()).cluster("alice", three()).unwrap();
    for member in [2, 3] {
        init(parent.path().join(member.to_string())).member(member, &first, MemberKind::New).unwrap();
    }
    let until = |member: u64, file: &str| {
        let der = CertificateDer::from_pem_file(parent.path().join(format!("{member}/node/{file}.crt")));
        Leaf::read(&der.unwrap()).unwrap().until
    };
    for file in ["server", "peer"] {
        let ends = [1, 2, 3].map(|member| until(member, file));
        assert!(ends.is_sorted_by(|earlier, later| earlier - later > 2 * 86_400), "{file}: {ends:?}");
    }
}

#[test]
fn additional_member_uses_the_same_cas() {
    let parent = tempfile::tempdir().unwrap();
    let (first, second) = (parent.path().join("tenure"), parent.path().join("tenure-2"));
    let cluster = init(first.clone()).cluster("alice", three()).unwrap().cluster;
    let made = init(second.clone()).member(2, &first, MemberKind::New).unwrap();
    assert_eq!((made.cluster, made.member), (cluster, 2));
    let files = ".gitignore ca ca/client.crt ca/peer.crt data data/identity.toml node node/peer.crt node/peer.key node/server.crt \
                 node/server.key tenure.toml";
    assert_eq!(listed(&second).into_keys().collect::<Vec<_>>(), files.split(' ').collect::<Vec<_>>());
    assert_eq!(names(&second.join("node/peer.crt")), [format!("tenure://{cluster:032x}/member/2")]);
    for ca in ["ca/client.crt", "ca/peer.crt"] {
        assert_eq!(fs::read(first.join(ca)).unwrap(), fs::read(second.join(ca)).unwrap());
    }
    let issuer = |path: PathBuf| {
        let der = CertificateDer::from_pem_file(path).unwrap();
        let (_, certificate) = X509Certificate::from_der(&der).unwrap();
        certificate.issuer().to_string()
    };
    assert_eq!(issuer(second.join("node/peer.crt")), issuer(first.join("node/peer.crt")));
    for (folder, member, listens) in [(&first, 1, "127.0.0.1:7401"), (&second, 2, "0.0.0.0:7401")] {
        let flags = Flags { config: Some(folder.join("tenure.toml")), ..Flags::default() };
        let config = Config::load(&flags).unwrap();
        assert_eq!((config.cluster, config.member), (Some(cluster), Some(member)));
        assert_eq!(config.peer_voters, three());
        assert_eq!(config.peer_listen.unwrap().to_string(), listens, "a DNS name means all interfaces");
    }
}

#[test]
fn certificates_are_reissued_only_by_renew() {
    let parent = tempfile::tempdir().unwrap();
    let (first, again) = (parent.path().join("tenure"), parent.path().join("again"));
    init(first.clone()).cluster("alice", none()).unwrap();
    let error = init(again.clone()).member(1, &first, MemberKind::New).unwrap_err().to_string();
    assert!(error.contains("itself the folder of member 1") && error.contains("--renew"), "{error}");
    let renew = Renew { folder: again.clone(), member: 1, hosts: Vec::new(), old: None };
    renew.make(&first).unwrap();
    let files = ".gitignore ca ca/client.crt ca/peer.crt node node/peer.crt node/peer.key node/server.crt node/server.key";
    assert_eq!(listed(&again).into_keys().collect::<Vec<_>>(), files.split(' ').collect::<Vec<_>>());
    for file in ["node/peer.crt", "node/server.crt"] {
        assert_eq!(names(&again.join(file)), names(&first.join(file)), "the hosts are kept");
    }
    assert_ne!(
        fs::read(again.join("node/peer.key")).unwrap(),
        fs::read(first.join("node/peer.key")).unwrap()
    );
}

#[test]
fn renewal_of_a_joined_member_uses_its_old_certificate() {
    let parent = tempfile::tempdir().unwrap();
    let folder = |name: &str| parent.path().join(name);
    let (first, joined) = (folder("tenure"), folder("tenure-4"));
    init(first.clone()).cluster("alice", three()).unwrap();
    init(joined.clone()).member(4, &first, MemberKind::Joiner).unwrap();
    let renew = Renew { folder: folder("again"), member: 4, hosts: Vec::new(), old: None };
    let error = renew.make(&first).unwrap_err().to_string();
    assert!(error.contains("/member/1") && error.contains("--old"), "it is another member's: {error}");
    let renew = Renew { old: Some(joined.join("node/server.crt")), ..renew };
    renew.make(&first).unwrap();
    assert_eq!(names(&folder("again/node/server.crt")), names(&joined.join("node/server.crt")));
    let hosts = vec!["10.0.0.4".parse().unwrap()];
    let other = Renew { folder: folder("other"), hosts: hosts.clone(), ..renew };
    assert_eq!(other.make(&first).unwrap(), hosts, "explicit hosts replace the old ones");
    assert!(names(&folder("other/node/server.crt")).contains(&"10.0.0.4".to_owned()));
}

#[test]
fn additional_operator_gets_a_certificate_but_no_ca_key() {
    let parent = tempfile::tempdir().unwrap();
    let (first, bob) = (parent.path().join("tenure"), parent.path().join("tenure-bob"));
    let cluster = init(first.clone()).cluster("alice", none()).unwrap().cluster;
    init_operator("bob", &bob, &first).unwrap();
    let files = ".gitignore ca ca/client.crt operator operator.env operator/bob.crt operator/bob.key";
    assert_eq!(listed(&bob).into_keys().collect::<Vec<_>>(), files.split(' ').collect::<Vec<_>>());
    assert_eq!(names(&bob.join("operator/bob.crt")), [format!("tenure://{cluster:032x}/operator/bob")]);
    let env = fs::read_to_string(bob.join("operator.env")).unwrap();
    assert!(env.contains("\nexport TENURE_ENDPOINTS=https://lease1.example:7400\n"), "{env}");
    assert!(env.contains(&format!("TENURE_CERT={}/operator/bob.crt\n", bob.display())), "{env}");
}

#[test]
fn unlisted_voter_is_rejected() {
    let parent = tempfile::tempdir().unwrap();
    let (alone, first) = (parent.path().join("alone"), parent.path().join("first"));
    init(alone.clone()).cluster("alice", none()).unwrap();
    init(first.clone()).cluster("alice", three()).unwrap();
    let second = init(parent.path().join("second"));
    let error = |from: &Path, member| second.member(member, from, MemberKind::New).unwrap_err().to_string();
    assert!(error(&alone, 2).contains("single-member cluster, which has no member 2"));
    assert!(error(&first, 4).contains("member 4 is not among the initial voters (1=localhost:7401,2="));
    let others = parse_voters("2=b:1,3=c:1,4=d:1").unwrap();
    let error = second.cluster("alice", others).unwrap_err().to_string();
    assert!(error.contains("member 1 is not among"), "{error}");
    fs::remove_file(first.join("tenure.toml")).unwrap();
    let error = second.member(2, &first, MemberKind::New).unwrap_err().to_string();
    assert!(error.contains("voters cannot be read from") && error.contains("tenure.toml"), "{error}");
}

#[test]
fn unusable_ca_folder_is_reported_with_the_reason() {
    let parent = tempfile::tempdir().unwrap();
    let (first, other) = (parent.path().join("tenure"), parent.path().join("other"));
    init(first.clone()).cluster("alice", none()).unwrap();
    init(other.clone()).cluster("alice", none()).unwrap();
    let second = init(parent.path().join("second"));
    let error = |from: &Path, member| second.member(member, from, MemberKind::New).unwrap_err().to_string();
    assert!(error(&parent.path().join("none"), 2).contains("No such file"));
    assert!(error(&first, 1).contains("itself the folder of member 1"));
    fs::copy(other.join("ca/client.key"), first.join("ca/client.key")).unwrap();
    let mismatch = error(&first, 2);
    assert!(mismatch.contains("ca/client.key") && mismatch.contains("not the key of"), "{mismatch}");
    fs::copy(other.join("ca/client.crt"), first.join("ca/client.crt")).unwrap();
    assert!(error(&first, 2).contains("different clusters"));
    fs::copy(other.join("ca/peer.crt"), first.join("ca/client.crt")).unwrap();
    assert!(error(&first, 2).contains("the expected CA"));
    assert!(!second.folder.exists(), "nothing is left behind");
    assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 2);
}

#[test]
fn ca_key_in_another_format_than_pkcs8_is_refused() {
    use aws_lc_rs::encoding::AsDer;
    use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair};

    let parent = tempfile::tempdir().unwrap();
    let first = parent.path().join("tenure");
    init(first.clone()).cluster("alice", none()).unwrap();
    let file = first.join("ca/client.key");
    let key = input::pem::private_key(&fs::read(&file).unwrap()).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, key.secret_der()).unwrap();
    let sec1 = data_encoding::BASE64.encode(key.private_key().as_der().unwrap().as_ref());
    fs::write(&file, format!("-----BEGIN EC PRIVATE KEY-----\n{sec1}\n-----END EC PRIVATE KEY-----\n"))
        .unwrap();
    let error = init(parent.path().join("second")).member(2, &first, MemberKind::New).unwrap_err();
    assert!(error.to_string().contains("use PKCS #8"), "{error}");
}

#[test]
fn existing_files_are_not_overwritten() {
    let parent = tempfile::tempdir().unwrap();
    let folder = parent.path().join("tenure");
    init(folder.clone()).cluster("alice", none()).unwrap();
    let key = fs::read(folder.join("ca/peer.key")).unwrap();
    let error = init(folder.clone()).cluster("alice", none()).unwrap_err();
    assert_eq!(error.exit_kind(), crate::error::ExitKind::Refused);
    let text = error.to_string();
    assert!(text.contains("tenure serve --config") && text.contains("tenure init --node 2 --from"), "{text}");
    assert_eq!(fs::read(folder.join("ca/peer.key")).unwrap(), key);

    let strange = parent.path().join("strange");
    fs::create_dir(&strange).unwrap();
    init(strange.clone()).cluster("alice", none()).unwrap();
    let full = parent.path().join("full");
    fs::create_dir(&full).unwrap();
    fs::write(full.join("notes"), "mine").unwrap();
    let error = init(full.clone()).cluster("alice", none()).unwrap_err().to_string();
    assert!(error.contains("not empty; nothing was changed"), "{error}");
    assert_eq!(fs::read_dir(&full).unwrap().count(), 1);
    let error = init(full.join("notes")).cluster("alice", none()).unwrap_err().to_string();
    assert!(error.contains("is not a folder"), "{error}");
}

#[test]
fn invalid_operator_name_is_rejected() {
    let parent = tempfile::tempdir().unwrap();
    for name in ["", "a/b", "../x", "a b", "é"] {
        let error = init(parent.path().join("tenure")).cluster(name, none()).unwrap_err().to_string();
        assert!(error.contains(&format!("the operator's name {:?}", name)), "{error}");
    }
}

#[test]
fn shell_quoting_preserves_the_word() {
    for (word, shown) in [
        ("a/b-c_d.e:1", "a/b-c_d.e:1"),
        ("a b", "'a b'"),
        ("it's", r"'it'\''s'"),
        ("$HOME", "'$HOME'"),
        ("[::1]", "'[::1]'"),
    ] {
        assert_eq!(shell_quoted(word), shown);
    }
}
