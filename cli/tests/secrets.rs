//! Passes damaged keys and tokens to every flag and setting that takes a file or value. No part of
//! a secret may appear on stdout, on stderr or in a member's log.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use member::setup::join::wall_seconds;
use nix::sys::signal::Signal;
use support::etcd::base64;
use support::{Server, init, said, serve, tenure};
use tempfile::TempDir;

/// This many consecutive characters of a secret count as a leak.
const WINDOW: usize = 12;

/// The content of a key or token file, and its secret part.
struct Secret {
    text: String,
    hidden: String,
}

impl Secret {
    fn key(path: &Path) -> Secret {
        let text = fs::read_to_string(path).unwrap();
        let hidden = text.lines().filter(|line| !line.starts_with('-')).collect();
        Secret { text, hidden }
    }

    fn token(path: &Path) -> Secret {
        let text = fs::read_to_string(path).unwrap().trim().to_owned();
        let hidden = text.rsplit('-').nth(1).unwrap().to_owned();
        Secret { text, hidden }
    }

    /// Variants of the file that a bad copy could produce.
    fn damaged(&self) -> Vec<Vec<u8>> {
        let text = &self.text;
        let one_line = text.replace('\n', "");
        let half = text.len() / 2;
        let texts = [
            text[..half].to_owned(),
            text[half..].to_owned(),
            one_line[..half].to_owned(),
            one_line.replacen("-----", "----", 1),
            one_line.replace("-----END", "-----FIN"),
            format!("{}?{}", &text[..half], &text[half..]),
            text.to_lowercase(),
        ];
        let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        texts.into_iter().map(String::into_bytes).chain([utf16]).collect()
    }

    fn check(&self, said: &[u8], what: &str) {
        let said = String::from_utf8_lossy(said).to_lowercase();
        let hidden = self.hidden.to_lowercase();
        for start in 0..=hidden.len() - WINDOW {
            let part = &hidden[start..start + WINDOW];
            assert!(!said.contains(part), "{what} leaks {part:?}: {said}");
        }
        // Also look for the `Debug` form of a byte slice.
        let bytes = format!("{:?}", &self.hidden.as_bytes()[8..12]);
        assert!(!said.contains(bytes.trim_matches(['[', ']'])), "{what} lists a secret's bytes: {said}");
    }

    /// Runs a command that must fail, and checks its output for leaks.
    fn refused(&self, command: &mut Command) {
        let output = command.output().unwrap();
        let what = format!("{:?}", command.get_args().take(3).collect::<Vec<_>>());
        let said = [output.stdout, output.stderr].concat();
        assert!(!output.status.success(), "{what}: {}", String::from_utf8_lossy(&said));
        self.check(&said, &what);
    }
}

/// A folder from `tenure init`, and a scratch file with mode 0600.
struct Fixture {
    _parent: TempDir,
    folder: PathBuf,
    file: PathBuf,
}

impl Fixture {
    fn new() -> Fixture {
        let parent = TempDir::new().unwrap();
        let folder = init(&parent.path().join("tenure"), &["--listen", "127.0.0.1:0"]);
        let file = parent.path().join("file");
        fs::write(&file, "").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        Fixture { _parent: parent, folder, file }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// A `tenure get` with this folder's certificates, against a closed port.
    fn get(&self, flag: &str, value: impl AsRef<OsStr>) -> Command {
        let mut command = tenure(&["get", "a", "--patience", "10ms", "--endpoints", "https://127.0.0.1:1"]);
        command.env("TENURE_CA", self.path("ca/client.crt"));
        command.env("TENURE_CERT", self.path("operator/admin.crt"));
        command.env("TENURE_KEY", self.path("operator/admin.key"));
        command.arg(flag).arg(value);
        command
    }
}

#[test]
fn a_damaged_file_is_never_quoted() {
    let fixture = Fixture::new();
    let file = fixture.file.as_os_str();
    let secrets =
        [Secret::key(&fixture.path("node/server.key")), Secret::token(&fixture.path("operator/admin.token"))];
    for secret in &secrets {
        for bytes in secret.damaged() {
            fs::write(&fixture.file, bytes).unwrap();
            for flag in ["--key", "--cert", "--ca", "--token-file"] {
                secret.refused(&mut fixture.get(flag, file));
            }
            secret.refused(serve(&fixture.folder).env("TENURE_TLS_KEY", file));
            secret.refused(serve(&fixture.folder).env("TENURE_PEER_TLS_CA", file));
            secret.refused(tenure(&["serve", "--config"]).arg(file));
            secret.refused(tenure(&["config", "check"]).arg(file));
            secret.refused(tenure(&["juju", "import"]).arg(file));
            fs::copy(&fixture.file, fixture.path("ca/peer.key")).unwrap();
            let from = fixture.folder.to_str().unwrap();
            let mut renew = tenure(&["init", "--node", "1", "--renew", "--from", from]);
            secret.refused(renew.arg(fixture.folder.with_file_name("renewed")));
        }
    }
}

#[test]
fn misplaced_secret_is_never_quoted() {
    let fixture = Fixture::new();
    let key = Secret::key(&fixture.path("node/server.key"));
    let token = Secret::token(&fixture.path("operator/admin.token"));
    let join = Secret { text: token.text.replace("-token-", "-join-"), hidden: token.hidden.clone() };
    for secret in [&key, &token, &join] {
        let text = secret.text.as_str();
        for flag in ["--key", "--cert", "--ca", "--token-file", "--holder", "--endpoints"] {
            secret.refused(&mut fixture.get(flag, text));
        }
        for flag in ["--token", "--instance"] {
            secret.refused(&mut tenure(&["release", "a", flag, text]));
        }
        secret.refused(&mut tenure(&["join", "--address", "a:1", "--token", text]));
        secret.refused(&mut tenure(&["get", text, text]));
        secret.refused(&mut tenure(&[text]));
        let flags = ["--listen", "--cluster", "--config", "--log-level"];
        for flag in flags {
            secret.refused(&mut tenure(&["serve", "--data", "none", flag, text]));
        }
        let quoted = serde_json::to_string(text).unwrap();
        for line in [
            format!("tls.key = {quoted}"),
            format!("auth.first_token = {quoted}"),
            format!("auth.first_token = {:?}", secret.hidden),
            format!("{quoted} = 1"),
            format!("auth.first_token = {}", text.replace('\n', "")),
        ] {
            fs::write(&fixture.file, format!("data = \"none\"\n{line}\n")).unwrap();
            secret.refused(tenure(&["serve", "--config"]).arg(&fixture.file));
            secret.refused(tenure(&["config", "check"]).arg(&fixture.file));
            secret.refused(tenure(&["serve", "--print-config", "--config"]).arg(&fixture.file));
        }
        for name in ["TENURE_KEY", "TENURE_TOKEN_FILE"] {
            let output = tenure(&["get", "--help"]).env(name, text).output().unwrap();
            secret.check(&output.stdout, "help");
        }
    }
}

#[test]
fn encoded_content_in_place_of_a_path_is_never_quoted() {
    let fixture = Fixture::new();
    for name in ["operator/admin.json", "operator/admin.key", "operator/admin.token"] {
        let hidden = base64(&fs::read_to_string(fixture.path(name)).unwrap());
        let secret = Secret { text: format!("{}\n{}\n", &hidden[..76], &hidden[76..]), hidden };
        let refuses = |command: &mut Command| {
            let (code, stderr) = said(command);
            secret.check(stderr.as_bytes(), name);
            assert!(code == Some(2) && stderr.contains("a file's path"), "{stderr}");
        };
        for variable in ["TENURE_ACCESS_FILE", "TENURE_CA", "TENURE_KEY", "TENURE_TOKEN_FILE"] {
            refuses(fixture.get("--namespace", "default").env(variable, &secret.text));
        }
        refuses(&mut fixture.get("--cert", &secret.text));
        for variable in ["TENURE_TLS_KEY", "TENURE_PEER_TLS_KEY"] {
            let (code, stderr) = said(serve(&fixture.folder).env(variable, &secret.text));
            secret.check(stderr.as_bytes(), name);
            assert!(code != Some(0) && stderr.contains("tls.key: it must be a file's path"), "{stderr}");
            let mut print = serve(&fixture.folder);
            secret.check(
                support::done(print.arg("--print-config").env(variable, &secret.text)).as_bytes(),
                name,
            );
        }
    }
}

#[test]
fn only_a_long_command_warns_of_a_jwt_that_it_cannot_replace() {
    let fixture = Fixture::new();
    let claims = base64(&format!(r#"{{"exp":{}}}"#, wall_seconds() + 300));
    let jwt = format!("eyJh.{}.c2ln", claims.trim_end_matches('='));
    fs::write(&fixture.file, &jwt).unwrap();
    let member = Server::start();
    let warns = |args: &[&str], variable, value: &OsStr| {
        said(member.command(args).env(variable, value)).1.contains("JWT expires in")
    };
    let run = ["run", "job", "--", "true"];
    assert!(warns(&run, "TENURE_CREDENTIAL", jwt.as_ref()));
    assert!(!warns(&run, "TENURE_TOKEN_FILE", fixture.file.as_ref()));
    assert!(!warns(&["get", "job"], "TENURE_CREDENTIAL", jwt.as_ref()));

    let (pipe, mut writer) = std::io::pipe().unwrap();
    std::io::Write::write_all(&mut writer, jwt.as_bytes()).unwrap();
    drop(writer);
    let (_, stderr) = said(member.command(&run).env("TENURE_TOKEN_FILE", "/dev/stdin").stdin(pipe));
    assert!(stderr.contains("JWT expires in"), "{stderr}");
}

#[test]
fn a_running_member_logs_nothing_of_a_damaged_key() {
    let member = Server::secured();
    let path = member.folder.join("node/server.key");
    let key = Secret::key(&path);
    let mut complaints = 0;
    for bytes in key.damaged() {
        fs::write(&path, bytes).unwrap();
        member.signal(Signal::SIGHUP);
        complaints += 1;
        member.logged("the old ones stay", complaints);
    }
    key.check(member.log().as_bytes(), "the log");
    fs::write(&path, format!("\u{feff}{}", key.text.replace('\n', "\r\n"))).unwrap();
    member.signal(Signal::SIGHUP);
    member.logged("new certificates", 1);
}
