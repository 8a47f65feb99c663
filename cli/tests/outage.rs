//! Server outages that last longer than the ttl. Downtime does not count towards expiry, so holders
//! resume with the same grants. A session never switches to another cluster.

use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use support::{Server, until};
use tenure_client::{Acquire, Claim, ClusterBinding, ForeignEndpoint, Grant, Options, Session};

/// The default minimum ttl.
const TTL: Duration = Duration::from_secs(1);
/// More than two ttls, so that the session no longer considers any lease held.
const OUTAGE: Duration = Duration::from_millis(2_600);

async fn connect(node: &Server) -> Session {
    let endpoints = vec![node.address.parse().expect("an address")];
    let options = Options { deadline: Duration::from_secs(20), ..Options::new(endpoints) };
    Session::connect(options).await.expect("the node serves")
}

async fn won(session: &Session) -> Grant {
    let claim = Claim { ttl: TTL, ..Claim::new("db/primary", "h1") };
    session.claim(claim).await.expect("it is free")
}

/// Extends the grant manually. The session retries until it gets a definite response.
async fn extended(session: &Session, grant: &Grant) -> Grant {
    match session.extend(grant, TTL).await {
        Ok(extended) => extended,
        other => panic!("the grant did not outlive the outage: {other:?}"),
    }
}

fn assert_held_again(grant: &Grant, extended: &Grant) {
    assert_eq!(extended.token(), grant.token());
    assert!(extended.is_held(), "the extended grant is not held");
    assert!(grant.is_held(), "older handles share the grant's validity");
}

#[tokio::test]
async fn extend_after_a_server_pause_restores_the_grant() {
    let node = Server::start();
    let session = connect(&node).await;
    let grant = won(&session).await;
    node.signal(Signal::SIGSTOP);
    tokio::time::sleep(OUTAGE).await;
    assert!(!grant.is_held(), "a grant is not safe during a long outage");
    node.signal(Signal::SIGCONT);
    assert_held_again(&grant, &extended(&session, &grant).await);
    assert!(matches!(session.release(&grant).await, Ok(())));
    assert!(grant.is_over());
}

#[tokio::test]
async fn extend_during_a_restart_restores_the_grant() {
    let mut node = Server::start();
    let session = connect(&node).await;
    let grant = won(&session).await;
    node.kill();
    tokio::time::sleep(OUTAGE / 2).await;
    // Sent while the server is down. The session must reconnect within the grace period plus one
    // ttl.
    let extending = tokio::spawn({
        let (session, grant) = (session.clone(), grant.clone());
        async move { extended(&session, &grant).await }
    });
    tokio::time::sleep(OUTAGE).await;
    assert!(!grant.is_held(), "a grant is not safe during a long outage");
    node.start_again();
    assert_held_again(&grant, &extending.await.expect("the extend is answered"));
}

#[tokio::test]
async fn waiter_never_switches_to_another_cluster() {
    let (mut own, other) = (Server::start(), Server::start());
    own.done(&["claim", "job", "--holder", "h1", "--ttl", "10m"]);
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let endpoints = [&own.address, &other.address].map(|address| address.parse().expect("an address"));
    let on_foreign = move |foreign: &ForeignEndpoint| _ = tell.send(foreign.clone());
    let belonging = ClusterBinding { on_foreign: Some(Arc::new(on_foreign)), ..ClusterBinding::default() };
    let session = Session::connect_in(Options::new(endpoints.to_vec()), belonging).await;
    let session = session.expect("the first node serves");
    // After this response, the session knows its cluster id.
    session.get("default", "job").await.expect("it can be read");
    let cluster = session.cluster().expect("the member sent its cluster id");
    let waiting = tokio::spawn({
        let session = session.clone();
        async move { session.acquire(Acquire::new("job", "h2")).await }
    });
    own.kill();
    let foreign = told.recv().await.expect("the session is still open");
    assert!(other.address.ends_with(&foreign.endpoint) && *foreign.own == *cluster, "{foreign:?}");
    assert_eq!(other.done(&["count"]), "0\n");
    assert!(!waiting.is_finished(), "its cluster may come back");
}

#[test]
fn waiting_commands_end_if_another_cluster_replaces_theirs() {
    let mut node = Server::start();
    node.done(&["claim", "job", "--ttl", "10m"]);
    let mut watch = node.command(&["watch", "job", "--after", "0"]);
    let mut watch = watch.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut events = BufReader::new(watch.stdout.take().unwrap()).lines();
    events.next().expect("the watch shows the grant").unwrap();
    let mut run = node.command(&["run", "job", "--", "echo", "ran"]);
    let mut run = run.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut notices = BufReader::new(run.stderr.take().unwrap());
    notices.read_line(&mut String::new()).unwrap();

    node.kill();
    std::fs::remove_dir_all(node.path("data")).unwrap();
    node.start_again();
    until("both commands end", || watch.try_wait().unwrap().is_some() && run.try_wait().unwrap().is_some());
    let (watch, run) = (watch.wait_with_output().unwrap(), run.wait_with_output().unwrap());
    assert_eq!(watch.status.code(), Some(3), "{watch:?}");
    // The first cluster may have granted the acquire before it ended.
    assert_eq!((run.status.code(), run.stdout.len()), (Some(4), 0), "{run:?}");
    assert!(std::io::read_to_string(notices).unwrap().contains("restart the program"));
}
