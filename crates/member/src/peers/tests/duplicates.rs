//! Two processes call member 2 as member 1. The test's own process is the original.

use super::*;

const CLONE: ProcessId = ProcessId(1_000);

fn listener(registered: SocketAddr) -> Member {
    Member::start_of(OTHER, "127.0.0.1:0".parse().unwrap(), Security::Plain, Some(registered))
}

async fn call(member: &Member, process: ProcessId) -> stream::Stream {
    let mut stream: stream::Stream = Box::new(member.raw().await);
    hello::call(&mut stream, ME, process, 2).await.unwrap();
    stream
}

async fn is_served(stream: &mut stream::Stream) -> bool {
    stream.write_all(&frame(1, b"a")).await.is_ok() && stream.read_exact(&mut [0; 14]).await.is_ok()
}

#[tokio::test]
async fn process_at_the_registered_address_wins_in_either_order() {
    let registered = Member::start_as(ME, Security::Plain);
    let member = listener(registered.address);
    let mut first = call(&member, CLONE).await;
    assert!(is_served(&mut first).await);
    let mut original = call(&member, ProcessId::own()).await;
    assert!(is_served(&mut original).await);
    assert!(!is_served(&mut call(&member, CLONE).await).await);
    assert!(!is_served(&mut first).await);
    assert!(is_served(&mut original).await);
    assert_eq!(*registered.connections.borrow(), 0, "the checks replace no connection");
}

#[tokio::test]
async fn newcomer_wins_unless_the_member_answers_at_its_address() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stranger = Member::start_as(PeerIdentity { member: 3, ..ME }, Security::Plain);
    for registered in [silent.local_addr().unwrap(), stranger.address] {
        let member = listener(registered);
        let mut original = call(&member, ProcessId::own()).await;
        assert!(is_served(&mut original).await);
        assert!(is_served(&mut call(&member, CLONE).await).await);
        assert!(!is_served(&mut original).await);
    }
}

#[tokio::test]
async fn join_command_is_served_beside_its_member() {
    let registered = Member::start_as(ME, Security::Plain);
    let member = listener(registered.address);
    let mut original = call(&member, ProcessId::own()).await;
    assert!(is_served(&mut original).await);
    assert!(is_served(&mut call(&member, ProcessId::JOIN).await).await);
    assert!(is_served(&mut original).await);
}
