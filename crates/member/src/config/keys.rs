//! The table of all settings. The parser, `--print-config` and `docs/reference/configuration.md` use it.

/// The variables that clients read.
const CLIENT_VARIABLES: [&str; 11] = [
    "TENURE_ACCESS_FILE",
    "TENURE_CA",
    "TENURE_CERT",
    "TENURE_CREDENTIAL",
    "TENURE_ENDPOINTS",
    "TENURE_HOLDER",
    "TENURE_KEY",
    "TENURE_NAMESPACE",
    "TENURE_OVERRIDES",
    "TENURE_TOKEN",
    "TENURE_TOKEN_FILE",
];

/// The other variables that the program reads or sets, except for a server's settings.
const OTHER_VARIABLES: [&str; 8] = [
    "TENURE_CONFIG",
    "TENURE_HELD",
    "TENURE_LEASE",
    "TENURE_LEASES",
    "TENURE_OCCURRENCE",
    "TENURE_SCHEDULED_AT",
    "TENURE_SLOT",
    "TENURE_TOKENS",
];

/// One setting. Its environment variable is `TENURE_` plus the key in upper case, with `_` for each
/// dot.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// The dotted TOML key.
    pub key: &'static str,
    /// The meaning, unit, range and default.
    pub doc: &'static str,
    /// The default, as TOML.
    pub default: DefaultValue,
}

/// A setting's default, as a TOML literal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DefaultValue {
    /// The default is always this value.
    Fixed(&'static str),
    /// There is no default, or it depends on other options such as `--dev`. The value is an
    /// example.
    Varies(&'static str),
}

macro_rules! keys {
    ($($key:literal = $kind:ident($value:literal): $doc:literal;)*) => {
        /// All settings.
        pub const KEYS: &[Setting] = &[$(Setting { key: $key, doc: $doc, default: DefaultValue::$kind($value) }),*];
    };
}

keys! {
    "data" = Varies(r#""tenure-data""#): "The data folder, which holds the member's identity, log and snapshots. Created with mode 0700 if \
         missing. A relative path in the file is relative to the file's folder. Required, except with \
         --dev or store.url. Default with --dev: tenure-data.";
    "store.url" = Varies(r#""postgres://tenure@db.example/tenure""#): "The PostgreSQL database that stores the log instead of Raft, as a libpq URL. The parameter \
         schema names the cluster's schema (default tenure). All servers with the same database and schema \
         form one cluster, and have no data folder. Default: none, so the members use Raft.";
    "mirror.postgres" = Varies(r#""postgres://tenure@db.example/tenure""#): "The PostgreSQL database in which a Raft cluster maintains the table leaseholders, as a URL like \
         store.url. Set it on every voter. An outage of this database delays no lease. Default: none.";
    "listen" = Fixed(r#""127.0.0.1:7400""#): "The address for clients, as ADDRESS:PORT. Port 0 picks a free port. Default 127.0.0.1:7400. \
         With --dev and store.url, the default port is the first free one of 7400, 7402, and so on to 7430.";
    "peer.listen" = Varies(r#""127.0.0.1:7401""#): "The address for the other members, as ADDRESS:PORT. Port 0 picks a free port. Default \
         127.0.0.1:7401 if peer.voters or peer.join is set; port 7401 of all interfaces for a sidecar; for other \
         servers with store.url, a free port at the IP address of listen; otherwise none.";
    "peer.advertise" = Varies(r#""a.example:7401""#): "The address at which the other servers reach peer.listen, as HOST:PORT. Requires store.url. \
         Default: the address of peer.listen. If that is 0.0.0.0 or [::], this machine's address on the route \
         to the database, or else the address of its host name.";
    "peer.voters" = Varies(r#""1=127.0.0.1:7401""#): "The initial voters of a new cluster, as a comma-separated list of ID=HOST:PORT: an odd number, \
         at most 7, such as \"1=a:7401,2=b:7401,3=c:7401\". Must be the same on every voter. Requires \
         cluster and member. The cluster bootstraps once all of them are up. Ignored once the member has a \
         log. Default: this member alone.";
    "peer.addresses" = Varies(r#""1=127.0.0.1:7401""#): "Addresses that this member uses instead of the registered ones, as a comma-separated list of \
         ID=HOST:PORT. It restores the quorum after most voters have moved. Default: none.";
    "peer.join" = Fixed(r#"false"#): "If true, a new member waits until an operator adds it to a cluster with `tenure members add`. \
         Requires cluster and member; the member id must never have been used. Ignored once the member has \
         a log. Default false.";
    "insecure_plain_listener" = Fixed(r#"false"#): "If true, clients and members may connect from other machines without TLS. No certificate \
         identifies them, so anyone who reaches the port may be able to take any lease. Default false.";
    "insecure_no_authentication" = Fixed(r#"false"#): "If true, the client port does not authenticate callers, even if TLS or auth.first_token is set. \
         Anyone who reaches the port may do anything. Default false, so a server without --dev needs TLS, \
         auth.first_token, auth.bindings or --app.";
    "auth.first_token" = Varies(r#""0123456789abcdef-00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff-admin""#): "The hash of the token that `tenure init` created for the first operator, as ID-HASH-NAME. The \
         token is installed once, if the cluster has no other. Default: none.";
    "auth.bindings" = Varies(r#"[]"#): "The roles of JWTs, and of certificates with a common name or a SPIFFE ID: one [[auth.bindings]] table \
         for each, or an inline array in the variable. Use the same list on every member. Default: none.";
    "auth.prefer_exact_bindings" = Fixed(r#"true"#): "If true, a binding without a * wins over the patterns that match the same identity. Otherwise, \
         that identity is refused. Use the same value on every member. Default true.";
    "auth.keys_cache" = Varies(r#""/var/lib/tenure""#): "The folder in which the member saves the keys that it fetches for auth.bindings. Default: the data \
         folder; with store.url, systemd's STATE_DIRECTORY or else the folder of this file.";
    "audit.file" = Varies(r#""audit.jsonl""#): "The audit log, which records who did what, one JSON object per line. Reopened on SIGHUP, for \
         rotation. Administrative changes are also copied to NAME.admin. Default: no audit log.";
    "audit.bytes_max" = Fixed(r#""256MiB""#): "The size at which the audit log is rotated to NAME.older, replacing the previous file of that \
         name. The log therefore uses at most twice this much disk. NAME.admin has the same limit. 1MiB to 64GiB. Default 256MiB.";
    "audit.lease_log" = Varies(r#""lease.log""#): "The lease log, in the format of Juju's lease.log: the leader writes a line for each grant and \
         for its end. Rotated at 30MiB; ten old files are kept, as NAME.older and NAME.older.2 to \
         NAME.older.10. Reopened on SIGHUP. Default: no lease log.";
    "tls.cert" = Varies(r#""node/server.crt""#): "The client port's certificate followed by its chain, in PEM. If set, the port accepts only TLS \
         1.3. Requires tls.key. Reloaded on SIGHUP, and within a minute of a change. Default: no TLS.";
    "tls.key" = Varies(r#""node/server.key""#): "The private key of tls.cert, in PEM without a password. Use mode 0600. The member does not \
         start if anyone but its owner can write the file, or if every user can read it outside a container's \
         read-only mount. Default: none.";
    "tls.client_ca" = Varies(r#""ca/client.crt""#): "A PEM file of CAs. Clients may authenticate with a certificate from one of them instead of a \
         token; the certificate's URI name identifies the client. Certificates from other CAs are \
         rejected. Default: none, so clients use tokens.";
    "tls.managed" = Fixed(r#"false"#): "If true, the member renews tls.cert and peer.tls.cert itself, and admits invited members. It must be \
         able to replace those files, and to read each CA's key, which is NAME.key beside NAME.crt. Default false.";
    "tls.managed_lifetime" = Fixed(r#""8760h""#): "The lifetime of a managed certificate from its next renewal on, 10s to 8760h. Default 8760h.";
    "tls.cluster_name" = Varies(r#""lease.example""#): "With tls.managed: the name under which clients reach any member, as HOST or HOST:PORT. It is a DNS \
         record with each member's address, or a load balancer. Members add it to their certificates, and new \
         access files list it first. Default: none.";
    "tls.resumption" = Fixed(r#"true"#): "If true, the client port issues and accepts TLS session tickets, so that a client can reconnect \
         without exchanging certificates again. Default true.";
    "tls.ticket_lifetime" = Fixed(r#""24h""#): "How long after a full TLS handshake a client can resume its session: at most 24h, counted in whole \
         seconds. Use the same value on every member. Default 24h.";
    "tls.former_clusters" = Varies(r#""000102030405060708090a0b0c0d0e0f""#): "The comma-separated ids of this cluster's predecessors. A client certificate that names one of \
         them is accepted too, if a CA in tls.client_ca issued it. `tenure recover` and `tenure restore` \
         set this. Default: none.";
    "peer.tls.cert" = Varies(r#""node/peer.crt""#): "The certificate that this member presents to other members, in PEM, for \
         tenure://CLUSTER/member/N. If set, the peer port uses mutual TLS 1.3, and members identify each \
         other only by certificate. Set it on all members or on none. Requires peer.tls.key and \
         peer.tls.ca. Reloaded like tls.cert. Default: no TLS.";
    "peer.tls.key" = Varies(r#""node/peer.key""#): "The private key of peer.tls.cert, with the same requirements as tls.key. Default: none.";
    "peer.tls.ca" = Varies(r#""ca/peer.crt""#): "A PEM file of the CAs that issue the other members' certificates. These CAs must issue \
         certificates only to members, so do not reuse tls.client_ca. Default: none.";
    "allow_volatile_data" = Varies(r#"false"#): "If true, the data folder may be on tmpfs, which is lost on reboot, or on NFS or SMB, which give \
         weaker sync guarantees. Default false, or true with --dev.";
    "accept_torn_tail" = Varies(r#"false"#): "If true, a single voter may truncate a damaged end of its log even if it may have acknowledged \
         those entries. Default false, or true with --dev if there are no other voters.";
    "cluster" = Varies(r#""000102030405060708090a0b0c0d0e0f""#): "The id of the cluster that the data folder, or the schema of store.url, must belong to: 32 \
         hexadecimal digits. Default: the id that is stored there, or a random one at a first start.";
    "member" = Varies(r#"1"#): "The id of the member that the data folder must belong to, from 1. Default: the id in the data \
         folder, or 1 for a new folder.";
    "upgrade.postpone" = Fixed(r#"false"#): "If true on any member, the cluster does not finish an upgrade by itself, so that you can still \
         roll back. `tenure members upgrade` finishes it. Default false: the cluster version rises once all \
         members have run the new release for five minutes.";
    "log.level" = Fixed(r#""info""#): "The log level: error, warn, info, debug or trace. Reloaded on SIGHUP. Default info.";
    "log.format" = Fixed(r#""text""#): "The log format: text, or json (one object per line). Default text.";
    "limits.connections" = Varies(r#"100000"#): "The maximum number of client connections, 1 to 1000000. The member accepts no more than its hard \
         limit on open files minus 256. Default: that many, but at most one for each 24KiB of memory (the \
         machine's, or the limit of the member's cgroup). Only the default has a reserve for light users.";
    "limits.commands" = Fixed(r#"65536"#): "The capacity of each of this member's request queues (extends, releases, acquires, claims), 1 to \
         65536. Further requests are rejected at once as overloaded. Claims are also limited to what the \
         member can process in half a second, but a bulk frame of 10000 is always admitted if it fits this \
         capacity. Default 65536.";
    "session.ping_every" = Fixed(r#""20s""#): "How long a session's client may be silent before it is pinged. If the client's machine does not \
         respond at all, the connection is dropped after 0.8 of this time, but not before 4s or \
         session.stall_after. Default 20s.";
    "session.dead_after" = Fixed(r#""40s""#): "How long a session's client may be silent before the session is closed. At least twice \
         session.ping_every. Default 40s.";
    "session.stall_after" = Fixed(r#""10s""#): "How long a session's client may leave pending output unread before the session is closed. \
         Default 10s.";
    "election.timeout_min" = Varies(r#""2s""#): "The lowest election timeout: how long a leader must be silent before it is replaced. At most 6s. \
         The timeout grows with the measured round trips by itself, so set this only to ride out longer \
         pauses of the leader or the network. It delays every failover. Use the same value on every member. \
         Default and least effective value: 750ms, or 1s with store.url.";
    "start.within" = Fixed(r#""5m""#): "The timeout for reading the log and the snapshot at startup. It guards against a hung disk: a \
         million leases take only seconds. Default 5m.";
    "stop.within" = Fixed(r#""2s""#): "How long a graceful shutdown keeps delivering responses before it closes the remaining \
         connections. Default 2s.";
    "snapshot.log_bytes" = Fixed(r#""64MiB""#): "The amount of log after which a snapshot is taken, or 65,536 entries if that is less. The \
         first snapshot after a start comes earlier, at a different point on each member. 1MiB to 64GiB. Default 64MiB.";
    "backup.folder" = Varies(r#""/var/backups/tenure""#): "A folder to which this member writes backups. Members may share it. Default: none, so the member \
         writes no backups.";
    "backup.every" = Fixed(r#""6h""#): "The interval between the backups in backup.folder, 1s to 24h. A change of the bearer tokens \
         is backed up within a minute. Default 6h.";
    "backup.keep" = Fixed(r#"8"#): "The number of this cluster's backups to keep in backup.folder, 1 to 10000. Default 8.";
    "backup.inherit" = Fixed(r#"true"#): "If true, a machine that joins through this member with an invitation gets its backup settings. Default true.";
    "notify.url" = Varies(r#""https://hooks.example/SECRET""#): "A webhook, such as Slack's or Mattermost's, that gets the start and the end of each problem. One of \
         the members that have it sends each message. Reloaded on SIGHUP. Default: none.";
    "notify.heartbeat_url" = Varies(r#""https://monitor.example/ping/SECRET""#): "A URL that gets a GET request each minute while the cluster serves, so that an outside monitor \
         notices when all members are down. Reloaded on SIGHUP. Default: none.";
    "notify.delay_max" = Varies(r#""1s""#): "For drills: the longest time that a condition must last to start a problem, and the longest pause \
         between two messages. Use the same value on every member. Reloaded on SIGHUP. Default: no limit.";
    "etcd.listen" = Varies(r#""127.0.0.1:2379""#): "The address for clients of etcd's v3 API, as ADDRESS:PORT. Port 0 picks a free port. The port \
         has the TLS and the authentication of listen, and shares limits.connections with it. Default: none, \
         so the API is off.";
    "etcd.client_urls" = Varies(r#""https://a.example:2379,https://b.example:2379""#): "The comma-separated URLs of all members' etcd ports. etcd's member list reports them, and \
         clients such as Patroni then use them instead of their configured endpoints. Default: each member's \
         peer host, with this member's etcd port.";
    "juju.enabled" = Fixed(r#"false"#): "If true, the client port also serves Juju agents as Juju 2.5 does, over WebSockets at \
         /model/UUID/api, /api and /. Default false.";
    "juju.listen" = Varies(r#""127.0.0.1:17070""#): "A second address for Juju's API, as ADDRESS:PORT on loopback. It always has TLS, which Juju's Go \
         clients need: with tls.cert if that is set, and otherwise with a self-signed certificate. Requires \
         --dev and juju.enabled. Default: none.";
    "juju.agent_ratelimit_max" = Fixed(r#"10"#): "The burst size for logins of Juju agents, or 0 for no limit. Further agents are asked to try \
         again; users are never limited. Reloaded on SIGHUP. Default 10, as in Juju.";
    "juju.agent_ratelimit_rate" = Fixed(r#""250ms""#): "The interval at which juju.agent_ratelimit_max admits one more login, 1ms to 1m. Reloaded on \
         SIGHUP. Default 250ms.";
    "juju.agent_login_rate_limit" = Fixed(r#"0"#): "The maximum number of concurrent agent logins, or 0 for no limit. This is Juju 2.5's throttle, \
         and applies in addition to juju.agent_ratelimit_max. Each login is delayed by a random time \
         between juju.agent_login_min_pause and juju.agent_login_max_pause. Reloaded on SIGHUP. Default 0; \
         Juju 2.5 used 10.";
    "juju.agent_login_min_pause" = Fixed(r#""100ms""#): "The shortest delay of a login if juju.agent_login_rate_limit is set. Reloaded on SIGHUP. Default \
         100ms.";
    "juju.agent_login_max_pause" = Fixed(r#""1s""#): "The longest delay of a login if juju.agent_login_rate_limit is set. Reloaded on SIGHUP. Default \
         1s.";
    "juju.agent_login_retry_pause" = Fixed(r#""5s""#): "How long a login over juju.agent_login_rate_limit waits before it is asked to try again. \
         Reloaded on SIGHUP. Default 5s.";
    "juju.ping_timeout" = Fixed(r#""3m""#): "A Juju connection is closed if it does not log in, or its agent does not ping, for this long. \
         Default 3m.";
    "juju.load_test_any_holder" = Varies(r#"false"#): "If true, any Juju agent may claim for any holder. For load tests; requires --dev. Default false.";
    "watch.bytes" = Fixed(r#""48MiB""#): "The approximate memory limit of the events retained for watches, 1MiB to 64GiB. Default 48MiB, \
         about 350,000 events.";
}

impl Setting {
    /// The name of the setting's environment variable.
    pub fn env(&self) -> String {
        format!("TENURE_{}", self.key.replace('.', "_").to_uppercase())
    }
}

/// Finds the first of `names` that looks like a misspelling of a known variable. Returns the
/// misspelt name and the correct one. Other `TENURE_` variables are ignored.
pub(super) fn misspelt_env(names: impl Iterator<Item = String>) -> Option<(String, String)> {
    let settings: Vec<String> = KEYS.iter().map(Setting::env).collect();
    let known = || {
        let all = settings.iter().map(String::as_str).chain(CLIENT_VARIABLES).chain(OTHER_VARIABLES);
        all.filter_map(|name| name.strip_prefix("TENURE_"))
    };
    names.filter(|name| !known().any(|known| name.strip_prefix("TENURE_") == Some(known))).find_map(|name| {
        let word = name.strip_prefix("TENURE_").filter(|_| !input::variables::is_service_link(&name))?;
        // Users may guess this variable's name from the flag `--store`.
        let meant = if word == "STORE" { "STORE_URL" } else { nearest(word, known())? };
        let meant = format!("TENURE_{meant}");
        Some((name, meant))
    })
}

/// The known word that is most similar to `word`, if one is close enough.
pub(super) fn nearest<'a>(word: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // A word of twice the length is never close enough, and may be huge.
    let candidates = known.filter(|known| word.len() <= 2 * known.len());
    let near = candidates.map(|known| (strsim::levenshtein(word, known), known)).min()?;
    // Short words may differ by only one letter: PORT is two edits from CERT, and unrelated.
    (near.0 <= (near.1.len() / 3).max(1)).then_some(near.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_take_no_setting_for_a_misspelling() {
        for name in KEYS.iter().map(Setting::env) {
            assert!(!input::variables::is_misspelt_namespace(&name), "{name}");
        }
    }

    #[test]
    fn variables_of_kubernetes_services_are_no_misspellings() {
        let ends =
            ["SERVICE_HOST", "SERVICE_PORT", "SERVICE_PORT_PEER", "PORT", "PORT_1_TCP", "PORT_1_TCP_ADDR"];
        for setting in KEYS.iter().map(Setting::env) {
            for service in (0..=setting.len()).map(|length| &setting[..length]) {
                assert_eq!(misspelt_env(ends.iter().map(|end| format!("{service}_{end}"))), None);
            }
        }
    }
}
