//! Tests of valid and invalid configurations.

mod conflicts;
mod properties;
mod secrets;
mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use super::*;

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Folder {
        Folder(tempfile::tempdir().unwrap())
    }

    fn file(&self, bytes: impl AsRef<[u8]>) -> PathBuf {
        let path = self.0.path().join("tenure.toml");
        fs::write(&path, bytes).unwrap();
        path
    }

    fn load(&self, text: &str) -> Result<Config, ConfigError> {
        load(Flags { config: Some(self.file(text)), ..Flags::default() }, &[])
    }
}

fn load(flags: Flags, env: &[(&str, &str)]) -> Result<Config, ConfigError> {
    let env: BTreeMap<&str, &str> = env.iter().copied().collect();
    Config::load_with(&flags, &|name| env.get(name).map(OsString::from))
}

fn dev() -> Flags {
    Flags { dev: true, ..Flags::default() }
}

#[test]
fn defaults_are_safe() {
    let config = load(Flags { data: Some("d".into()), ..Flags::default() }, &[]).unwrap();
    assert_eq!(config.listen.to_string(), LISTEN_DEFAULT);
    assert!(
        !config.dev
            && !config.insecure_plain_listener
            && !config.accept_torn_tail
            && !config.allow_volatile_data
    );
    assert_eq!((config.ping_every, config.dead_after), (Duration::from_secs(20), Duration::from_secs(40)));
    let config = load(dev(), &[]).unwrap();
    assert_eq!(config.data, PathBuf::from("tenure-data"));
    assert!(config.accept_torn_tail && config.allow_volatile_data);
}

#[test]
fn every_setting_can_be_set_in_the_file() {
    let folder = Folder::new();
    let config = folder
        .load(
            r#"
            data = "d"
            listen = "[::1]:0"
            tls = { cert = "node/a.crt", key = "/etc/a.key", client_ca = "ca.crt" }
            peer.tls = { cert = "node/p.crt", key = "p.key", ca = "/etc/p.crt" }
            insecure_plain_listener = true
            allow_volatile_data = true
            accept_torn_tail = true
            peer.listen = "127.0.0.1:0"
            peer.voters = "1=a:7401,2=b:7401,3=c:7401"
            peer.addresses = "2=d:7401"
            cluster = "000102030405060708090a0b0c0d0e0f"
            member = 3
            log = { level = "debug", format = "json" }
            etcd = { listen = "[::1]:2379", client_urls = "https://a:2379" }
            backup = { folder = "b", every = "2h", keep = 3, inherit = true }
            limits.connections = 7
            limits.commands = 9
            [session]
            ping_every = "0.5s"
            dead_after = "1s"
            stall_after = "1m30s"
            [election]
            timeout_min = "2s"
            [start]
            within = "3m"
            [stop]
            within = "1h"
            [audit]
            file = "audit.jsonl"
            bytes_max = "3MiB"
            lease_log = "lease.log"
            [snapshot]
            log_bytes = "2GiB"
            "#,
        )
        .unwrap();
    let expected = Config {
        dev: false,
        data: folder.0.path().join("d"),
        store: None,
        mirror: None,
        notify: NotifySettings::default(),
        spare_listen: Vec::new(),
        extend_after_max: None,
        peer_advertise: None,
        etcd_listen: "[::1]:2379".parse().ok(),
        etcd_client_urls: vec!["https://a:2379".to_owned()],
        listen: "[::1]:0".parse().unwrap(),
        tls: Some(TlsFiles {
            binding_cas: Vec::new(),
            cert: folder.0.path().join("node/a.crt"),
            key: "/etc/a.key".into(),
            ca: Some(folder.0.path().join("ca.crt")),
        }),
        tls_resumption: true,
        postpones_upgrade: false,
        upgrade_after: Duration::from_mins(5),
        managed: None,
        cluster_name: None,
        ticket_lifetime: Duration::from_hours(24),
        former_clusters: BTreeSet::new(),
        peer_tls: Some(TlsFiles {
            binding_cas: Vec::new(),
            cert: folder.0.path().join("node/p.crt"),
            key: folder.0.path().join("p.key"),
            ca: Some("/etc/p.crt".into()),
        }),
        insecure_plain_listener: true,
        insecure_no_authentication: false,
        first_token: None,
        bindings: Vec::new(),
        keys_cache: folder.0.path().join("d"),
        audit: Some(folder.0.path().join("audit.jsonl")),
        audit_bytes_max: 3 << 20,
        lease_log: Some(folder.0.path().join("lease.log")),
        allow_volatile_data: true,
        accept_torn_tail: true,
        peer_listen: Some("127.0.0.1:0".parse().unwrap()),
        peer_addresses: [(2, "d:7401".to_owned())].into(),
        peer_join: false,
        first_start: false,
        first_start_until: None,
        permit: None,
        peer_voters: [(1, "a:7401"), (2, "b:7401"), (3, "c:7401")].map(|(id, at)| (id, at.to_owned())).into(),
        cluster: Some(0x0001_0203_0405_0607_0809_0a0b_0c0d_0e0f),
        member: Some(3),
        log_level: LogLevel::Debug,
        log_format: LogFormat::Json,
        connections: 7,
        has_connections_set: true,
        commands: 9,
        ping_every: Duration::from_millis(500),
        dead_after: Duration::from_secs(1),
        stall_after: Duration::from_secs(90),
        election_timeout_min: Some(Duration::from_secs(2)),
        start_within: Duration::from_secs(180),
        stop_within: Duration::from_secs(3_600),
        snapshot_log_bytes: 2 << 30,
        watch_bytes: 48 << 20,
        backup: Some(BackupSchedule {
            folder: folder.0.path().join("b"),
            every: Duration::from_hours(2),
            keep: 3,
            is_inherited: true,
        }),
        juju: config.juju.clone(),
        source: config.source.clone(),
    };
    assert_eq!(config, expected);
}

#[test]
fn flags_override_environment_overrides_file() {
    let folder = Folder::new();
    let path = folder.file("data = \"of-file\"\nlisten = \"127.0.0.1:1\"\nlog.level = \"error\"\n");
    let env = [("TENURE_LISTEN", "127.0.0.1:2"), ("TENURE_LOG_LEVEL", "warn"), ("TENURE_MEMBER", "4")];
    let flags = Flags { config: Some(path.clone()), log_level: Some("trace".into()), ..Flags::default() };
    let config = load(flags, &env).unwrap();
    assert_eq!(config.data, folder.0.path().join("of-file"), "relative to the file's folder");
    assert_eq!(config.listen.port(), 2);
    assert_eq!(config.log_level, LogLevel::Trace);
    assert_eq!(config.member, Some(4));
    // The environment may name the file.
    let config = load(Flags::default(), &[("TENURE_CONFIG", path.to_str().unwrap())]).unwrap();
    assert_eq!(config.listen.port(), 1);
}

#[test]
fn unreadable_file_is_reported_with_the_cause() {
    let folder = Folder::new();
    let error = |path: PathBuf| {
        let error = load(Flags { config: Some(path.clone()), ..dev() }, &[]).unwrap_err().to_string();
        assert!(error.contains(path.to_str().unwrap()), "{error}");
        error
    };
    assert!(error(folder.0.path().join("none.toml")).contains("No such file"));
    assert!(error(folder.0.path().to_owned()).contains("directory"));
    assert!(error(folder.file(b"data = \"\xff\"")).contains("not UTF-8"));
    assert!(error(folder.file(" \n")).contains("it is empty"));
    let utf16: Vec<u8> = "\u{feff}data = \"d\"\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert!(error(folder.file(utf16)).contains("it is not UTF-8"));
}

#[test]
fn syntax_error_names_line_and_column() {
    let folder = Folder::new();
    for (text, place) in [
        ("data = \"d\"\n\nlisten == 3\n", ":3:9: invalid TOML"),
        ("data = \"d", ":1:10: invalid TOML"),
        ("é", ":1:"),
    ] {
        let error = folder.load(text).unwrap_err().to_string();
        assert!(error.contains(place), "{error}");
    }
    for text in ["log.level = info", "data = /var/lib", "stop.within = 5s", "data = \u{201c}d\u{201d}"] {
        let error = folder.load(text).unwrap_err().to_string();
        assert!(error.contains(":1:") && error.contains("quotes"), "{error}");
    }
    let error = folder.load("data\u{a0}= \"d\"").unwrap_err().to_string();
    assert!(error.contains(":1:") && error.contains("non-breaking"), "{error}");
    let error = folder.load("data = \"d\"\ndata = \"e\"\n").unwrap_err().to_string();
    assert!(error.contains(":2:1: invalid TOML: duplicate key"), "{error}");
}

#[test]
fn unknown_key_suggests_the_nearest() {
    let folder = Folder::new();
    let cases = [
        (
            "data = \"d\"\nlsten = \"127.0.0.1:1\"\n",
            "tenure.toml:2:1: there is no setting \"lsten\"; did you mean \"listen\"?",
        ),
        (
            "[session]\nping_evry = \"1s\"\n",
            ":2:1: there is no setting \"session.ping_evry\"; did you mean \"session.ping_every\"?",
        ),
        ("[sesion]\nping_every = \"1s\"\n", ":1:2: there is no setting \"sesion\""),
        ("quorum = 3\n", ":1:1: there is no setting \"quorum\"; `tenure serve --print-config` lists them"),
    ];
    for (text, expected) in cases {
        let error = folder.load(text).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn invalid_value_names_what_is_expected() {
    let folder = Folder::new();
    let cases = [
        ("listen = 7400", "listen is 7400; give an IP address and a port"),
        ("listen = \"localhost:7400\"", "listen is \"localhost:7400\"; give an IP address"),
        ("listen = \"127.0.0.1:70000\"", "port from 0 to 65535"),
        ("data = [1]", "data is an array; give a path"),
        ("accept_torn_tail = \"yes\"", "give true or false, without quotes"),
        (
            "session.ping_every = 20",
            "session.ping_every is 20; give a duration with its unit (ms, s, m or h)",
        ),
        ("session.ping_every = \"20\"", "give a duration with its unit"),
        ("session.ping_every = \"20 s\"", "give a duration with its unit"),
        ("session.ping_every = \"-5s\"", "give a duration with its unit"),
        ("session.ping_every = \"0s\"", "from 1ms to 24h"),
        ("session.ping_every = \"99999999999999999h\"", "from 1ms to 24h"),
        ("election.timeout_min = \"7s\"", "from 1ms to 6s"),
        ("limits.connections = 0", "give a whole number from 1 to 1000000"),
        ("limits.commands = 65537", "limits.commands is 65537; give a whole number from 1 to 65536"),
        ("limits.connections = 1.5", "limits.connections is 1.5; give a whole number"),
        ("member = '1'", "without quotes"),
        ("member = -1", "member is -1; give a whole number from 1"),
        ("cluster = \"12\"", "give 32 hexadecimal digits"),
        ("snapshot.log_bytes = \"64MB\"", "give a size with its unit (KiB, MiB or GiB)"),
        ("snapshot.log_bytes = \"1KiB\"", "from 1MiB to 64GiB"),
        ("log.level = \"loud\"", "log.level is \"loud\"; give error, warn, info, debug or trace"),
        ("log = 3", "there is no setting \"log\""),
    ];
    for (text, expected) in cases {
        let config = Some(folder.file(format!("{text}\n")));
        let error = load(Flags { config, ..dev() }, &[]).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
        assert!(error.contains("tenure.toml:1:"), "{error}");
    }
}

#[test]
fn invalid_value_names_what_it_overrides() {
    let folder = Folder::new();
    let path = folder.file("log.level = \"info\"\n");
    let flags = Flags { config: Some(path.clone()), log_level: Some("loud".into()), ..dev() };
    let error = load(flags, &[("TENURE_LOG_LEVEL", "warn")]).unwrap_err().to_string();
    assert!(error.starts_with("--log-level: log.level is \"loud\"; give error"), "{error}");
    assert!(error.contains("overrides TENURE_LOG_LEVEL"), "{error}");
    let flags = Flags { config: Some(path), ..dev() };
    let error = load(flags, &[("TENURE_LOG_LEVEL", "loud")]).unwrap_err().to_string();
    assert!(error.contains("overrides") && error.contains("tenure.toml:1:5"), "{error}");
}

/// Row 37, without TLS: callers would be unauthenticated.
// promise:access-control
#[test]
fn plain_non_loopback_listener_needs_a_flag() {
    for listen in ["0.0.0.0:7400", "[::]:7400", "192.0.2.1:7400"] {
        let flags = Flags { data: Some("d".into()), listen: Some(listen.into()), ..Flags::default() };
        let error = load(flags.clone(), &[]).unwrap_err().to_string();
        assert!(error.contains(listen) && error.contains("--insecure-plain-listener"), "{error}");
        assert!(load(Flags { insecure_plain_listener: true, ..flags.clone() }, &[]).is_ok());
        let container = Flags { dev: true, insecure_plain_listener: true, ..flags.clone() };
        assert!(load(container.clone(), &[]).is_ok());
        let token = format!("{}-{}-admin", "0".repeat(16), "ab".repeat(32));
        for refused in
            [load(Flags { dev: true, ..flags }, &[]), load(container, &[("TENURE_AUTH_FIRST_TOKEN", &token)])]
        {
            assert!(refused.unwrap_err().to_string().contains("--dev listens on loopback only"));
        }
    }
    for listen in ["127.0.0.1:0", "127.9.9.9:1", "[::1]:7400"] {
        assert!(load(Flags { listen: Some(listen.into()), ..dev() }, &[]).is_ok());
    }
}

#[test]
fn initial_voters_need_cluster_and_member() {
    let voters = Some("1=a:7401,2=b:7401,3=c:7401".to_owned());
    let cluster = Some("0".repeat(32));
    let flags = |cluster: &Option<String>, member: Option<&str>| Flags {
        peer_voters: voters.clone(),
        cluster: cluster.clone(),
        member: member.map(str::to_owned),
        ..dev()
    };
    let config = load(flags(&cluster, Some("2")), &[]).unwrap();
    assert_eq!(config.peer_listen, Some(PEER_LISTEN_DEFAULT));
    assert_eq!(config.peer_voters.len(), 3);
    assert!(!config.accept_torn_tail, "the other voters have the lost entries");
    let error = |flags| load(flags, &[]).unwrap_err().to_string();
    let said = error(flags(&None, Some("2")));
    assert!(said.contains("peer.voters are 1, 2, 3 (--peer-voters)"), "{said}");
    assert!(said.contains("cluster is not set (the default); give all voters the same cluster"), "{said}");
    let said = error(flags(&cluster, None));
    assert!(said.contains("must include member") && said.contains("member is not set"), "{said}");
    let said = error(flags(&cluster, Some("4")));
    assert!(said.contains("member is 4 (--member)"), "{said}");
    assert_eq!(load(dev(), &[]).unwrap().peer_listen, None, "a single member needs no peer port");
}

// promise:access-control
#[test]
fn plain_non_loopback_peer_listener_needs_a_flag() {
    let flags =
        Flags { data: Some("d".into()), peer_listen: Some("0.0.0.0:7401".into()), ..Flags::default() };
    let error = load(flags.clone(), &[]).unwrap_err().to_string();
    assert!(
        error.contains("peer.listen is 0.0.0.0:7401") && error.contains("--insecure-plain-listener"),
        "{error}"
    );
    assert!(load(Flags { insecure_plain_listener: true, ..flags.clone() }, &[]).is_ok());
    let error =
        load(Flags { dev: true, insecure_plain_listener: true, ..flags }, &[]).unwrap_err().to_string();
    assert!(error.contains("loopback only, but peer.listen is"), "{error}");
}

#[test]
fn data_folder_is_required_without_dev() {
    assert_eq!(load(Flags::default(), &[]), Err(ConfigError::NoData));
    assert!(load(Flags::default(), &[("TENURE_DATA", "")]).unwrap_err().to_string().contains("give a path"));
}

#[test]
fn only_the_log_level_changes_without_a_restart() {
    let now = load(dev(), &[]).unwrap();
    let louder = load(Flags { log_level: Some("debug".into()), ..dev() }, &[]).unwrap();
    let moved = load(Flags { listen: Some("127.0.0.1:1".into()), ..dev() }, &[]).unwrap();
    let louder = Config { source: now.source.clone(), ..louder };
    assert!(!now.needs_restart(&louder));
    assert!(now.needs_restart(&moved));
}

#[test]
fn every_setting_is_documented_with_its_default() {
    for setting in KEYS {
        assert!(setting.doc.contains("efault"), "{}", setting.key);
        assert!(setting.env().starts_with("TENURE_"), "{}", setting.key);
    }
    assert_eq!(KEYS[KEYS.len() - 1].env(), "TENURE_WATCH_BYTES");
}

#[test]
fn misspelt_variable_is_found_and_unrelated_one_ignored() {
    let misspelt =
        |name: &str| misspelt_env(["PATH".to_owned(), name.to_owned()].into_iter()).map(|(_, meant)| meant);
    assert_eq!(misspelt("TENURE_LISTN").as_deref(), Some("TENURE_LISTEN"));
    assert_eq!(misspelt("TENURE_LOGLEVEL").as_deref(), Some("TENURE_LOG_LEVEL"));
    assert_eq!(misspelt("TENURE_ENDPOINT").as_deref(), Some("TENURE_ENDPOINTS"));
    for name in [
        "TENURE_LISTEN",
        "TENURE_CONFIG",
        "TENURE_SERVICE_HOST",
        "TENURE_PORT",
        "TENURE_PORT_7400_TCP_ADDR",
        "LISTN",
    ] {
        assert_eq!(misspelt(name), None, "{name}");
    }
}

#[test]
fn printed_defaults_match_the_real_defaults() {
    let folder = Folder::new();
    let printed = print_config();
    let config = Some(folder.file(&printed));
    for flags in [dev(), Flags { data: Some("d".into()), ..Flags::default() }] {
        let unset = load(flags.clone(), &[]).unwrap();
        let found = load(Flags { config: config.clone(), ..flags }, &[]).unwrap();
        assert_eq!(Config { source: unset.source.clone(), ..found }, unset);
    }
    // The commented-out examples must be valid too.
    let all: String = printed
        .lines()
        .map(|line| {
            line.strip_prefix("# ").filter(|rest| rest.contains(" = ")).unwrap_or(line).to_owned() + "\n"
        })
        .collect();
    // The example of `tls.cluster_name` needs this.
    let all = all.replace("\ntls.managed = false", "\ntls.managed = true");
    let (of_store, of_raft): (Vec<&str>, Vec<&str>) =
        all.lines().partition(|line| line.starts_with("store.url") || line.starts_with("peer.advertise"));
    assert!(folder.load(&of_store.join("\n")).unwrap().store.is_some());
    let (of_dev, of_raft): (Vec<&str>, Vec<&str>) =
        of_raft.into_iter().partition(|line| line.starts_with("juju.listen"));
    let file = Some(folder.file(of_dev.join("\n")));
    assert!(load(Flags { config: file, juju: true, ..dev() }, &[]).unwrap().juju.listen.is_some());
    let config = folder.load(&of_raft.join("\n")).unwrap();
    assert_eq!((config.data, config.member), (folder.0.path().join("tenure-data"), Some(1)));
    assert!(KEYS.iter().all(|setting| all.contains(&format!("\n{} = ", setting.key))));
}

#[test]
fn invalid_value_is_reported_first_even_if_overridden() {
    let folder = Folder::new();
    let config = Some(folder.file("listen = 5\n"));
    let error =
        load(Flags { config, listen: Some("127.0.0.1:0".into()), ..dev() }, &[]).unwrap_err().to_string();
    assert!(error.contains("tenure.toml:1:1: listen is 5; give an IP address"), "{error}");
    let error = folder.load("stop.within = 5\n").unwrap_err().to_string();
    assert!(
        error.contains("stop.within is 5; give a duration"),
        "reported before the missing data folder: {error}"
    );
}

#[test]
fn a_certificate_needs_its_key_and_a_ca_needs_both() {
    let set = |env: &[(&str, &str)]| load(dev(), env).map(|config| config.tls);
    let (cert, key, ca) =
        (("TENURE_TLS_CERT", "a.crt"), ("TENURE_TLS_KEY", "a.key"), ("TENURE_TLS_CLIENT_CA", "c.crt"));
    let files = TlsFiles {
        binding_cas: Vec::new(),
        cert: "a.crt".into(),
        key: "a.key".into(),
        ca: Some("c.crt".into()),
    };
    assert_eq!(set(&[cert, key, ca]), Ok(Some(files.clone())));
    assert_eq!(set(&[cert, key]), Ok(Some(TlsFiles { ca: None, ..files })));
    assert_eq!(set(&[]), Ok(None));
    let peer =
        [("TENURE_PEER_TLS_CERT", "p.crt"), ("TENURE_PEER_TLS_KEY", "p.key"), ("TENURE_PEER_TLS_CA", "p.ca")];
    assert!(load(dev(), &peer).unwrap().peer_tls.is_some());
    for (env, words) in [
        (&peer[..2], "peer.tls.cert is set (TENURE_PEER_TLS_CERT), but peer.tls.ca"),
        (&peer[..1], "peer.tls.cert is set (TENURE_PEER_TLS_CERT), but peer.tls.key"),
        (&[cert][..], "tls.cert is set (TENURE_TLS_CERT), but tls.key"),
        (&[key, ca], "tls.key is set (TENURE_TLS_KEY), but tls.cert"),
        (&[ca], "tls.client_ca is set (TENURE_TLS_CLIENT_CA), but tls.cert"),
    ] {
        let error = set(env).unwrap_err().to_string();
        assert!(error.contains(words) && error.contains("tenure init"), "{error}");
    }
}

/// Row 37, with TLS: only an explicit flag disables authentication.
#[test]
fn remote_clients_need_tls_and_authentication_by_default() {
    let anywhere = Flags { data: Some("d".into()), listen: Some("0.0.0.0:7400".into()), ..Flags::default() };
    let (cert, key) = (("TENURE_TLS_CERT", "a.crt"), ("TENURE_TLS_KEY", "a.key"));
    let error = load(anywhere.clone(), &[]).unwrap_err().to_string();
    assert!(error.contains("no TLS") && error.contains("tenure init"), "{error}");
    let secured = |flags: Flags, env: &[(&str, &str)]| load(flags, env).map(|config| config.authenticates());
    assert_eq!(secured(anywhere.clone(), &[cert, key]), Ok(true), "tokens work without tls.client_ca");
    let unasked = Flags { insecure_no_authentication: true, ..anywhere.clone() };
    assert_eq!(secured(unasked.clone(), &[cert, key]), Ok(false));
    assert!(secured(unasked, &[]).is_err(), "disabling authentication does not waive TLS");
    let plain = Flags { insecure_plain_listener: true, ..anywhere };
    assert_eq!(secured(plain.clone(), &[]), Ok(false));
    let first = format!("{}-{}-admin", "0".repeat(16), "ab".repeat(32));
    assert_eq!(secured(plain, &[("TENURE_AUTH_FIRST_TOKEN", &first)]), Ok(true));
    let dev = Flags { listen: Some("0.0.0.0:7400".into()), insecure_no_authentication: true, ..dev() };
    let error = load(dev, &[]).unwrap_err().to_string();
    assert!(error.contains("--dev listens on loopback only"), "{error}");
}
