//! Each `sslmode`, and client certificates.

use database::ErrorKind::{self, Authentication, Configuration, Tls};
use database::temporary::{Options, Server};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

use crate::support::{connect, lines, query, write};

struct Identity {
    certificate: String,
    key: String,
}

/// A certificate for `name`. Without an issuer, it is a self-signed CA.
fn identity(name: &str, issuer: Option<&Identity>) -> Identity {
    let (key, mut parameters) =
        (KeyPair::generate().unwrap(), CertificateParams::new([name.to_owned()]).unwrap());
    parameters.distinguished_name.push(DnType::CommonName, name);
    let certificate = if let Some(issuer) = issuer {
        let issuer = Issuer::from_ca_cert_pem(&issuer.certificate, KeyPair::from_pem(&issuer.key).unwrap());
        parameters.signed_by(&key, &issuer.unwrap())
    } else {
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        parameters.self_signed(&key)
    };
    Identity { certificate: certificate.unwrap().pem(), key: key.serialize_pem() }
}

fn start(own: &Identity, ca: &Identity) -> Server {
    let files = [("server.crt", &own.certificate), ("server.key", &own.key), ("ca.crt", &ca.certificate)];
    let server = Server::start_with(&Options {
        settings: lines("ssl = on\nssl_ca_file = 'ca.crt'"),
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
    assert_eq!(is_encrypted(&server, "sslrootcert=system", &[("SSL_CERT_FILE", &root)]).await, Ok(true));
    assert_eq!(is_encrypted(&server, "sslrootcert=system", &[("SSL_CERT_FILE", &other)]).await, Err(Tls));
}

#[tokio::test]
async fn self_signed_certificate_of_another_host_passes_only_verify_ca() {
    let own = identity("other.example", None);
    let server = start(&own, &own);
    let root = write(server.folder(), "root.crt", &own.certificate, 0o644);
    assert_eq!(is_encrypted(&server, "sslmode=verify-ca", &[("PGSSLROOTCERT", &root)]).await, Ok(true));
    assert_eq!(is_encrypted(&server, "sslmode=verify-full", &[("PGSSLROOTCERT", &root)]).await, Err(Tls));
}
