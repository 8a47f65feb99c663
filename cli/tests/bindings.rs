//! Bindings of certificates. tests/conformance and tests/system/kubernetes have those of JWTs.
// promise:access-control

use std::fs;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, SanType};
use support::{Server, done, until};

use crate::common::managed::Managed;

const BINDINGS: &str = r#"
[[auth.bindings]]
ca = "site.crt"
common_name = "patroni"
role = "app-admin"
namespace = "db"
name = "patroni"

[[auth.bindings]]
ca = "ca/mesh.crt"
spiffe = "spiffe://example.org/sa/*"
role = "app"
namespace = "prod"
name = "*"
"#;

type Ca = CertifiedIssuer<'static, KeyPair>;

/// Starts the first member, and returns the CAs `site` and `mesh`. They have the same name.
fn start(cluster: &Managed) -> (Server, [Ca; 2]) {
    let cas = ["0/site.crt", "0/ca/mesh.crt"].map(|name| {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(
            params,
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        )
        .unwrap();
        fs::write(cluster.folder.path(name), ca.pem() + &ca.key().serialize_pem()).unwrap();
        ca
    });
    fs::write(cluster.folder.path("0/tenure.toml"), cluster.read("0/tenure.toml") + BINDINGS).unwrap();
    (cluster.start(0), cas)
}

#[test]
fn ca_of_a_binding_signs_only_that_identity() {
    let cluster = Managed::init("");
    let (_member, [site, mesh]) = start(&cluster);
    let whoami = |ca: &Ca, common_name: &str, uris: &[&str]| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, common_name);
        params.subject_alt_names = uris.iter().map(|uri| SanType::URI(uri.parse().unwrap())).collect();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, params.signed_by(&key, ca).unwrap().pem() + &key.serialize_pem()).unwrap();
        let output = cluster
            .operator("whoami")
            .args(["--cert".as_ref(), file.path().as_os_str(), "--key".as_ref(), file.path().as_os_str()])
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let web = "spiffe://example.org/sa/web";
    assert_eq!(whoami(&site, "patroni", &[]), "patroni\tapp-admin\tdb\t-\tcertificate\n");
    assert_eq!(whoami(&mesh, "any", &[web]), "web\tapp\tprod\tweb\tcertificate\n");
    let operator = format!("tenure://{}/operator/admin", cluster.json("status")["cluster"].as_str().unwrap());
    for (ca, name, uris) in [
        (&mesh, "patroni", &[][..]),
        (&site, "any", &[web]),
        (&site, "any", &[&*operator]),
        (&mesh, "any", &[web, "spiffe://other/a"]),
    ] {
        assert!(whoami(ca, name, uris).contains("error[unauthenticated]"), "{name} {uris:?}");
    }
    done(cluster.folder.command("init bob --operator bob --from 0"));
    assert_eq!(
        cluster.json("whoami --cert bob/operator/bob.crt --key bob/operator/bob.key")["role"],
        "operator"
    );
}

#[test]
fn member_with_other_bindings_is_reported() {
    let cluster = Managed::init("");
    let _first = start(&cluster);
    cluster.invite("--servers 1");
    done(cluster.join(1));
    assert!(!cluster.read("1/site.crt").contains("KEY"));
    let second = cluster.start(1);
    until("both report", || cluster.json("status")["endpoints"]["2"].is_string());
    assert!(!cluster.json("status").to_string().contains("bindings"), "`join` has brought them");
    drop(second);
    fs::write(cluster.folder.path("1/tenure.toml"), cluster.read("1/tenure.toml").replace("prod", "test"))
        .unwrap();
    let _second = cluster.start(1);
    until("status warns", || cluster.json("status").to_string().contains("bindings_differ"));
    until("doctor warns", || cluster.json("doctor").to_string().contains("member 2 has other auth.bindings"));
}

#[test]
fn ca_of_a_binding_is_restored_and_its_loss_is_reported() {
    let cluster = Managed::init("--certificate-lifetime 60s");
    let first = start(&cluster);
    done(cluster.operator("backup backup"));
    drop(first);
    done(cluster.folder.command("restore backup --from 0 --folder 1 --allow-volatile-data"));
    let _restored = cluster.start(1);
    fs::remove_file(cluster.folder.path("1/site.crt")).unwrap();
    until("status warns", || cluster.json("status").to_string().contains("renewal_failed"));
}
