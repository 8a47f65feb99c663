//! Tests that a leader orders nothing of a credential after its revocation.

use lease::{Change, Credential, CredentialId, SecretHash};

use super::*;

const ID: CredentialId = CredentialId(7);

fn set(version: u64, revoked: bool) -> Command {
    let credential = Credential {
        hash: SecretHash([0; 32]),
        principal: Holder::parse("op").unwrap(),
        role: lease::Role::Operator,
        namespace: None,
        lease: None,
        leases: Vec::new(),
        audience: 1,
        created_ms: None,
        expires: None,
        revoked,
        claims_per_second: None,
    };
    let changes = vec![Change::Credential(ID, Some(credential))];
    Command::Set { version, changes }
}

fn with_credential(mut rig: Rig) -> Rig {
    submit(&rig.shared, set(0, false));
    rig.step();
    rig.commit();
    rig
}

fn submit_claim(rig: &Rig, name: &str) -> oneshot::Receiver<Answer> {
    let (sender, answered) = oneshot::channel();
    let key = Key { name: Name::parse(name).unwrap(), ..claim().key };
    rig.shared.submit([Proposal {
        credential: Some(ID),
        ..Proposal::new(
            Command::Claim(Claim { key, ..claim() }),
            WANTED,
            Box::new(move |answer| _ = sender.send(answer)),
        )
    }]);
    answered
}

fn acquire(rig: &Rig, pool: Option<crate::PoolRequest>) -> oneshot::Receiver<Answer> {
    let (sender, answered) = oneshot::channel();
    let claim = Claim { holder: Holder::parse("waiter").unwrap(), ..claim() };
    rig.shared.acquire(
        claim,
        crate::AcquireOptions { pool, is_direct: false },
        Some(ID),
        Box::new(move |answer| _ = sender.send(answer)),
    );
    answered
}

// promise:access-control
#[test]
fn no_command_follows_a_revocation_in_flight() {
    let mut rig = with_credential(Rig::leading());
    submit(&rig.shared, set(1, true));
    let mut same_batch = submit_claim(&rig, "a");
    rig.step();
    let batch = Arc::clone(&rig.proposals.lock().unwrap()[0].0);
    let commands: Vec<_> = batch.requests.iter().map(|request| request.command.clone()).collect();
    assert_eq!(commands, [Command::Claim(claim()), set(1, true)]);

    let mut next_batch = submit_claim(&rig, "b");
    rig.step();
    rig.commit();
    assert_eq!(granted(&mut same_batch), (claim().ttl, true));
    assert_eq!(next_batch.try_recv(), Ok(Answer::Unauthenticated));
    assert_eq!(rig.take_claims(), []);
}

#[test]
fn revoked_waiter_is_not_granted() {
    let mut rig = with_credential(Rig::holding());
    let mut waiter = acquire(&rig, None);
    rig.step();
    submit(&rig.shared, set(1, true));
    rig.step();
    submit(&rig.shared, Command::Release { token: Token::from_u64(1) });
    rig.commit();
    rig.commit();
    assert_eq!(waiter.try_recv(), Ok(Answer::Unauthenticated));
    assert_eq!(rig.held_for(), None);

    // A pool's waiter joins the queue without a claim.
    let mut later = acquire(&rig, Some(crate::PoolRequest { slots: 2, waits: true }));
    rig.step();
    assert_eq!(later.try_recv(), Ok(Answer::Unauthenticated));
}

#[test]
fn acquire_that_won_before_the_revocation_reports_its_grant() {
    let mut rig = with_credential(Rig::leading());
    let mut waiter = acquire(&rig, None);
    submit(&rig.shared, set(1, true));
    rig.step();
    rig.commit();
    assert_eq!(granted(&mut waiter), (lease::CONFIRM_MAX, false));
}
