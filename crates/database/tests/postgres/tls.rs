//! Each `sslmode`, TLS versions, client certificates and revocation lists.

use std::fs;
use std::process::Command;

use database::ErrorKind;
use database::ErrorKind::{Authentication, Configuration, Tls};
use loadtest::postgres::temporary::{Options, Server};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DnType, IsCa, Issuer, KeyIdMethod,
    KeyPair, RevokedCertParams, date_time_ymd,
};

use crate::support::{commit, connect, lines, open, query, write};

/// The serial number of every certificate that a CA issues.
const SERIAL: u64 = 7;

struct Identity {
    certificate: String,
    key: String,
}

impl Identity {
    fn issuer(&self) -> Issuer<'static, KeyPair> {
        Issuer::from_ca_cert_pem(&self.certificate, KeyPair::from_pem(&self.key).unwrap()).unwrap()
    }

    /// A list that revokes `serial`, and expires in `year`.
    fn revocation_list(&self, serial: u64, year: i32) -> String {
        let this_update = date_time_ymd(2020, 1, 1);
        let revoked = RevokedCertParams {
            serial_number: serial.into(),
            revocation_time: this_update,
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update,
            next_update: date_time_ymd(year, 1, 1),
            crl_number: 1_u64.into(),
            issuing_distribution_point: None,
            revoked_certs: vec![revoked],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.issuer()).unwrap().pem().unwrap()
    }
}

/// A certificate for `name`. Without an issuer, it is a self-signed CA.
fn identity(name: &str, issuer: Option<&Identity>) -> Identity {
    let (key, mut parameters) = (
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        CertificateParams::new([name.to_owned()]).unwrap(),
    );
    parameters.distinguished_name.push(DnType::CommonName, name);
    let certificate = if let Some(issuer) = issuer {
        parameters.serial_number = Some(SERIAL.into());
        parameters.signed_by(&key, &issuer.issuer())
    } else {
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.self_signed(&key)
    };
    Identity { certificate: certificate.unwrap().pem(), key: key.serialize_pem() }
}

fn start(own: &Identity, ca: &Identity) -> Server {
    start_with(own, ca, "")
}

fn start_with(own: &Identity, ca: &Identity, setting: &str) -> Server {
    let files = [("server.crt", &own.certificate), ("server.key", &own.key), ("ca.crt", &ca.certificate)];
    let server = Server::start_with(&Options {
        settings: lines(&format!("ssl = on\nssl_ca_file = 'ca.crt'\n{setting}")),
        hba: lines("hostnossl all secure all reject\nhostssl all plain all reject\nhostssl all app all cert\nhostssl all scram all scram-sha-256"),
        files: files.map(|(name, text)| (name.to_owned(), text.clone())).into(),
        parent: None,
    })
    .unwrap();
    server
        .psql("CREATE USER secure; CREATE USER plain; CREATE USER app; CREATE USER scram PASSWORD 'x'")
        .unwrap();
    server
}

async fn is_encrypted(
    server: &Server,
    parameters: &str,
    variables: &[(&'static str, &str)],
) -> Result<bool, ErrorKind> {
    let connection =
        connect(&format!("{}?{parameters}", server.url()), variables).await.map_err(|error| error.kind())?;
    Ok(query(&connection, "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").await == "t")
}

/// Expects that both Tenure and psql use this TLS `version`, or that both fail if it is `None`.
async fn assert_like_psql(server: &Server, variables: &[(&'static str, &str)], version: Option<&str>) {
    let sql = "SELECT coalesce(version, 'plain') FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    let mut psql = Command::new("psql");
    psql.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", "/nonexistent");
    let psql = psql.envs(variables.iter().copied()).args(["-XAtc", sql, &server.url()]).output().unwrap();
    let theirs = psql.status.success().then(|| str::from_utf8(&psql.stdout).unwrap().trim());
    assert_eq!(theirs, version, "psql with {variables:?}: {}", String::from_utf8_lossy(&psql.stderr));
    match connect(&server.url(), variables).await {
        Ok(connection) => assert_eq!(Some(&*query(&connection, sql).await), version, "{variables:?}"),
        Err(error) => assert_eq!(version, None, "{variables:?}: {error}"),
    }
}

#[tokio::test]
async fn server_with_only_the_group_p384_is_encrypted_like_in_psql() {
    let ca = identity("ca", None);
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
    let certificate = CertificateParams::default().signed_by(&key, &ca.issuer()).unwrap().pem();
    let own = Identity { certificate, key: key.serialize_pem() };
    for version in ["TLSv1.3", "TLSv1.2"] {
        let settings = format!("ssl_ecdh_curve = secp384r1\nssl_max_protocol_version = '{version}'");
        assert_like_psql(&start_with(&own, &ca, &settings), &[], Some(version)).await;
    }
}

#[tokio::test]
async fn server_with_only_tls_1_2_is_encrypted_like_in_psql() {
    // Unlike rcgen, openssl makes RSA keys. Up to version 3.1, this also gives X.509 version 1.
    let folder = tempfile::tempdir().unwrap();
    let script = "openssl req -new -newkey rsa:2048 -nodes -subj /CN=db -keyout key -out request &&
        openssl x509 -req -signkey key -in request && cat key";
    let made = Command::new("sh").args(["-c", script]).current_dir(&folder).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let both = String::from_utf8(made.stdout).unwrap();
    let (rsa, ca) = (Identity { certificate: both.clone(), key: both }, identity("ca", None));
    let only = "ssl_max_protocol_version = 'TLSv1.2'";
    assert_like_psql(&start_with(&rsa, &ca, only), &[], Some("TLSv1.2")).await;

    let server = start_with(&identity("127.0.0.1", Some(&ca)), &ca, only);
    let root = write(folder.path(), "root.crt", &ca.certificate, 0o644);
    let (newest, require) = (("PGSSLMINPROTOCOLVERSION", "tlsv1.3"), ("PGREQUIRESSL", "1"));
    for (variables, version) in [
        (&[][..], Some("TLSv1.2")),
        (&[("PGSSLMODE", "verify-full"), ("PGSSLROOTCERT", &root)], Some("TLSv1.2")),
        (&[("PGSSLSNI", "0"), ("PGGSSENCMODE", "disable")], Some("TLSv1.2")),
        (&[newest], Some("plain")),
        (&[newest, require], None),
        (&[newest, require, ("PGSSLMODE", "prefer")], Some("plain")),
        (&[newest, ("PGREQUIRESSL", "0")], Some("plain")),
    ] {
        assert_like_psql(&server, variables, version).await;
    }
    let binding = "user=scram&password=x&channel_binding=require";
    assert_eq!(is_encrypted(&server, binding, &[]).await, Ok(true));
}

#[tokio::test]
async fn versions_and_revocation_lists_restrict_like_in_psql() {
    let (ca, home) = (identity("ca", None), tempfile::tempdir().unwrap());
    let server = start(&identity("other.example", Some(&ca)), &ca);
    let file = |name: &str, text: &str| write(home.path(), name, text, 0o644);
    let root = file(".postgresql/root.crt", &ca.certificate);
    let revoking = file(".postgresql/root.crl", &ca.revocation_list(SERIAL, 2100));
    let harmless = file("harmless", &ca.revocation_list(SERIAL + 1, 2100));
    let expired = file("expired", &ca.revocation_list(SERIAL + 1, 2021));
    let foreign = file("foreign", &identity("other", None).revocation_list(SERIAL + 1, 2100));
    let [good, bad] = [("good", SERIAL + 1), ("bad", SERIAL)].map(|(name, serial)| {
        file(&format!("{name}/list.pem"), &ca.revocation_list(serial, 2100));
        let folder = home.path().join(name).display().to_string();
        assert!(Command::new("openssl").args(["rehash", &folder]).status().unwrap().success());
        folder
    });
    let home = ("HOME", home.path().to_str().unwrap());
    for (variables, version) in [
        (&[][..], Some("TLSv1.3")),
        (&[("PGSSLMAXPROTOCOLVERSION", "TLSv1.2")], Some("TLSv1.2")),
        (&[("PGSSLMAXPROTOCOLVERSION", "TLSv1.1")], None),
        (&[("PGSSLCRL", &revoking)], None),
        (&[("PGSSLCRL", &harmless)], Some("TLSv1.3")),
        (&[("PGSSLCRL", &harmless), ("PGSSLMODE", "verify-full")], None),
        (&[("PGSSLCRL", &expired)], None),
        (&[("PGSSLCRL", &foreign)], None),
        (&[("PGSSLCRLDIR", &bad)], None),
        (&[home], None),
        (&[home, ("PGSSLCRLDIR", &good)], Some("TLSv1.3")),
    ] {
        let all = [&[("PGSSLMODE", "verify-ca"), ("PGSSLROOTCERT", root.as_str())], variables].concat();
        assert_like_psql(&server, &all, version).await;
    }
    // libpq would skip the check in these cases.
    for parameters in [
        format!("sslrootcert={root}&sslcrl=/nonexistent"),
        format!("sslrootcert={root}&sslcrl={root}"),
        format!("sslrootcert={root}&sslcrldir={}", home.1),
        format!("sslcrl={revoking}"),
    ] {
        assert_eq!(is_encrypted(&server, &parameters, &[]).await, Err(Configuration), "{parameters}");
    }
}

#[tokio::test]
async fn sslmode_means_the_same_as_in_libpq() {
    let (ca, home) = (identity("ca", None), tempfile::tempdir().unwrap());
    let (server, client) = (start(&identity("127.0.0.1", Some(&ca)), &ca), identity("app", Some(&ca)));
    let file = |name: &str, text: &str| write(&home.path().join(".postgresql"), name, text, 0o600);
    let (root, other) =
        (file("root.crt", &ca.certificate), file("other.crt", &identity("other", None).certificate));
    let (certificate, key) =
        (file("postgresql.crt", &client.certificate), file("postgresql.key", &client.key));
    let public_key = write(home.path(), "public.key", &client.key, 0o644);
    for (parameters, expected) in [
        ("", Ok(true)),
        ("sslmode=disable", Ok(false)),
        ("sslmode=disable&user=secure", Err(Authentication)),
        ("sslmode=allow", Ok(false)),
        ("sslmode=allow&user=secure", Ok(true)),
        ("sslmode=prefer&user=plain", Ok(false)),
        ("sslmode=require", Ok(true)),
        ("sslmode=require&user=plain", Err(Authentication)),
        (&format!("sslmode=require&sslrootcert={other}"), Err(Tls)),
        ("sslmode=verify-ca", Err(Configuration)),
        (&format!("sslmode=verify-ca&sslrootcert={other}"), Err(Tls)),
        (&format!("sslmode=verify-ca&sslrootcert={key}"), Err(Configuration)),
        (&format!("sslmode=verify-full&sslrootcert={root}"), Ok(true)),
        ("sslmode=require&sslrootcert=system", Err(Configuration)),
        ("user=scram&password=x&channel_binding=require", Ok(true)),
        ("sslmode=require&user=app", Err(Authentication)),
        (&format!("user=app&sslcert={certificate}&sslkey={key}"), Ok(true)),
        (&format!("user=app&sslcert={certificate}"), Err(Configuration)),
        (&format!("user=app&sslcert={certificate}&sslkey={public_key}"), Err(Configuration)),
    ] {
        assert_eq!(is_encrypted(&server, parameters, &[]).await, expected, "{parameters}");
    }
    let defaults = [("HOME", home.path().to_str().unwrap()), ("PGSSLMODE", "verify-full")];
    assert_eq!(is_encrypted(&server, "user=app", &defaults).await, Ok(true));
    let without_certificate = [defaults[0], defaults[1], ("PGSSLCERTMODE", "disable")];
    assert_eq!(is_encrypted(&server, "user=app", &without_certificate).await, Err(Authentication));
    assert_eq!(is_encrypted(&server, "sslrootcert=system", &[("SSL_CERT_FILE", &root)]).await, Ok(true));
    assert_eq!(is_encrypted(&server, "sslrootcert=system", &[("SSL_CERT_FILE", &other)]).await, Err(Tls));
}

/// Only a direct connection prepares its statements.
#[tokio::test]
async fn direct_connection_is_recognized_in_every_sslmode() {
    let own = identity("127.0.0.1", None);
    let server = start_with(&own, &own, "log_statement = all");
    let plans =
        || fs::read_to_string(server.folder().join("log")).unwrap().matches("force_generic_plan").count();
    for (mode, index) in ["disable", "prefer", "require"].into_iter().zip(1..) {
        let before = plans();
        commit(&open(format!("{}?sslmode={mode}", server.url())).await, index).await;
        assert!(plans() > before, "{mode}");
    }
}

#[tokio::test]
async fn self_signed_certificate_of_another_host_passes_only_verify_ca() {
    let own = identity("other.example", None);
    let server = start(&own, &own);
    let root = write(server.folder(), "root.crt", &own.certificate, 0o644);
    assert_eq!(is_encrypted(&server, "sslmode=verify-ca", &[("PGSSLROOTCERT", &root)]).await, Ok(true));
    assert_eq!(is_encrypted(&server, "sslmode=verify-full", &[("PGSSLROOTCERT", &root)]).await, Err(Tls));
}
