//! `TENURE_NAMESPACE`. Each case runs in a child process, which has its own environment.

use api::calls::Call;
use tenure_client::{Acquire, Claim, LeaseSet, Options, Session};

use crate::member::*;

/// In the child: the kind of request that the program makes.
const PROGRAM: &str = "TEST_PROGRAM";

/// Makes one request, and prints the namespace that the member sees, or else the error.
async fn program(kind: &str) {
    let member = Member::start().await;
    let deadline = std::time::Duration::from_secs(60);
    let options = Options { deadline, connect_timeout: deadline, ..Options::new(vec![member.endpoint()]) };
    let (mut peer, session) = tokio::join!(member.accept(), Session::connect(options));
    let session = session.unwrap();
    let request = async {
        match kind {
            "claim" => session.claim(Claim::new("a", "h")).await.err(),
            "acquire" => session.hold_queued(Acquire::new("a", "h")).await.err(),
            "all" => session.hold_all(LeaseSet::new(["a", "b"], "h")).await.err().map(|it| it.error),
            _ => session.claim(Claim { namespace: "jobs".to_owned(), ..Claim::new("a", "h") }).await.err(),
        }
    };
    let namespace = tokio::select! {
        error = request => return println!("failed: {}", error.unwrap()),
        (_, call) = peer.call() => match call {
            Call::Claim(claim) => claim.namespace,
            Call::Acquire(acquire) => acquire.namespace,
            Call::ClaimAll(claim) => claim.namespace,
            _ => panic!("another call"),
        },
    };
    println!("taken in {namespace};");
}

#[tokio::test]
async fn requests_follow_the_variable_or_fail() {
    if let Ok(kind) = std::env::var(PROGRAM) {
        return program(&kind).await;
    }
    let check = |kind: &str, variable: &str, value: &str, expected: &str| {
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", "namespaces::requests_follow_the_variable_or_fail", "--nocapture"]);
        let output = child.env_clear().env(PROGRAM, kind).env(variable, value).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains(expected), "{kind} {value}: {output:?}");
    };
    for kind in ["claim", "acquire", "all"] {
        check(kind, "TENURE_NAMESPACE", "prod", "taken in prod;");
        check(kind, "TENURE_NAMESPACE", "'prod'", "has quotes");
        check(kind, "TENURE_NAMESPACE", "", "TENURE_NAMESPACE");
        check(kind, "TENURE_NAMSPACE", "prod", "TENURE_NAMSPACE");
    }
    check("fixed", "TENURE_NAMESPACE", "prod", "taken in jobs;");
    check("fixed", "TENURE_NAMESPACE", "'prod'", "taken in jobs;");
}
