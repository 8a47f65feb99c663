//! Bearer tokens with real processes: the documented setup, and the permissions of each role.
// promise:access-control

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rcgen::string::Ia5String;
use rcgen::{CertificateParams, Issuer, KeyPair, SanType, date_time_ymd};
use support::{Server, binary, done, program, said, tenure, until};

/// Builds a command that authenticates with the token in `file`.
pub(crate) fn by_token(member: &Server, file: &str, args: &[&str]) -> Command {
    let mut command = member.command(args);
    command.env("TENURE_TOKEN_FILE", file);
    command
}

/// Runs a command, and returns its exit code and error code.
fn refused(command: &mut Command) -> (Option<i32>, String) {
    let (code, said) = said(command);
    let named = said.split(['[', ']']).nth(1).unwrap_or(&said).to_owned();
    (code, named)
}

#[test]
fn whoami_shows_the_credential_in_use() {
    let member = Server::secured();
    let file = member.path("billing.token");
    let create = ["token", "create", "billing", "--role=app", "-n", "prod", "--patience=20s", "--out", &file];
    done(member.operator(&create));
    assert_eq!(done(member.operator(&["whoami"])), "admin\toperator\t-\t-\tcertificate\n");
    assert_eq!(
        done(member.operator(&["whoami", "--token-file", &file])),
        "billing\tapp\tprod\tbilling\ttoken\n"
    );
    assert!(member.fails(&["whoami"], 1).contains("error[unauthenticated]"));
}

#[test]
fn from_an_empty_folder_to_the_first_lease_over_tls_with_a_token() {
    let begun = Instant::now();
    let member = Server::secured();
    let folder = member.folder.parent().unwrap();
    // The documented commands, with a free port. The certificate is unset, so that only the token
    // authenticates.
    let lines = format!(
        ". ./tenure/operator.env && unset TENURE_CERT TENURE_KEY && export TENURE_ENDPOINTS={} && {} claim db/primary --holder me",
        member.endpoint(),
        binary(),
    );
    let mut shell = program("sh");
    done(shell.arg("-c").arg(lines).current_dir(folder));
    assert!(begun.elapsed() < Duration::from_secs(60), "it took {:?}", begun.elapsed());
    let mode = fs::metadata(member.path("operator/admin.token")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn app_token_covers_each_given_lease_for_any_holder() {
    let member = Server::secured();
    let (admin, app) = (member.path("operator/admin.token"), member.path("app.token"));
    let create = |role| {
        let flags = ["-n", "default", "--lease", "billing", "--lease", "mail", "--patience", "20s"];
        let mut command =
            by_token(&member, &admin, &["token", "create", "shop", "--role", role, "--out", &app]);
        command.args(flags);
        command
    };
    assert_eq!(refused(&mut create("unit")).0, Some(2));
    done(create("app"));
    assert!(done(by_token(&member, &admin, &["token", "list"])).contains("\tapp\tdefault\tbilling,mail\t"));

    done(by_token(&member, &admin, &["claim", "payroll"]));
    for name in ["billing/leader", "mail"] {
        done(by_token(&member, &app, &["claim", name]));
    }
    assert_eq!(refused(&mut by_token(&member, &app, &["claim", "shop"])), (Some(1), "forbidden".to_owned()));
    assert_eq!(done(by_token(&member, &app, &["list"])).lines().count(), 2);
}

#[test]
fn unit_token_covers_its_own_leases_until_revoked() {
    let member = Server::secured();
    let admin = member.path("operator/admin.token");
    let unit = member.path("unit.token");
    let create = [
        "token",
        "create",
        "mysql/0",
        "--role",
        "unit",
        "--namespace",
        "default",
        "--out",
        &unit,
        "--patience",
        "20s",
    ];
    let id = done(by_token(&member, &admin, &create)).trim().to_owned();
    done(by_token(&member, &unit, &["claim", "mysql", "--holder", "mysql/0"]));
    // The unit's name is the default holder.
    done(by_token(&member, &unit, &["claim", "mysql/a"]));
    done(by_token(&member, &unit, &["acquire", "mysql/b"]));
    let run = ["run", "mysql/c", "--", "printenv", "TENURE_HOLDER"];
    assert_eq!(done(by_token(&member, &unit, &run)), "mysql/0\n");
    for args in [
        &["claim", "mysql", "--holder", "mysql/1"][..],
        &["claim", "redis", "--holder", "mysql/0"],
        &["list"],
        &["members", "list"],
        &["token", "list"],
        &["backup", &member.path("never")],
    ] {
        assert_eq!(
            refused(&mut by_token(&member, &unit, args)),
            (Some(1), "forbidden".to_owned()),
            "{args:?}"
        );
    }
    let listed = done(by_token(&member, &admin, &["token", "list"]));
    assert!(listed.contains(&format!("{id}\tmysql/0\tunit\tdefault\t-\talways")), "{listed}");
    done(by_token(&member, &admin, &["token", "revoke", &id]));
    let get = ["get", "mysql", "--patience", "1s"];
    until("the token is rejected", || refused(&mut by_token(&member, &unit, &get)).1 == "unauthenticated");
    assert_eq!(refused(&mut by_token(&member, &unit, &get)).0, Some(1));
    let log = fs::read_to_string(member.path("audit.jsonl")).unwrap();
    for words in ["\"outcome\":\"denied\"", "was revoked", "create ", "\"outcome\":\"granted\""] {
        assert!(log.contains(words), "{words} is not in {log}");
    }
    let secret = fs::read_to_string(&unit).unwrap();
    let secret = secret.trim().split('-').nth(3).unwrap().to_owned();
    assert!(!log.contains(&secret) && !member.log().contains(&secret), "no log has a secret");
}

#[test]
fn invalid_token_is_a_usage_error_and_is_not_quoted() {
    let member = Server::secured();
    let text = fs::read_to_string(member.path("operator/admin.token")).unwrap();
    let file = member.path("bad.token");
    let put = |text: &str, mode| {
        fs::write(&file, text).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
    };
    let cases = [
        (text[..text.len() - 3].to_owned(), 0o600, "cut or mistyped"),
        (format!("# admin\n{text}"), 0o600, "one word"),
        (text.clone(), 0o664, "chmod 600"),
    ];
    for (text, mode, words) in &cases {
        put(text, *mode);
        let (code, said) = said(&mut by_token(&member, &file, &["count"]));
        assert_eq!(code, Some(2), "{said}");
        assert!(said.contains(words) && said.contains("TOKEN_FILE") && !said.contains("bad.token"), "{said}");
        assert!(!said.contains(text.trim()), "{said}");
    }
    // A numeric TENURE_TOKEN is a fencing token from `tenure run`, and is ignored.
    assert_eq!(
        refused(member.command(&["count", "--patience", "1s"]).env("TENURE_TOKEN", "41")).1,
        "unauthenticated"
    );
    let (code, stderr) =
        said(member.command(&["count", "--patience", "20s"]).env("TENURE_CREDENTIAL", text.trim()));
    assert_eq!(code, Some(0), "{stderr}");
    let mut clear = tenure(&["count", "--endpoints", "lease.example:1"]);
    let (code, stderr) = said(clear.env("TENURE_CREDENTIAL", text.trim()));
    assert_eq!(code, Some(2), "{stderr}");
    assert!(stderr.contains("without TLS"), "{stderr}");
}

/// The command inherits the credential from any source, and TENURE_TOKEN holds the fencing token.
#[test]
fn command_has_the_credential_of_its_run() {
    let member = Server::secured();
    let file = member.path("operator/admin.token");
    let text = fs::read_to_string(&file).unwrap();
    let script = r#""$0" check "$TENURE_LEASE" "$TENURE_TOKEN" > /dev/null && echo "$TENURE_TOKEN""#;
    let run = |flags: &[&str], variables: &[(&str, &str)]| {
        let command = ["--", "sh", "-c", script, binary()];
        let args = [&["run", "job", "--patience", "20s"], flags, &command].concat();
        let printed = done(member.command(&args).envs(variables.iter().copied()));
        assert!(printed.trim().parse::<u64>().is_ok(), "not a fencing token: {printed}");
    };
    let (text, file) = (text.trim(), file.as_str());
    run(&[], &[("TENURE_TOKEN_FILE", file)]);
    run(&[], &[("TENURE_CREDENTIAL", text), ("TENURE_TOKEN_FILE", "/no/such/file"), ("TENURE_TOKEN", "41")]);
    // The flag overrides all variables, for the command too.
    run(&["--token-file", file], &[("TENURE_CREDENTIAL", "nonsense")]);
    let (code, said) = said(member.command(&["count"]).env("TENURE_CREDENTIAL", "non sense"));
    assert_eq!(code, Some(2), "{said}");
    assert!(said.contains("TENURE_CREDENTIAL") && !said.contains("non sense"), "{said}");
}

/// Issues a client certificate for this URI.
fn certify(member: &Server, uri: &str) {
    certify_until(member, uri, member::setup::join::wall_seconds() + 3_600);
}

/// Issues a client certificate that expires at the Unix time `until`.
pub(crate) fn certify_until(member: &Server, uri: &str, until: u64) {
    let ca = |name: &str| fs::read_to_string(member.path(name)).unwrap();
    let issuer_key = KeyPair::from_pem(&ca("ca/client.key")).unwrap();
    let issuer = Issuer::from_ca_cert_pem(&ca("ca/client.crt"), issuer_key).unwrap();
    if !fs::exists(member.path("own.key")).unwrap() {
        fs::write(
            member.path("own.key"),
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_pem(),
        )
        .unwrap();
        fs::set_permissions(member.path("own.key"), fs::Permissions::from_mode(0o600)).unwrap();
    }
    let key = KeyPair::from_pem(&fs::read_to_string(member.path("own.key")).unwrap()).unwrap();
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI(Ia5String::try_from(uri).unwrap())];
    params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(until);
    // A command may start at any time, so a renewal keeps the key, and is atomic.
    fs::write(member.path("new.crt"), params.signed_by(&key, &issuer).unwrap().pem()).unwrap();
    fs::rename(member.path("new.crt"), member.path("own.crt")).unwrap();
}

pub(crate) fn cluster_of(member: &Server) -> String {
    let toml = fs::read_to_string(member.path("tenure.toml")).unwrap();
    let id = toml.lines().find_map(|line| line.strip_prefix("cluster = \"")).unwrap();
    id.trim_end_matches('"').to_owned()
}

/// A certificate gives exactly the permissions of a token with the same role.
#[test]
fn certificate_uri_determines_the_identity() {
    let member = Server::secured();
    let cluster = cluster_of(&member);
    let by_certificate = |uri: &str, args: &[&str]| {
        certify(&member, uri);
        let mut command = member.command(args);
        command.env("TENURE_CERT", member.path("own.crt")).env("TENURE_KEY", member.path("own.key"));
        refused(&mut command)
    };
    let unit = format!("tenure://{cluster}/unit/default/mysql/0");
    let claim = |holder| ["claim", "mysql", "--holder", holder];
    assert_eq!(by_certificate(&unit, &claim("mysql/0")).0, Some(0));
    assert_eq!(by_certificate(&unit, &claim("mysql/1")), (Some(1), "forbidden".to_owned()));
    let reader = format!("tenure://{cluster}/reader/eve");
    assert_eq!(by_certificate(&reader, &["list"]).0, Some(0));
    assert_eq!(by_certificate(&reader, &claim("mysql/0")), (Some(1), "forbidden".to_owned()));
    let elsewhere = format!("tenure://{}/operator/admin", "0".repeat(32));
    for uri in ["https://example.org/me", &format!("tenure://{cluster}/member/1"), &elsewhere] {
        let outcome = by_certificate(uri, &["count", "--patience", "500ms"]);
        assert_eq!(outcome, (Some(1), "unauthenticated".to_owned()), "{uri}");
    }
}

mod slow {
    use super::*;

    /// The session only waits, so no new request triggers the check.
    #[test]
    fn session_closes_when_its_certificate_expires() {
        let member = Server::secured();
        done(member.operator(&["claim", "mysql", "--holder", "me", "--ttl", "1h", "--patience", "20s"]));
        // Long enough to open the session and send the acquire, which the audit log records.
        let until = member::setup::join::wall_seconds() + 8;
        certify_until(&member, &format!("tenure://{}/unit/default/mysql/0", cluster_of(&member)), until);
        let mut acquire = member.command(&["acquire", "mysql", "--holder", "mysql/0"]);
        acquire.env("TENURE_CERT", member.path("own.crt")).env("TENURE_KEY", member.path("own.key"));
        let mut acquires = acquire.stderr(Stdio::null()).stdout(Stdio::null()).spawn().unwrap();
        let has_line = |of: &[&str]| {
            let log = fs::read_to_string(member.path("audit.jsonl")).unwrap();
            log.lines().any(|line| of.iter().all(|word| line.contains(word)))
        };
        // The member drops the acquire without a response, and audits it as unanswered.
        support::until("the session ends", || {
            has_line(&["certificate has expired"]) && has_line(&["\"mysql/0\"", "\"unanswered\""])
        });
        acquires.kill().unwrap();
        acquires.wait().unwrap();
        assert!(member::setup::join::wall_seconds() > until, "the session was closed too early");
    }

    #[test]
    fn load_tools_authenticate_with_a_token() {
        let member = Server::secured();
        let file = member.path("operator/admin.token");
        for processes in ["1", "2"] {
            let holders = ["claimer", "a/0", "b/0", "--claimtime", "2s", "--sleep", "0s", "--duration", "2s"];
            let args = [&holders[..], &["--token-file", &file, "--processes", processes]].concat();
            done(member.command(&args));
        }
    }
}
