//! Loading and reloading of certificates, and the messages for TLS failures.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::{ServerName, UnixTime};
use rustls::{AlertDescription, CertificateError, InvalidMessage};

use super::*;

/// Writes a self-signed certificate and its key to `folder`.
fn made(folder: &Path, name: &str) -> ClientCertFiles {
    let files =
        ClientCertFiles { cert: folder.join(format!("{name}.crt")), key: folder.join(format!("{name}.key")) };
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let cert = CertificateParams::new([name.to_owned()]).unwrap().self_signed(&key).unwrap();
    fs::write(&files.cert, cert.pem()).unwrap();
    fs::write(&files.key, key.serialize_pem()).unwrap();
    set_mode(&files.key, 0o600);
    files
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
fn load_error_names_setting_and_reason() {
    let folder = tempfile::tempdir().unwrap();
    let (ca, own, other) =
        (made(folder.path(), "ca").cert, made(folder.path(), "own"), made(folder.path(), "other"));
    let with =
        |ca: &Path, own: &ClientCertFiles| Tls::load(TlsFiles { ca: ca.to_owned(), own: Some(own.clone()) });
    assert!(with(&ca, &own).is_ok() && Tls::load(TlsFiles { ca: ca.clone(), own: None }).is_ok());

    let refused = |ca: &Path, own: &ClientCertFiles, field: &str, words: &str| {
        let error = with(ca, own).unwrap_err().to_string();
        assert!(error.contains(&format!("::{field}: ")) && error.contains(words), "{error}");
        assert!(!error.contains(folder.path().to_str().unwrap()), "{error}");
    };
    refused(&folder.path().join("none"), &own, "ca", "cannot be read: No such file");
    refused(&own.key, &own, "ca", "no certificate");
    refused(&ca, &ClientCertFiles { cert: own.key.clone(), ..own.clone() }, "cert", "no certificate");
    refused(&ca, &ClientCertFiles { key: other.key.clone(), ..own.clone() }, "key", "not the key of");
    set_mode(&own.cert, 0o600);
    refused(&ca, &ClientCertFiles { key: own.cert.clone(), ..own.clone() }, "key", "no private key");
    set_mode(&own.key, 0o664);
    refused(&ca, &own, "key", "0664): use chmod 600");
    set_mode(&own.key, 0o600);
    fs::write(&own.key, "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAA==\n-----END ENCRYPTED PRIVATE KEY-----\n")
        .unwrap();
    refused(&ca, &own, "key", "password");
}

#[tokio::test]
async fn renewed_certificate_is_reloaded_once_usable() {
    let folder = tempfile::tempdir().unwrap();
    let (ca, own) = (made(folder.path(), "ca").cert, made(folder.path(), "own"));
    let tls = Tls::load(TlsFiles { ca, own: Some(own.clone()) }).unwrap();
    let (shared, first) = (tls.clone(), tls.config().await);
    assert!(Arc::ptr_eq(&first, &tls.config().await), "nothing has changed");
    let renewed = made(folder.path(), "renewed");
    // Replace the files atomically, one after the other, as a renewal tool does.
    fs::rename(&renewed.cert, &own.cert).unwrap();
    assert!(Arc::ptr_eq(&first, &tls.config().await), "the new key is still missing");
    fs::rename(&renewed.key, &own.key).unwrap();
    let second = tls.config().await;
    assert!(!Arc::ptr_eq(&first, &second));
    assert!(Arc::ptr_eq(&second, &shared.config().await), "clones must share the reload");
    fs::remove_file(&own.key).unwrap();
    assert!(Arc::ptr_eq(&second, &tls.config().await), "the previous configuration must stay in use");
}

/// Simulates an unresponsive network file system.
#[tokio::test]
async fn hung_file_blocks_only_one_connection() {
    let folder = tempfile::tempdir().unwrap();
    let (ca, own) = (made(folder.path(), "ca").cert, made(folder.path(), "own"));
    let tls = Tls::load(TlsFiles { ca, own: Some(own.clone()) }).unwrap();
    let first = tls.config().await;
    let pem = fs::read(&own.cert).unwrap();
    // Opening a FIFO for reading blocks until there is a writer.
    fs::remove_file(&own.cert).unwrap();
    nix::unistd::mkfifo(&own.cert, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let hangs = tokio::time::timeout(Duration::from_millis(100), tls.config()).await;
    assert!(hangs.is_err(), "the reload must not block the runtime");
    assert!(Arc::ptr_eq(&first, &tls.config().await), "the previous configuration must be used");
    // Only one reload is running, so one writer is enough.
    tokio::task::spawn_blocking(move || fs::write(&own.cert, pem)).await.unwrap().unwrap();
    while lock(&tls.reload_started).is_some() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(!Arc::ptr_eq(&first, &tls.read().config), "the late result must be used");
}

#[tokio::test]
async fn hung_certificate_read_is_abandoned() {
    let folder = tempfile::tempdir().unwrap();
    let (ca, own) = (made(folder.path(), "ca").cert, made(folder.path(), "own"));
    let tls = Tls::load(TlsFiles { ca, own: Some(own.clone()) }).unwrap();
    let (pem, pipe) = (fs::read(&own.cert).unwrap(), folder.path().join("pipe"));
    fs::remove_file(&own.cert).unwrap();
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
    fs::hard_link(&pipe, &own.cert).unwrap();
    let hangs = tokio::time::timeout(Duration::from_millis(100), tls.config()).await;
    assert!(hangs.is_err());
    fs::remove_file(&own.cert).unwrap();
    fs::write(&own.cert, &pem).unwrap();
    let first = tls.config().await;
    let lost = Instant::now().checked_sub(RELOAD_TIMEOUT).unwrap();
    let hung = lock(&tls.reload_started).replace(lost).unwrap();
    let second = tls.config().await;
    assert!(!Arc::ptr_eq(&first, &second), "a new reload must have run");
    assert_eq!(*lock(&tls.reload_started), None);
    // The abandoned reload finishes, and its result is discarded.
    fs::write(&own.cert, &pem).unwrap();
    Reload { tls: tls.clone(), since: hung }.run();
    assert!(Arc::ptr_eq(&second, &tls.read().config));
    tokio::task::spawn_blocking(move || fs::write(pipe, pem)).await.unwrap().unwrap();
}

#[tokio::test]
async fn hung_certificate_read_does_not_block_a_handshake() {
    let folder = tempfile::tempdir().unwrap();
    let ca = made(folder.path(), "ca").cert;
    let tls = Tls::load(TlsFiles { ca: ca.clone(), own: None }).unwrap();
    fs::remove_file(&ca).unwrap();
    nix::unistd::mkfifo(&ca, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let tcp = tokio::net::TcpStream::connect(address).await.unwrap();
    let (endpoint, (server, _)) =
        (format!("https://{address}").parse().unwrap(), listener.accept().await.unwrap());
    let mut first_byte = [0];
    tokio::select! {
        result = secure(tcp, &endpoint, Some(&tls)) => panic!("{:?}", result.err()),
        hello = tokio::time::timeout(Duration::from_secs(30), server.peek(&mut first_byte)) => {
            assert_eq!(hello.expect("the handshake must begin").unwrap(), 1);
        }
    }
    // Ends the reload.
    fs::write(ca, "").unwrap();
}

#[test]
fn each_failure_says_what_to_do() {
    let folder = tempfile::tempdir().unwrap();
    let (ca, own) = (made(folder.path(), "ca").cert, made(folder.path(), "own"));
    let anonymous = Tls::load(TlsFiles { ca: ca.clone(), own: None }).unwrap();
    let known = Tls::load(TlsFiles { ca: ca.clone(), own: Some(own.clone()) }).unwrap();
    let said = |failure: rustls::Error, tls: &Tls| cause(&io::Error::other(failure), Some(tls));
    let theirs = |cause| said(rustls::Error::InvalidCertificate(cause), &known);
    let alert = |alert, tls| said(rustls::Error::AlertReceived(alert), tls);
    let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
    let expected = ServerName::try_from("a.example").unwrap();
    let presented = vec![r#"DnsName("b.example")"#.to_owned(), "IpAddress(10.0.0.7)".to_owned()];
    let (ca, cert) = ("TlsFiles::ca", "ClientCertFiles::cert");
    let cases = [
        (theirs(CertificateError::UnknownIssuer), vec!["did not issue", ca]),
        (
            theirs(CertificateError::NotValidForNameContext { expected, presented }),
            vec!["not for a.example, but for b.example, 10.0.0.7:", "--host"],
        ),
        (
            theirs(CertificateError::ExpiredContext { time: at(90_000), not_after: at(3_600) }),
            vec!["expired 24h0m0s ago"],
        ),
        (
            theirs(CertificateError::NotValidYetContext { time: at(0), not_before: at(60) }),
            vec!["not valid for another 1m0s", "clock"],
        ),
        (alert(AlertDescription::CertificateRequired, &anonymous), vec!["--cert", "TENURE_KEY"]),
        (alert(AlertDescription::UnknownCA, &known), vec!["does not know the CA that issued", cert]),
        (alert(AlertDescription::CertificateExpired, &known), vec!["expired, or is not yet valid", cert]),
        (alert(AlertDescription::BadCertificate, &known), vec!["refuses the certificate", cert, "log"]),
        (
            said(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType), &known),
            vec!["does not speak TLS", "http://"],
        ),
        (cause(&io::ErrorKind::ConnectionRefused.into(), None), vec!["connection refused"]),
    ];
    for (said, words) in cases {
        for word in words {
            assert!(said.contains(word), "{word:?} is not in: {said}");
        }
    }
}
