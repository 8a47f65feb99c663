//! Tests of loading and reloading TLS files.

mod algorithms;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use member::setup::init::Init;
use os::clock::wall_seconds;
use rcgen::{CertificateParams, date_time_ymd};

use super::*;

/// Runs `tenure init`, and returns the client port's files.
fn made(parent: &Path) -> TlsFiles {
    let folder = parent.join("tenure");
    let init = Init { folder: folder.clone(), hosts: vec!["localhost".parse().unwrap()], listen: None };
    init.cluster("alice", Default::default()).unwrap();
    TlsFiles {
        binding_cas: Vec::new(),
        cert: folder.join("node/server.crt"),
        key: folder.join("node/server.key"),
        ca: Some(folder.join("ca/client.crt")),
    }
}

fn error(files: &TlsFiles) -> String {
    match client_port(files.clone()) {
        Ok(_) => panic!("{files:?} were accepted"),
        Err(error) => error.to_string(),
    }
}

/// Replaces the certificate with a self-signed one, valid between two years.
fn put_valid_between(files: &TlsFiles, from: i32, until: i32) {
    let key = generate_key().unwrap();
    let mut params = CertificateParams::new(["localhost".to_owned()]).unwrap();
    (params.not_before, params.not_after) = (date_time_ymd(from, 2, 3), date_time_ymd(until, 2, 3));
    fs::write(&files.cert, params.self_signed(&key).unwrap().pem()).unwrap();
    fs::write(&files.key, key.serialize_pem()).unwrap();
}

#[test]
fn files_from_init_are_accepted() {
    let parent = tempfile::tempdir().unwrap();
    let files = made(parent.path());
    let port = client_port(files.clone()).unwrap().get();
    assert_eq!(port.config.alpn_protocols, [b"h2".to_vec(), b"http/1.1".to_vec()]);
    let without = TlsFiles { ca: None, ..files };
    assert!(client_port(without).is_ok(), "a port that asks for no certificate");
}

/// Row 54, including a mismatched, encrypted or world-writable key.
#[test]
fn invalid_file_is_reported_with_cause_and_remedy() {
    let parent = tempfile::tempdir().unwrap();
    let files = made(parent.path());
    let refused = |files: &TlsFiles, path: &Path, words: &[&str]| {
        let error = error(files);
        for word in words.iter().chain([&path.to_str().unwrap()]) {
            assert!(error.contains(word), "{word:?} is not in: {error}");
        }
    };
    let none = parent.path().join("none.crt");
    let (cert, key, ca) = (files.cert.as_path(), files.key.as_path(), files.ca.as_deref().unwrap());
    for (setting, files) in [
        ("tls.cert", TlsFiles { cert: none.clone(), ..files.clone() }),
        ("tls.key", TlsFiles { key: none.clone(), ..files.clone() }),
        ("tls.client_ca", TlsFiles { ca: Some(none.clone()), ..files.clone() }),
    ] {
        refused(&files, Path::new(setting), &["No such file", "tenure init"]);
        assert!(!error(&files).contains("none.crt"), "the path may be a pasted key");
    }
    refused(
        &TlsFiles { cert: parent.path().to_owned(), ..files.clone() },
        Path::new("tls.cert"),
        &["directory"],
    );
    refused(
        &TlsFiles { cert: key.to_owned(), ..files.clone() },
        key,
        &["no certificate", "BEGIN CERTIFICATE"],
    );
    refused(&TlsFiles { ca: Some(key.to_owned()), ..files.clone() }, key, &["no certificate"]);
    let copy = parent.path().join("copy.key");
    fs::copy(cert, &copy).unwrap();
    refused(
        &TlsFiles { key: copy.clone(), ..files.clone() },
        &copy,
        &["no private key", "BEGIN PRIVATE KEY"],
    );
    // The CA's key is valid, but does not match the certificate.
    let other = ca.with_extension("key");
    refused(&TlsFiles { key: other.clone(), ..files.clone() }, &other, &["does not match"]);
    let locked = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n";
    fs::write(&copy, locked).unwrap();
    refused(&TlsFiles { key: copy.clone(), ..files.clone() }, &copy, &["without a password"]);
    fs::write(&copy, locked.replace("ENCRYPTED ", "")).unwrap();
    refused(&TlsFiles { key: copy.clone(), ..files.clone() }, &copy, &["unsupported type", "2,048"]);
    fs::write(&copy, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n").unwrap();
    refused(&TlsFiles { cert: copy.clone(), ..files.clone() }, &copy, &["is malformed"]);
    fs::write(&copy, "-----BEGIN CERTIFICATE-----\nAAAA\n").unwrap();
    refused(&TlsFiles { cert: copy.clone(), ..files.clone() }, &copy, &["damaged"]);
    fs::write(&copy, vec![b'a'; (1 << 20) + 1]).unwrap();
    refused(
        &TlsFiles { cert: copy.clone(), ..files.clone() },
        Path::new("tls.cert"),
        &["more than 1048576 bytes"],
    );
    for (mode, shown) in [(0o666, "0666"), (0o602, "0602"), (0o660, "0660")] {
        fs::set_permissions(key, fs::Permissions::from_mode(mode)).unwrap();
        refused(&files, key, &[shown, "chmod 600"]);
    }
    fs::set_permissions(key, fs::Permissions::from_mode(0o640)).unwrap();
    assert!(client_port(files).is_ok(), "the group may read a key");
}

/// Row 55, for a member's own certificate.
#[test]
fn validity_error_shows_the_current_time() {
    let parent = tempfile::tempdir().unwrap();
    let files = made(parent.path());
    let this_year = format!("it is {}-", date_of_now());
    put_valid_between(&files, 2001, 2002);
    let error_past = error(&files);
    assert!(error_past.contains("was valid until 2002-02-03 00:00 UTC") && error_past.contains(&this_year));
    put_valid_between(&files, 2901, 2902);
    let error_future = error(&files);
    assert!(error_future.contains("not valid before 2901-02-03 00:00 UTC") && error_future.contains("clock"));
}

fn date_of_now() -> i32 {
    time::OffsetDateTime::from_unix_timestamp(wall_seconds()).unwrap().year()
}

#[test]
fn failed_reload_keeps_the_configuration_and_is_reported_once() {
    use super::reloading_cert::ReloadOutcome;
    let parent = tempfile::tempdir().unwrap();
    let files = made(parent.path());
    let reloading = client_port(files.clone()).unwrap();
    let first = reloading.get();
    assert_eq!(reloading.reload(), ReloadOutcome::Unchanged);
    let (cert, key) = (fs::read(&files.cert).unwrap(), fs::read(&files.key).unwrap());
    put_valid_between(&files, 2001, 2002);
    assert!(matches!(reloading.reload(), ReloadOutcome::Invalid(TlsError::Expired { .. })));
    fs::remove_file(&files.cert).unwrap();
    assert!(matches!(reloading.reload(), ReloadOutcome::Invalid(TlsError::UnreadableSetting { .. })));
    assert!(matches!(reloading.reload(), ReloadOutcome::StillInvalid(TlsError::UnreadableSetting { .. })));
    assert!(Arc::ptr_eq(&first, &reloading.get()), "the old one stays");
    put_valid_between(&files, 2001, 2901);
    assert_eq!(reloading.reload(), ReloadOutcome::Reloaded);
    assert!(!Arc::ptr_eq(&first, &reloading.get()));
    // Restore the original files.
    fs::write(&files.cert, cert).unwrap();
    fs::write(&files.key, key).unwrap();
    assert_eq!(reloading.reload(), ReloadOutcome::Reloaded);
    assert_eq!(reloading.reload(), ReloadOutcome::Unchanged);
}

#[test]
fn expired_ca_of_clients_is_not_in_the_ports_chain() {
    let parent = tempfile::tempdir().unwrap();
    let files = made(parent.path());
    let mut params = CertificateParams::default();
    params.not_after = date_time_ymd(2001, 2, 3);
    let ca = params.self_signed(&generate_key().unwrap()).unwrap();
    fs::write(files.ca.as_ref().unwrap(), ca.pem()).unwrap();
    let expiry = client_port(files).unwrap().expiries()[1];
    assert!(expiry.until < wall_seconds() && !expiry.is_in_chain, "{expiry:?}");
}
