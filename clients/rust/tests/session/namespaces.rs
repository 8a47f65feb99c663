//! `TENURE_NAMESPACE`. Each case runs in a child process, which has its own environment and stderr.

use api::calls::Call;
use tenure_client::{Claim, Namespace, Options, Session};

use crate::member::*;

/// In the child: how the program builds its options and claims.
const PROGRAM: &str = "TEST_PROGRAM";

/// Claims two leases, and prints the namespaces that the member sees.
async fn program(kind: &str) {
    let member = Member::start().await;
    let options = if kind == "explicit" { Options::new(Vec::new()) } else { Options::from_env().unwrap() };
    let (endpoints, deadline) = (vec![member.endpoint()], std::time::Duration::from_secs(60));
    let options = Options { endpoints, deadline, connect_timeout: deadline, ..options };
    let (mut peer, session) = tokio::join!(member.accept(), Session::connect(options));
    let session = session.unwrap();
    for name in ["a", "b"] {
        let claim = if kind == "new" {
            Namespace::from_env().unwrap().claim(name, "h")
        } else if kind == "fixed" {
            Claim { namespace: "jobs".to_owned(), ..Claim::new(name, "h") }
        } else {
            Claim::new(name, "h")
        };
        let refuse = async {
            let (id, Call::Claim(claim)) = peer.call().await else { panic!() };
            println!("claimed in {};", claim.namespace);
            peer.reply(id, no(api::wire::Code::Held)).await;
        };
        tokio::join!(session.claim(claim), refuse).0.unwrap_err();
    }
}

#[tokio::test]
async fn variable_is_used_or_reported() {
    if let Ok(kind) = std::env::var(PROGRAM) {
        return program(&kind).await;
    }
    for (kind, variable, used, warnings) in [
        ("new", "prod", "prod", 0),
        ("new", "'prod'", "'prod'", 1),
        ("misspelt", "prod", "default", 1),
        ("old", "prod", "default", 1),
        ("old", "default", "default", 0),
        ("old", "", "default", 0),
        ("fixed", "prod", "jobs", 1),
        ("fixed", "default", "jobs", 0),
        ("explicit", "prod", "default", 0),
    ] {
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", "namespaces::variable_is_used_or_reported", "--nocapture"]);
        let name = if kind == "misspelt" { "TENURE_NAMSPACE" } else { "TENURE_NAMESPACE" };
        let output = child.env_clear().env(PROGRAM, kind).env(name, variable).output().unwrap();
        let count = |text: &[u8], part: &str| String::from_utf8_lossy(text).matches(part).count();
        let claims = count(&output.stdout, &format!("claimed in {used};"));
        assert_eq!((claims, count(&output.stderr, "TENURE_NAMESPACE")), (2, warnings), "{kind}: {output:?}");
    }
}
