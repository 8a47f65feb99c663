//! Options from a simulated environment. No test opens a connection.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use tempfile::TempDir;

use super::*;

const HTTPS: (&str, &str) = (ENDPOINTS, "https://a.example");

fn options(variables: &[(&str, &str)]) -> Result<Options, EnvError> {
    Environment(&|name| variables.iter().find(|it| it.0 == name).map(|it| it.1.into())).options()
}

fn write(folder: &TempDir, name: &str, text: &str, mode: u32) -> String {
    let path = folder.path().join(name);
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
    path.display().to_string()
}

#[test]
fn endpoints_default_to_the_development_server() {
    let defaults = options(&[]).unwrap();
    assert_eq!(defaults.endpoints, Endpoint::parse_list("127.0.0.1:7400").unwrap());
    assert!(defaults.tls.is_none() && defaults.token.is_none());
    assert_eq!(options(&[(ENDPOINTS, "a:1, b:2")]).unwrap().endpoints.len(), 2);
}

#[test]
fn invalid_holder_names_its_variable() {
    let holder = |value: &str| Environment(&|_| Some(value.into())).holder();
    assert_eq!(holder("pod-1"), Ok(Some("pod-1".to_owned())));
    for value in ["", "pod\n", &"h".repeat(257)] {
        let Error::Refused(problem) = holder(value).unwrap_err().refusal() else { panic!("{value:?}") };
        assert_eq!((problem.code, problem.field.as_deref()), (Code::BadName, Some(HOLDER)));
    }
}

#[test]
fn invalid_namespace_is_an_error_and_not_the_default() {
    let namespace = |value: &str| Environment(&|name| (name == NAMESPACE).then(|| value.into())).namespace();
    assert_eq!(namespace("prod").unwrap().unwrap().as_str(), "prod");
    for value in ["", "prod\n", &"n".repeat(65)] {
        assert_eq!(namespace(value).unwrap_err().variable(), NAMESPACE, "{value:?}");
    }
    assert_eq!(Environment(&|_| None).namespace(), Ok(None));
}

#[test]
fn credential_precedes_token_file() {
    let folder = TempDir::new().unwrap();
    let file = write(&folder, "token", "\u{feff}tenure-token-1\r\n", 0o600);
    let variables = [(CREDENTIAL, "tenure-token-0"), (TOKEN_FILE, &file)];
    for first in 0..2 {
        let expected = Bearer::parse(&format!("tenure-token-{first}")).unwrap();
        assert_eq!(options(&variables[first..]).unwrap().token, Some(expected));
    }
}

#[test]
fn fencing_token_and_empty_credential_are_ignored() {
    assert_eq!(options(&[(CREDENTIAL, ""), (TOKEN, "41")]).unwrap().token, None);
}

#[test]
fn certificates_are_loaded_for_https() {
    let folder = TempDir::new().unwrap();
    let signing_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let cert = rcgen::CertificateParams::default().self_signed(&signing_key).unwrap();
    let pair = rcgen::CertifiedKey { cert, signing_key };
    let cert = write(&folder, "cert", &pair.cert.pem(), 0o644);
    let with_key = |mode| {
        let key = write(&folder, "key", &pair.signing_key.serialize_pem(), mode);
        options(&[HTTPS, (CA, &cert), (CERT, &cert), (KEY, &key)])
    };
    assert!(with_key(0o600).unwrap().tls.is_some());
    assert!(with_key(0o640).unwrap().tls.is_some());
    assert_eq!(with_key(0o664).unwrap_err().variable(), KEY);
}

#[test]
fn errors_name_the_variable() {
    let folder = TempDir::new().unwrap();
    let writable = write(&folder, "token", "tenure-token-1", 0o646);
    let missing = format!("{writable}.missing");
    let cases: [(&[(&str, &str)], &str); 11] = [
        (&[(ENDPOINTS, "")], ENDPOINTS),
        (&[(ENDPOINTS, "a:0")], ENDPOINTS),
        (&[(CA, &missing)], ENDPOINTS),
        (&[HTTPS], CA),
        (&[HTTPS, (CA, &missing)], CA),
        (&[HTTPS, (CERT, &missing)], KEY),
        (&[HTTPS, (KEY, &missing)], CERT),
        (&[(CREDENTIAL, "two words")], CREDENTIAL),
        (&[(TOKEN_FILE, "")], TOKEN_FILE),
        (&[(TOKEN_FILE, &missing)], TOKEN_FILE),
        (&[(TOKEN_FILE, &writable)], TOKEN_FILE),
    ];
    for (variables, expected) in cases {
        let error = options(variables).unwrap_err();
        assert_eq!(error.variable(), expected, "{variables:?}");
        assert!(!error.to_string().contains(&writable), "{error}");
    }
}

#[test]
fn errors_never_show_a_secret() {
    let misplaced = format!("tenure-token-0123456789abcdef-{}-01234567 x", "5a".repeat(32));
    for variable in [ENDPOINTS, CA, CERT, KEY, CREDENTIAL, TOKEN_FILE, TOKEN] {
        let error = options(&[(variable, &misplaced)]).unwrap_err();
        assert!(!format!("{error} {error:?}").contains("5a5a"), "{error}");
    }
}

#[test]
fn test_server_blocks_only_other_endpoints_from_the_environment() {
    let from_env = |list| options(&[(ENDPOINTS, list)]).unwrap().endpoints;
    let is_allowed = |endpoints: Vec<Endpoint>| crate::isolation::check(&endpoints).is_ok();
    assert!(is_allowed(from_env("a.example:1")));
    crate::isolation::test_ports().push(1);
    let lists = ["127.0.0.1:1", "localhost:1", "a.example:1", "127.0.0.1:1,127.0.0.1:2"];
    assert_eq!(lists.map(from_env).map(is_allowed), [true, true, false, false]);
    assert!(!is_allowed(options(&[]).unwrap().endpoints));
    assert!(is_allowed(Endpoint::parse_list("a.example:1").unwrap()));
    crate::isolation::test_ports().retain(|port| *port != 1);
}

#[test]
fn namespace_outlasts_a_damaged_access_file() {
    let folder = TempDir::new().unwrap();
    let text = r#"{"endpoints": ["a:1", "b:2"], "namespace": "prod", "token": "tenure-token-a"}"#;
    let path = write(&folder, "access.json", text, 0o600);
    let file = (ACCESS_FILE, path.as_str());
    let summary = |options: Options| (options.endpoints.len(), options.token.unwrap().header());
    assert_eq!(summary(options(&[file]).unwrap()), (2, "Bearer tenure-token-a".to_owned()));
    fs::write(&path, "{").unwrap();
    let namespace = Environment(&|name| (name == ACCESS_FILE).then(|| path.clone().into())).namespace();
    assert_eq!(namespace.unwrap().unwrap().as_str(), "prod");
}
