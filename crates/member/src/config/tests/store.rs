//! Tests of the settings for PostgreSQL. None of them connects.

use super::*;

const URL: &str = "postgres://tenure:hunter2@db.example/app";

fn stored() -> Flags {
    Flags { store: Some(URL.into()), ..Flags::default() }
}

#[test]
fn store_needs_no_data_folder_and_no_peer_certificate() {
    let config = load(Flags { peer_listen: Some("0.0.0.0:7401".into()), ..stored() }, &[]).unwrap();
    assert_eq!(config.store, Some(URL.parse().unwrap()));
    assert_eq!(load(Flags { dev: true, ..stored() }, &[]).unwrap().data, PathBuf::new());
    let open = load(Flags { listen: Some("0.0.0.0:7400".into()), ..stored() }, &[]);
    assert!(matches!(open, Err(ConfigError::PlainBeyondLoopback { key: "listen", .. })));
}

#[test]
fn only_the_default_port_of_a_development_server_has_spares() {
    let first_spare = |flags| load(flags, &[]).unwrap().spare_listen.first().map(SocketAddr::port);
    assert_eq!(first_spare(Flags { dev: true, ..stored() }), Some(7402));
    assert_eq!(first_spare(Flags { dev: true, listen: Some(LISTEN_DEFAULT.into()), ..stored() }), None);
    assert_eq!(first_spare(stored()), None);
    assert_eq!(first_spare(dev()), None);
}

#[test]
fn settings_of_the_other_store_are_rejected() {
    let peer_tls = [("TENURE_PEER_TLS_CERT", "c"), ("TENURE_PEER_TLS_KEY", "k"), ("TENURE_PEER_TLS_CA", "a")];
    let cases = [
        ("data", load(stored(), &[("TENURE_DATA", "d")])),
        ("member", load(stored(), &[("TENURE_MEMBER", "1")])),
        ("peer.voters", load(stored(), &[("TENURE_PEER_VOTERS", "1=a:1")])),
        ("peer.join", load(stored(), &[("TENURE_PEER_JOIN", "true")])),
        ("peer.tls.cert", load(stored(), &peer_tls)),
        ("mirror.postgres", load(stored(), &[("TENURE_MIRROR_POSTGRES", URL)])),
        ("peer.advertise", load(dev(), &[("TENURE_PEER_ADVERTISE", "a:1")])),
    ];
    for (key, loaded) in cases {
        let Err(ConfigError::Conflict { rule, .. }) = &loaded else { panic!("{key}: {loaded:?}") };
        assert!(rule.starts_with(key) && rule.contains("store.url"), "{rule}");
    }
}

#[test]
fn advertised_address_must_be_connectable() {
    for address in ["0.0.0.0:7401", "[::]:7401", "a.example", "a.example:0"] {
        let loaded = load(stored(), &[("TENURE_PEER_ADVERTISE", address)]);
        assert!(matches!(loaded, Err(ConfigError::WrongValue { key: "peer.advertise", .. })), "{address}");
    }
}

#[test]
fn debug_output_has_no_password() {
    let shown = format!("{:?}", load(stored(), &[]).unwrap());
    assert!(shown.contains("db.example") && !shown.contains("hunter2"), "{shown}");
}

#[test]
fn printed_store_loads_the_same_anywhere() {
    let folder = Folder::new();
    let config = Some(folder.file("store.url = \"postgres://u@db.example/app?passfile=pgpass\"\n"));
    let flags = Flags { config, ..dev() };
    let printed = print::print_with(&flags, &|_| None).unwrap();
    let store = Folder::new().load(&printed).unwrap().store;
    assert_eq!(store, load(flags, &[]).unwrap().store);
}
