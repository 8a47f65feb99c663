//! Juju's API on a cluster: any member serves any agent, and a name is the same holder at every
//! member.

use std::fs;
use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tenure_client::{Acquire, Claim, Error};

use crate::cluster::{TTL, connect, is_extended};
use crate::common::juju_failover::{SETTINGS, Trial, lasting_outage};
use support::juju::{Juju, MODEL, model_path};
use support::{Cluster, Member, PATIENCE, Server, http, post_request, until};

fn start(folder: &Path) -> Cluster {
    Cluster::start(folder, &["--juju"])
}

fn unit(member: &Member, unit: &str) -> Juju {
    let mut juju = Juju::open_at(member.clients, &model_path(MODEL));
    let reply = juju.try_login(&format!("unit-{}", unit.replace('/', "-")), "");
    assert!(reply["error"].is_null(), "{reply}");
    juju
}

fn held(member: &Member) -> Value {
    let path = format!("/v1/leases/application-leadership:{MODEL}/mysql");
    support::get(member.clients, &path).json()["held"].clone()
}

/// Revokes the lease immediately through this member.
fn revoke(member: &Member) {
    let namespace = format!("application-leadership:{MODEL}");
    let token = held(member)["token"].clone();
    let body = json!({"namespace": namespace, "name": "mysql", "token": token, "why": "moved", "now": true});
    assert_eq!(http(member.clients, &post_request("/v1/revoke", &body)).status, 200);
}

#[test]
fn units_lead_in_turn_through_any_member() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = start(folder.path());
    let mut units: Vec<Juju> =
        cluster.members.iter().map(|member| unit(member, &format!("mysql/{}", member.id))).collect();
    // Each unit leads once while the others wait. This covers the Raft leader and both followers.
    for (turn, member) in cluster.members.iter().enumerate() {
        let name = |at: usize| format!("mysql/{}", cluster.members[at].id);
        assert_eq!(units[turn].claim(&name(turn), 60.0), Value::Null);
        assert_eq!(held(member)["holder"], name(turn));
        let others: Vec<usize> = (0..3).filter(|at| *at != turn).collect();
        for at in &others {
            assert_eq!(units[*at].claim(&name(*at), 60.0)["code"], "leadership claim denied");
        }
        let waiting: Vec<u64> = others.iter().map(|at| units[*at].block("mysql")).collect();
        revoke(&cluster.members[others[0]]);
        for (at, id) in others.iter().zip(waiting) {
            assert_eq!(units[*at].next(), json!({"request-id": id, "response": {}}));
        }
    }
    cluster.end(Signal::SIGTERM);
}

// A member may not have seen the latest revoke yet, so its claim may need a retry.
#[test]
fn a_name_is_one_holder_at_every_member() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = start(folder.path());
    let mut units: Vec<Juju> = cluster.members.iter().map(|member| unit(member, "mysql/0")).collect();
    for turn in 0..12 {
        assert_eq!(units[turn % 3].claim("mysql/0", 60.0), Value::Null);
        let token = held(&cluster.members[0])["token"].clone();
        assert_eq!(units[(turn + 1) % 3].claim("mysql/0", 60.0), Value::Null, "extended at another member");
        assert_eq!(held(&cluster.members[0])["token"], token);
        revoke(&cluster.members[(turn + 2) % 3]);
    }
    cluster.end(Signal::SIGTERM);
}

#[test]
fn unit_keeps_leadership_when_the_raft_leader_dies() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = start(folder.path());
    let leader = cluster.leader();
    let others: Vec<Member> = cluster.members.iter().filter(|member| member.id != leader).cloned().collect();
    let (mut holder, mut waiting) = (unit(&others[0], "mysql/0"), unit(&others[1], "mysql/1"));
    assert_eq!(holder.claim("mysql/0", 60.0), Value::Null);
    let id = waiting.block("mysql");
    cluster.kill(leader);
    assert_eq!(holder.claim("mysql/0", 60.0), Value::Null);
    revoke(&others[0]);
    assert_eq!(waiting.next(), json!({"request-id": id, "response": {}}));
    assert_eq!(waiting.claim("mysql/1", 60.0), Value::Null);
    cluster.end(Signal::SIGTERM);
}

#[test]
fn agents_outlast_pauses_of_the_majority_and_ten_kills_of_the_leader() {
    let (servers, _ports) = Server::start_voters(&SETTINGS);
    let mut trial = Trial::start(servers);
    trial.pause_majorities();
    for _ in 0..10 {
        trial.kill_leader();
    }
    trial.finish();
}

#[test]
fn lasting_outage_ends_calls_and_connections() {
    let (servers, _ports) = Server::start_voters(&SETTINGS);
    lasting_outage(&servers, || servers[1..].iter().for_each(|server| server.signal(Signal::SIGKILL)));
}

#[test]
fn login_lists_all_members_and_its_own_first() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = start(folder.path());
    let server = |at: usize| {
        let port = cluster.members[at].clients.port();
        json!([{"value": "127.0.0.1", "type": "ipv4", "scope": "local-machine", "port": port}])
    };
    for order in [[0, 1, 2], [1, 0, 2], [2, 0, 1]] {
        until("the login lists all members", || {
            let mut juju = Juju::open_at(cluster.members[order[0]].clients, &model_path(MODEL));
            juju.try_login("unit-mysql-0", "")["response"]["servers"] == json!(order.map(server))
        });
    }
    cluster.end(Signal::SIGTERM);
}

/// Tenure's client competes against a Juju agent, as a second leadership tracker would. `hold`
/// corresponds to the leader ticket of Juju's tracker, and completes only when the client leads.
/// `lost` corresponds to the minion ticket, and completes when the lease is lost. `claim` is
/// refused immediately.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tenure_client_competes_with_juju_agents() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = start(folder.path());
    let (member, namespace) = (&cluster.members[0], format!("application-leadership:{MODEL}"));
    let mut agent = unit(&cluster.members[1], "mysql/1");
    assert_eq!(agent.claim("mysql/1", 60.0), Value::Null);

    let session = connect(&cluster).await;
    let claim = || Claim { namespace: namespace.clone(), ttl: TTL, ..Claim::new("mysql", "mysql/0") };
    let acquire = Acquire { namespace: namespace.clone(), ttl: TTL, ..Acquire::new("mysql", "mysql/0") };
    let refused = session.claim(claim()).await;
    assert!(
        matches!(&refused, Err(Error::Refused(problem)) if problem.code == api::wire::Code::Held),
        "{refused:?}"
    );
    let hold = session.hold(acquire);
    tokio::pin!(hold);
    // This claim completes while `hold` is still queued.
    let refused = tokio::select! {
        biased;
        guard = &mut hold => panic!("another leads: {guard:?}"),
        refused = session.claim(claim()) => refused,
    };
    assert!(matches!(refused, Err(Error::Refused(_))), "{refused:?}");
    revoke(member);
    let guard = hold.await.unwrap();
    assert!(guard.is_held());
    assert_eq!(held(member)["holder"], "mysql/0");

    assert_eq!(agent.claim("mysql/1", 60.0)["code"], "leadership claim denied");
    let blocked = agent.block("mysql");
    is_extended(&session, &guard).await;
    let (minion, token) = (guard.lost(), guard.token());
    revoke(member);
    let lost = tokio::time::timeout(PATIENCE, minion).await.unwrap();
    assert_eq!((lost.token, guard.is_held()), (token, false));
    assert_eq!(agent.next(), json!({"request-id": blocked, "response": {}}));
    assert_eq!(agent.claim("mysql/1", 60.0), Value::Null);
    let refused = session.claim(claim()).await;
    assert!(matches!(refused, Err(Error::Refused(_))), "{refused:?}");
    cluster.end(Signal::SIGTERM);
}

#[test]
fn sighup_applies_new_login_limits() {
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("tenure.toml");
    let throttle = |at_once: u32| {
        let text = format!("[juju]\nagent_ratelimit_max = {at_once}\nagent_ratelimit_rate = \"1m\"\n");
        fs::write(&config, text).unwrap();
    };
    throttle(1);
    let more = ["--juju", "--config", config.to_str().unwrap()];
    let member = Server::start_on(&folder.path().join("data"), &more);
    let mut agents = [0, 1].map(|_| Juju::open_at(member.clients(), &model_path(MODEL)));
    assert!(agents[0].try_login("unit-mysql-0", "")["error"].is_null());
    assert_eq!(agents[1].try_login("unit-mysql-1", "")["error"], "try again");
    throttle(0);
    member.signal(Signal::SIGHUP);
    until("the limit is lifted", || agents[1].try_login("unit-mysql-1", "")["error"].is_null());
}
