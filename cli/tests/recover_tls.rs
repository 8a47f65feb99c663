//! Recovery and restore of a TLS cluster with one command. Clients keep their CA, certificates and
//! bearer tokens.
// promise:restore

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use support::{Port, Server, done, init, init_three, said, tenure, until};
use tempfile::TempDir;

/// A stopped cluster, and its clients' credentials.
struct OldCluster {
    parent: TempDir,
    peers: [Port; 3],
    _clients: [Port; 3],
    /// The token of the grant of `db`, which `db/0` holds.
    grant: String,
}

impl OldCluster {
    /// Creates three members, a unit with a bearer token, and a backup.
    fn make() -> OldCluster {
        let parent = TempDir::new().unwrap();
        let (peers, voters) = Port::of_voters();
        let _clients = init_three(parent.path(), ["--voters", &voters]);
        let folder = |id: u64| parent.path().join(id.to_string());
        let members = [1, 2, 3].map(|id| Server::of(&folder(id)));
        let mut old = OldCluster { parent, peers, _clients, grant: String::new() };
        let unit = old.unit();
        let create = ["token", "create", "db/0", "--role", "unit", "--namespace", "default", "--out"];
        done(members[0].operator(&create).arg(&unit));
        let claimed = done(old.as_unit(&members[0], &["claim", "db", "--holder", "db/0", "--ttl", "1h"]));
        old.grant = claimed.split('\t').next().unwrap().to_owned();
        done(members[0].operator(&["backup"]).arg(old.parent.path().join("backup")));
        // Wait until every member has the grant.
        for member in &members {
            done(old.as_unit(member, &["check", "db", &old.grant]));
        }
        old
    }

    fn folder(&self, name: &str) -> PathBuf {
        self.parent.path().join(name)
    }

    fn unit(&self) -> PathBuf {
        self.folder("unit.token")
    }

    /// Builds a command with the unit's token and the old cluster's CA.
    fn as_unit(&self, member: &Server, args: &[&str]) -> Command {
        let mut command = tenure(args);
        command.env("TENURE_ENDPOINTS", member.endpoint()).env("TENURE_CA", self.folder("1/ca/client.crt"));
        command.env("TENURE_TOKEN_FILE", self.unit());
        command
    }

    /// Builds a command with the certificate of the old cluster's operator.
    fn as_operator(&self, member: &Server, args: &[&str]) -> Command {
        let mut command = tenure(args);
        command.env("TENURE_ENDPOINTS", member.endpoint()).env("TENURE_CA", self.folder("1/ca/client.crt"));
        command.env("TENURE_CERT", self.folder("1/operator/admin.crt"));
        command.env("TENURE_KEY", self.folder("1/operator/admin.key"));
        command
    }
}

/// Adds member `id`, with certificates issued from the folder of `first`.
fn joins(old: &OldCluster, first: &Server, id: &str) {
    let held = Port::reserve();
    let at = held.address.to_string();
    let from = first.folder.to_str().unwrap();
    let words = ["--listen", "127.0.0.1:0", "--node", id, "--join", "--from", from];
    let folder = init(&old.folder(&format!("joins-{id}")), &words);
    let config = folder.join("tenure.toml");
    let text = fs::read_to_string(&config).unwrap();
    fs::write(&config, text.replace("127.0.0.1:7401", &at)).unwrap();
    let token = done(old.as_operator(first, &["members", "invite", id]));
    let words = ["join", "--allow-volatile-data", "--address", &at, "--token", token.trim_end(), "--config"];
    done(tenure(&words).arg(&config));
    let member = Server::of(&folder);
    // The member may need to catch up before it serves.
    until("the member serves", || old.as_operator(&member, &["count"]).output().unwrap().status.success());
}

#[test]
fn recovery_keeps_client_credentials() {
    let old = OldCluster::make();
    let recover =
        |folder: &Path| done(tenure(&["recover", "--allow-volatile-data", "--sole-survivor"]).arg(folder));
    // Only member 1 has the CA keys, so this survivor has none.
    recover(&old.folder("2"));
    let first = Server::of(&old.folder("2-recovered"));
    let extend = ["extend", "db", "--token", &old.grant, "--ttl", "1h", "--patience", "20s"];
    done(old.as_unit(&first, &extend));
    let list = done(old.as_operator(&first, &["members", "list"]));
    let address = old.peers[1].address;
    assert!(list.starts_with(&format!("2\tleader\t{address}\t")), "the peer address is unchanged: {list}");

    // With the client CA's key, new members can join.
    fs::copy(old.folder("1/ca/client.key"), first.folder.join("ca/client.key")).unwrap();
    joins(&old, &first, "4");
    let folder = first.folder.clone();
    drop(first);
    let again = Server::of(&folder);
    joins(&old, &again, "5");
}

#[test]
fn restore_keeps_certificates_and_optionally_tokens() {
    let old = OldCluster::make();
    let backup = old.folder("backup");
    let restore = |folder: &str, more: &[&str]| {
        let mut command = tenure(&["restore", "--allow-volatile-data", "--from"]);
        command.arg(old.folder("1")).arg("--folder").arg(old.folder(folder)).args(more).arg(&backup);
        done(command);
        Server::of(&old.folder(folder))
    };
    let first = restore("kept", &["--keep-tokens"]);
    let claim = ["claim", "db", "--holder", "db/0", "--patience", "20s"];
    let (code, stderr) = said(&mut old.as_unit(&first, &claim));
    assert!(
        code == Some(1) && stderr.contains("error[cooldown]"),
        "the token is valid, and the grant has ended: {stderr}"
    );
    joins(&old, &first, "4");
    drop(first);

    let first = restore("forgotten", &[]);
    let (_, stderr) = said(&mut old.as_unit(&first, &claim));
    assert!(stderr.contains("error[unauthenticated]"), "bearer tokens are not restored by default: {stderr}");
    done(old.as_operator(&first, &["token", "list", "--patience", "20s"]));
}
