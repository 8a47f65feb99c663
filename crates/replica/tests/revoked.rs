//! Tests that a member that cannot follow the log executes nothing for a revoked credential.
// promise:access-control

use crate::common::cluster::Cluster;
use crate::common::{ask, claim, extend, token};
use lease::batches::Command;
use lease::{Change, Credential, CredentialId, Holder, Role, SecretHash, Ttl};
use replica::{Answer, Handle, MemberChange, MemberChangeError, Proposal};
use tokio::sync::oneshot;

const TTL: u64 = 600_000;
const DEADLINE: Ttl = Ttl::from_millis(30_000);
const REVOKED: CredentialId = CredentialId(1);
const VALID: CredentialId = CredentialId(2);

fn store(id: CredentialId, revoked: bool) -> Change {
    let credential = Credential {
        hash: SecretHash([0; 32]),
        principal: Holder::parse("op").unwrap(),
        role: Role::Operator,
        namespace: None,
        lease: None,
        leases: Vec::new(),
        audience: 1,
        created_ms: None,
        expires: None,
        revoked,
        claims_per_second: None,
    };
    Change::Credential(id, Some(credential))
}

async fn ask_as(handle: &Handle, credential: CredentialId, command: Command) -> Answer {
    let (sender, answered) = oneshot::channel();
    handle.propose(Proposal {
        credential: Some(credential),
        ..Proposal::new(command, DEADLINE, Box::new(move |answer| _ = sender.send(answer)))
    });
    answered.await.unwrap()
}

#[tokio::test]
async fn lagging_member_serves_only_valid_credentials() {
    let cluster = Cluster::start(3).await;
    let id = cluster.leader().await;
    let (leader, follower) = (cluster.handle(id), cluster.others(id)[0]);
    let lagging = cluster.handle(follower);
    ask(&leader, Command::Set { version: 0, changes: vec![store(REVOKED, false), store(VALID, false)] })
        .await;
    cluster.until_alike().await;
    let held = token(&ask_as(&lagging, VALID, claim("a", "h", 1, TTL)).await);

    // A member that is cut off ends its acquires, so the queue is tested with a live follower.
    let (sender, waited) = oneshot::channel();
    let Command::Claim(waiter) = claim("a", "w", 1, TTL) else { unreachable!() };
    let other = cluster.handle(cluster.others(id)[1]);
    other.acquire_as(
        Some(REVOKED),
        waiter,
        Default::default(),
        Box::new(move |answer| _ = sender.send(answer)),
    );

    cluster.switch.cut_one_way(id, follower);
    ask(&leader, Command::Set { version: 1, changes: vec![store(REVOKED, true)] }).await;
    assert_eq!(ask_as(&lagging, REVOKED, claim("b", "h", 2, TTL)).await, Answer::Unauthenticated);
    assert_eq!(ask_as(&lagging, REVOKED, Command::Release { token: held }).await, Answer::Unauthenticated);
    assert_eq!(token(&ask_as(&lagging, VALID, extend(held, TTL)).await), held);
    let (sender, changed) = oneshot::channel();
    let (drain, reply) = (MemberChange::Drain { id, on: true }, move |result| _ = sender.send(result));
    lagging.change_members_as(Some(REVOKED), drain, DEADLINE, Box::new(reply));
    assert_eq!(changed.await.unwrap(), Err(MemberChangeError::Unauthenticated));
    assert!(!lagging.peek(|table, _| table.settings().credentials[&REVOKED].revoked), "the member lags");

    ask(&leader, Command::Release { token: held }).await;
    assert_eq!(waited.await.unwrap(), Answer::Unauthenticated);
}
