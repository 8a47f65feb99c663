//! Client TLS with real processes: the files from `init`, accepted clients, and the errors for
//! rejected ones.
// promise:access-control

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use nix::sys::signal::Signal;
use rcgen::{CertificateParams, Issuer, KeyPair, date_time_ymd};
use support::{PATIENCE, Server, binary, connect, done, init, said, serve, tenure, until};
use tenure_client::{Claim, ClientCertFiles, Options, Session, Tls, TlsFiles};

/// Runs a command that must fail to connect, and returns its stderr.
fn unreachable(command: &mut std::process::Command) -> String {
    let (code, said) = said(command);
    assert_eq!(code, Some(3), "{said}");
    assert!(said.starts_with("error[unavailable]: no endpoint could be reached: "), "{said}");
    said
}

fn has(text: &str, words: &[&str]) {
    for word in words {
        assert!(text.contains(word), "{word:?} is not in: {text}");
    }
}

#[test]
fn init_creates_a_working_member_and_operator() {
    let member = Server::secured();
    let (code, said) = said(&mut member.operator(&["claim", "db/primary", "--holder", "me"]));
    assert_eq!(code, Some(0), "{said}");
    // A command under `tenure run` inherits the TLS files given as flags.
    let check = r#""$0" check "$TENURE_LEASE" "$TENURE_TOKEN""#;
    let (ca, cert, key) =
        (member.path("ca/client.crt"), member.path("operator/admin.crt"), member.path("operator/admin.key"));
    let endpoint = member.endpoint();
    let mut run =
        tenure(&["run", "job", "--endpoints", &endpoint, "--ca", &ca, "--cert", &cert, "--key", &key, "--"]);
    let (code, stderr) = support::said(run.args(["sh", "-c", check, binary()]));
    assert_eq!(code, Some(0), "{stderr}");
}

#[test]
fn new_session_uses_a_renewed_certificate() {
    let member = Server::secured();
    let bob = member.folder.with_file_name("bob");
    init(&bob, &["--from", &member.path(""), "--operator", "bob"]);
    let own = |end: &str| member.folder.join(format!("own.{end}"));
    for end in ["crt", "key"] {
        fs::copy(member.path(&format!("operator/admin.{end}")), own(end)).unwrap();
    }
    let files = ClientCertFiles { cert: own("crt"), key: own("key") };
    let tls = Tls::load(TlsFiles { ca: member.path("ca/client.crt").into(), own: Some(files) }).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let claim = |name: &str| {
        let endpoints = vec![member.endpoint().parse().unwrap()];
        let options = Options { deadline: PATIENCE, tls: Some(tls.clone()), ..Options::new(endpoints) };
        let claim = Claim::new(name, "me");
        runtime.block_on(async {
            let session = Session::connect(options).await.unwrap();
            session.claim(claim).await.unwrap();
            session.close().await;
        });
    };
    claim("db/first");
    for end in ["crt", "key"] {
        fs::rename(bob.join(format!("operator/bob.{end}")), own(end)).unwrap();
    }
    claim("db/second");
    let claims = || fs::read_to_string(member.path("audit.jsonl")).unwrap();
    until("the claim is audited", || claims().contains("db/second"));
    let log = claims();
    let who = |name: &str| log.lines().find(|line| line.contains(name)).unwrap();
    assert!(who("db/first").contains(r#""who":"admin""#), "{log}");
    assert!(who("db/second").contains(r#""who":"bob""#), "{log}");
}

#[test]
fn connection_limit_is_explained_and_admits_an_operator() {
    let member = Server::secured_with(&[("TENURE_LIMITS_CONNECTIONS", "1")]);
    let files = ClientCertFiles {
        cert: member.path("operator/admin.crt").into(),
        key: member.path("operator/admin.key").into(),
    };
    let tls = Tls::load(TlsFiles { ca: member.path("ca/client.crt").into(), own: Some(files) }).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let options = Options { tls: Some(tls), ..Options::new(vec![member.endpoint().parse().unwrap()]) };
    let session = runtime.block_on(Session::connect(options)).unwrap();
    let token = member.path("token");
    done(member.operator(&["token", "create", "r", "--role", "reader", "--out", &token]));
    let (code, said) = said(&mut member.command(&["get", "a", "--token-file", &token]));
    assert_eq!(code, Some(3), "{said}");
    has(&said, &["1 connections are open (the limit)", "raise limits.connections"]);
    let (code, said) = support::said(&mut member.operator(&["get", "a"]));
    assert_eq!(code, Some(0), "{said}");
    runtime.block_on(session.close());
}

/// Covers a missing certificate, and an unknown CA on either side.
#[test]
fn missing_or_untrusted_certificate_is_explained() {
    let member = Server::secured();
    let get = ["get", "a", "--patience", "500ms"];
    let (code, said) = said(&mut member.command(&get));
    assert_eq!(code, Some(1), "{said}");
    has(&said, &["error[unauthenticated]", &member.endpoint(), "--token-file", "client certificate"]);

    let parent = tempfile::tempdir().unwrap();
    let other = init(&parent.path().join("other"), &[]);
    let other = |name: &str| other.join(name).to_str().unwrap().to_owned();
    let stranger = other("operator/admin.crt");
    let said = unreachable(
        member.command(&get).env("TENURE_CERT", &stranger).env("TENURE_KEY", other("operator/admin.key")),
    );
    has(&said, &["does not know the CA that issued the certificate in TENURE_CERT"]);
    member.logged("no CA in tls.client_ca", 1);

    let said = unreachable(member.operator(&get).env("TENURE_CA", other("ca/client.crt")));
    has(&said, &["the CA in TENURE_CA did not issue its certificate"]);
}

#[test]
fn peer_certificate_is_rejected_on_the_client_port() {
    let member = Server::secured();
    let peer = member.path("node/peer.crt");
    let mut get = member.command(&["get", "a", "--patience", "500ms"]);
    let said = unreachable(get.env("TENURE_CERT", &peer).env("TENURE_KEY", member.path("node/peer.key")));
    has(&said, &["does not know the CA that issued the certificate in TENURE_CERT"]);
    member.logged("/member/1", 1);
    has(&member.log(), &["CN=ca/peer", "no CA in tls.client_ca"]);
}

#[test]
fn host_mismatch_lists_the_certificates_names() {
    let parent = tempfile::tempdir().unwrap();
    let args = ["--listen", "127.0.0.1:0", "--host", "lease1.example,10.0.0.7"];
    let member = Server::of(&init(&parent.path().join("tenure"), &args));
    let endpoint = format!("https://127.0.0.1:{}", member.port());
    let said =
        unreachable(member.operator(&["get", "a", "--patience", "500ms"]).env("TENURE_ENDPOINTS", endpoint));
    has(&said, &["for 127.0.0.1", "lease1.example, 10.0.0.7", "tenure init --host"]);
}

/// Issues a certificate from the folder's client CA, valid between the given years.
fn dated(folder: &Path, from: i32, until: i32) {
    let ca = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
    let issuer_key = KeyPair::from_pem(&ca("ca/client.key")).unwrap();
    let issuer = Issuer::from_ca_cert_pem(&ca("ca/client.crt"), issuer_key).unwrap();
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    (params.not_before, params.not_after) = (date_time_ymd(from, 1, 1), date_time_ymd(until, 1, 1));
    fs::write(folder.join("dated.crt"), params.signed_by(&key, &issuer).unwrap().pem()).unwrap();
    fs::write(folder.join("dated.key"), key.serialize_pem()).unwrap();
    fs::set_permissions(folder.join("dated.key"), fs::Permissions::from_mode(0o600)).unwrap();
}

#[test]
fn expired_or_future_client_certificate_is_explained() {
    let member = Server::secured();
    let get = || {
        let mut get = member.command(&["get", "a", "--patience", "500ms"]);
        get.env("TENURE_CERT", member.path("dated.crt")).env("TENURE_KEY", member.path("dated.key"));
        get
    };
    dated(&member.folder, 2901, 2902);
    let stderr = unreachable(&mut get());
    has(&stderr, &["TENURE_CERT has expired", "not yet valid", "clock"]);
    member.logged("2901-01-01", 1);
    dated(&member.folder, 2001, 2002);
    let (code, stderr) = said(&mut get());
    assert_eq!(code, Some(1), "{stderr}");
    has(&stderr, &["error[unauthenticated]", "certificate has expired"]);
}

#[test]
fn token_works_with_an_expired_certificate() {
    let member = Server::secured();
    let mut claim = member.command(&["claim", "a", "--holder", "me"]);
    claim.env("TENURE_TOKEN_FILE", member.path("operator/admin.token"));
    claim.env("TENURE_CERT", member.path("dated.crt")).env("TENURE_KEY", member.path("dated.key"));
    dated(&member.folder, 2001, 2002);
    let (code, stderr) = said(&mut claim);
    assert_eq!(code, Some(0), "{stderr}");
    // The expired certificate must still come from the client CA.
    let parent = tempfile::tempdir().unwrap();
    let other = init(&parent.path().join("other"), &[]);
    dated(&other, 2001, 2002);
    for end in ["crt", "key"] {
        fs::copy(other.join(format!("dated.{end}")), member.path(&format!("dated.{end}"))).unwrap();
    }
    unreachable(claim.args(["--patience", "500ms"]));
}

#[test]
fn init_without_hosts_listens_on_loopback() {
    let parent = tempfile::tempdir().unwrap();
    let listens = |name: &str, args: &[&str]| {
        let toml = fs::read_to_string(init(&parent.path().join(name), args).join("tenure.toml")).unwrap();
        toml.lines().find(|line| line.starts_with("listen = ")).unwrap().to_owned()
    };
    assert_eq!(listens("a", &[]), "listen = \"127.0.0.1:7400\"");
    assert_eq!(listens("b", &["--host", "lease1.example"]), "listen = \"0.0.0.0:7400\"");
}

#[test]
fn invalid_tls_files_prevent_startup() {
    let parent = tempfile::tempdir().unwrap();
    let folder = init(&parent.path().join("tenure"), &["--listen", "127.0.0.1:0"]);
    let refused = |words: &[&str]| {
        let (code, said) = said(&mut serve(&folder));
        assert_eq!(code, Some(2), "{said}");
        has(&said, words);
        assert_eq!(
            fs::read_dir(folder.join("data")).unwrap().count(),
            1,
            "the failed start created no files"
        );
    };
    dated(&folder, 2001, 2002);
    let toml = fs::read_to_string(folder.join("tenure.toml")).unwrap();
    fs::write(folder.join("tenure.toml"), toml.replace("node/server", "dated")).unwrap();
    refused(&["dated.crt", "2002-01-01 00:00 UTC", "by this machine's clock"]);
    fs::write(folder.join("tenure.toml"), &toml).unwrap();
    fs::set_permissions(folder.join("node/server.key"), fs::Permissions::from_mode(0o664)).unwrap();
    refused(&["node/server.key has mode 0664", "chmod 600"]);
    fs::copy(folder.join("ca/client.key"), folder.join("node/server.key")).unwrap();
    fs::set_permissions(folder.join("node/server.key"), fs::Permissions::from_mode(0o600)).unwrap();
    refused(&["node/server.key", "does not match", "node/server.crt"]);
}

#[test]
fn init_never_overwrites() {
    let parent = tempfile::tempdir().unwrap();
    let folder = init(&parent.path().join("tenure"), &[]);
    let key = fs::read(folder.join("ca/client.key")).unwrap();
    let (code, said) = said(tenure(&["init"]).arg(&folder));
    assert_eq!(code, Some(1), "{said}");
    has(&said, &["nothing was changed", "tenure serve --config"]);
    assert_eq!(fs::read(folder.join("ca/client.key")).unwrap(), key);
}

#[test]
fn tls_and_plaintext_mismatch_is_explained() {
    let member = Server::secured();
    let plain = format!("localhost:{}", member.port());
    let said = unreachable(&mut tenure(&["get", "a", "--patience", "500ms", "--endpoints", &plain]));
    has(&said, &[&plain, "this port speaks TLS", "https"]);

    let node = Server::start();
    let endpoint = format!("https://{}", node.address);
    let said =
        unreachable(member.operator(&["get", "a", "--patience", "500ms"]).env("TENURE_ENDPOINTS", &endpoint));
    has(&said, &[&endpoint, "does not speak TLS", "http://"]);
}

#[test]
fn inconsistent_tls_flags_are_usage_errors() {
    let member = Server::secured();
    let usage = |command: &mut std::process::Command, words: &[&str]| {
        let (code, said) = said(command);
        assert_eq!(code, Some(2), "{said}");
        has(&said, words);
    };
    usage(&mut tenure(&["get", "a", "--endpoints", "https://a:1"]), &["https://a:1", "TENURE_CA"]);
    usage(
        member.operator(&["get", "a"]).env("TENURE_ENDPOINTS", "a:1"),
        &["no endpoint uses TLS", "https://a:1"],
    );
    usage(member.operator(&["get", "a"]).env_remove("TENURE_KEY"), &["--cert requires --key"]);
    usage(&mut member.operator(&["get", "a", "--ca", "/none"]), &["--ca", "No such file"]);
}

/// A ClientHello that offers only one version, older than TLS 1.3.
fn hello_of(minor: u8) -> Vec<u8> {
    let extensions: &[u8] = &[0, 10, 0, 4, 0, 2, 0, 23, 0, 13, 0, 4, 0, 2, 4, 3, 0, 11, 0, 2, 1, 0];
    let version = [3, minor];
    // One suite, ECDHE with ECDSA and AES-128, and no compression.
    let rest = [&[0, 0, 2, 0xc0, 0x2b, 1, 0, 0, extensions.len() as u8][..], extensions].concat();
    let body = [&version[..], &[7; 32], &rest].concat();
    let message = [&[1, 0, 0, body.len() as u8][..], &body].concat();
    [&[22, 3, 1, 0, message.len() as u8][..], &message].concat()
}

#[test]
fn key_that_becomes_public_causes_one_warning() {
    let parent = tempfile::tempdir_in("/tmp").unwrap();
    let folder = init(&parent.path().join("tenure"), &["--listen", "127.0.0.1:0"]);
    let member = Server::of(&folder);
    for path in [parent.path(), &folder, &folder.join("node"), &folder.join("node/server.key")] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    for reloads in 1..=2 {
        member.signal(Signal::SIGHUP);
        member.logged("the certificates are unchanged", reloads);
    }
    assert_eq!(member.log().matches("every user can read the key").count(), 1);
}

mod slow {
    use super::*;

    #[test]
    fn invalid_or_stalled_handshakes_are_closed() {
        let member = Server::secured();
        for bytes in [&b"\x00\x01\x02\x03"[..], b"\x16\x03\x01\x00\x05hello", b"\x80\x2e\x01\x03\x01"] {
            let mut stream = connect(member.clients());
            stream.write_all(bytes).unwrap();
            let mut answer = Vec::new();
            // The server may close or reset the connection.
            let _ = stream.read_to_end(&mut answer);
            assert!(!answer.starts_with(b"HTTP"), "{answer:?}");
        }
        // An older TLS version gets a fatal `protocol_version` alert.
        for minor in [1, 2, 3] {
            let mut stream = connect(member.clients());
            stream.write_all(&hello_of(minor)).unwrap();
            let mut answer = [0; 7];
            stream.read_exact(&mut answer).unwrap();
            assert_eq!((answer[0], answer[3..].to_vec()), (21, vec![0, 2, 2, 70]), "TLS 1.{}", minor - 1);
            assert_eq!(stream.read(&mut answer).unwrap_or(0), 0, "closed after the alert");
        }
        let mut http = connect(member.clients());
        http.write_all(b"GET /v1/leases HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
        let mut answer = String::new();
        http.read_to_string(&mut answer).unwrap();
        assert!(answer.starts_with("HTTP/1.1 400 Bad Request\r\n"), "{answer}");
        has(&answer, &["this port speaks TLS"]);

        // One client sends nothing, and one stalls in its hello. Both time out, and neither blocks a
        // third.
        let (mut mute, mut slow) = (connect(member.clients()), connect(member.clients()));
        slow.write_all(b"\x16\x03\x01").unwrap();
        let (code, stderr) = said(&mut member.operator(&["count"]));
        assert_eq!(code, Some(0), "{stderr}");
        for stream in [&mut mute, &mut slow] {
            assert_eq!(stream.read(&mut [0]).unwrap_or(0), 0);
        }
        member.logged("waiting for the TLS hello", 1);
    }
}

#[test]
fn voter_without_a_host_serves_at_the_host_of_its_peer_address() {
    let parent = tempfile::tempdir().unwrap();
    let first =
        init(&parent.path().join("1"), &["--voters", "1=a.example:1,2=[2001:db8::2]:1,3=localhost:1"]);
    has(&fs::read_to_string(first.join("operator.env")).unwrap(), &["https://a.example:7400"]);
    for (id, listen) in [("2", "[::]:7400"), ("3", "127.0.0.1:7400")] {
        let folder = init(&parent.path().join(id), &["--node", id, "--from", first.to_str().unwrap()]);
        has(&fs::read_to_string(folder.join("tenure.toml")).unwrap(), &[listen]);
    }
}
