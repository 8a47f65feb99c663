use lease::batches::Command;
use lease::{
    GrantInfo, Holder, Instance, Namespace, Outcome, POOL_SLOTS_MAX, Refusal, Revision, Seq, Time, Token,
    Value,
};

use super::*;
use crate::response::{Reading, TokenMismatch, Unavailable};

const AT: Reading = Reading { revision: Revision(7), now: Time::from_nanos(8) };
const CREDENTIAL: CredentialId = CredentialId(8);
const TICKET: Ticket = Ticket { term: 3, number: 4 };

fn key_of(name: &str) -> Key {
    Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() }
}

fn claim() -> Claim {
    Claim {
        key: key_of("a/b"),
        holder: Holder::parse("mysql/0").unwrap(),
        instance: Instance(5),
        seq: Seq(6),
        ttl: Ttl::from_millis(7),
        value: Some(Value::parse("http://here").unwrap()),
        options: lease::GrantOptions::default(),
    }
}

fn place(pool: Option<PoolRequest>, absence: Absence) -> Place {
    Place { claim: claim(), pool, ticket: TICKET, absence, remaining: Ttl::from_millis(5_000) }
}

#[test]
fn handover_fits_into_a_sync_request() {
    let pool = Some(PoolRequest { slots: 2, waits: true });
    let sent = vec![place(None, Absence::Skipped), place(pool, Absence::Awaited)];
    let frame = encode_request(&PeerRequest::Sync(places::as_sync(&sent)));
    let Ok(PeerRequest::Sync(request)) = decode_request(&frame) else { panic!("{frame:?}") };
    assert_eq!(places::places_of(&request), Some(sent));
}

pub(crate) fn requests() -> Vec<PeerRequest> {
    let extend = Command::Extend { token: Token::from_u64(9), ttl: Ttl::from_millis(1) };
    let forwarded = |command, expected_grant, transfer_policy| ForwardedCommand {
        request: Request::new(Some(Time::from_nanos(1)), command),
        expected_grant,
        transfer_policy,
        credential: (transfer_policy == TransferPolicy::Claim).then_some(CREDENTIAL),
        deadline: Ttl::from_millis(2),
    };
    let expected_grant = GrantIdentity { key: key_of("x"), instance: Some(Instance(4)), holder: None };
    let operator = GrantIdentity { instance: None, ..expected_grant.clone() };
    let unit = GrantIdentity { holder: Holder::parse("mysql/0").ok(), ..expected_grant.clone() };
    let unit_alone = GrantIdentity { instance: None, ..unit.clone() };
    let commands = vec![
        forwarded(extend.clone(), Some(expected_grant), TransferPolicy::Wait),
        forwarded(extend.clone(), Some(operator), TransferPolicy::Claim),
        forwarded(extend.clone(), Some(unit), TransferPolicy::Wait),
        forwarded(extend, Some(unit_alone), TransferPolicy::Wait),
        forwarded(Command::Claim(claim()), None, TransferPolicy::Wait),
    ];
    let changes = vec![
        WaiterChange::Joins {
            id: 1,
            claim: claim(),
            pool: None,
            ticket: Some(TICKET),
            is_direct: true,
            credential: Some(CREDENTIAL),
        },
        WaiterChange::Joins {
            id: 2,
            claim: claim(),
            pool: None,
            ticket: None,
            is_direct: false,
            credential: None,
        },
        WaiterChange::GivenUp(3),
        WaiterChange::KeepsPlace(4, Absence::Skipped),
        WaiterChange::KeepsPlace(4, Absence::Awaited),
        WaiterChange::Left(4),
        WaiterChange::Joins {
            id: 5,
            claim: claim(),
            pool: Some(PoolRequest { slots: POOL_SLOTS_MAX, waits: true }),
            ticket: Some(TICKET),
            is_direct: false,
            credential: Some(CREDENTIAL),
        },
    ];
    let request = SyncRequest {
        member: 1,
        incarnation: 2,
        registration: 3,
        term: 4,
        session_id: 7,
        next_update: 5,
        from: 6,
        changes,
    };
    vec![
        PeerRequest::Commands(Vec::new()),
        PeerRequest::Commands(commands),
        PeerRequest::ReadIndex,
        PeerRequest::Sync(request),
        PeerRequest::Handover(vec![
            place(None, Absence::Skipped),
            place(Some(PoolRequest { slots: 2, waits: true }), Absence::Awaited),
        ]),
        PeerRequest::BootstrapStage,
        PeerRequest::Version,
        PeerRequest::Members(MemberChange::Knows(3), None, Ttl::from_millis(5)),
        PeerRequest::DataLost(7),
        PeerRequest::Members(MemberChange::List, Some(CREDENTIAL), Ttl::from_millis(5)),
        PeerRequest::Members(MemberChange::Remove([3, 9].into()), None, Ttl::from_millis(5)),
        PeerRequest::Members(MemberChange::Drain { id: 2, on: true }, None, Ttl::from_millis(5)),
    ]
}

fn answers() -> Vec<Answer> {
    let token = Token::from_u64(1);
    let granted =
        GrantInfo { token, ttl: Ttl::from_millis(1), deadline: Time::from_nanos(2), confirmed: false };
    let holder = Holder::parse("mysql/1").unwrap();
    let unavailable = [
        Unavailable::Overloaded { retry_after: Ttl::from_millis(3) },
        Unavailable::NoLeader,
        Unavailable::Behind,
        Unavailable::Stopping,
        Unavailable::DiskFull,
        Unavailable::DiskStalled,
    ];
    let others = [
        Answer::Decided { outcome: Outcome::Granted(granted), at: AT },
        Answer::Decided { outcome: Outcome::Refused(Refusal::Lost { end: None }), at: AT },
        Answer::NotYours { mismatch: TokenMismatch::OtherLease, held: None, at: AT },
        Answer::NotYours { mismatch: TokenMismatch::OtherInstance, held: Some((holder, token)), at: AT },
        Answer::Queued { at: AT },
        Answer::OneQueued { name: key_of("x").name, at: AT },
        Answer::Slot { slot: 2, grant: granted, at: AT },
        Answer::NotWaiting { at: AT },
        Answer::Replaced { at: AT },
        Answer::NotGranted { at: AT },
        Answer::Unknown,
        Answer::Unauthenticated,
    ];
    others.into_iter().chain(unavailable.map(Answer::Unavailable)).collect()
}

pub(crate) fn responses() -> Vec<PeerResponse> {
    let updates = answers().into_iter().zip(1..).map(|(answer, id)| WaiterUpdate::Answer(id, answer));
    let updates = updates.chain([WaiterUpdate::Ticket(9, TICKET)]).collect();
    vec![
        PeerResponse::Answers(answers()),
        PeerResponse::ReadIndex(None),
        PeerResponse::ReadIndex(Some(5)),
        PeerResponse::Sync(SyncResponse { known: true, session_id: 3, next_change: 1, from: 2, updates }),
        PeerResponse::Sync(SyncResponse::default()),
        PeerResponse::BootstrapStage(BootstrapStage::Waiting),
        PeerResponse::BootstrapStage(BootstrapStage::Forming),
        PeerResponse::BootstrapStage(BootstrapStage::Ready),
        PeerResponse::BootstrapStage(BootstrapStage::Begun),
        PeerResponse::Version(7),
        PeerResponse::Removed,
        PeerResponse::Members(Err(MemberChangeError::Unauthenticated)),
        PeerResponse::Members(Err(MemberChangeError::Unknown)),
        PeerResponse::Members(Ok(vec![MemberView {
            id: 1,
            address: "a:7401".to_owned(),
            is_voter: true,
            leads: true,
            drains: true,
            lacks: Some(7),
            heard_ago: Some(Ttl::from_millis(8)),
        }])),
    ]
}

fn request_bytes(message: &PeerRequest) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.put(&mut bytes);
    bytes
}

fn response_bytes(message: &PeerResponse) -> Vec<u8> {
    let mut bytes = Vec::new();
    message.put(&mut bytes);
    bytes
}

fn read<T>(bytes: &[u8], read: impl Fn(u8, &mut Reader<'_>) -> Result<Option<T>, DecodeError>) -> Option<T> {
    let mut from = Reader::new(bytes, "a test");
    let thing = read(from.u8().ok()?, &mut from).ok().flatten();
    thing.filter(|_| from.is_at_end())
}

#[test]
fn messages_round_trip_and_truncation_is_rejected() {
    for message in requests() {
        let bytes = request_bytes(&message);
        assert_eq!(read(&bytes, PeerRequest::read), Some(message));
        assert!((0..bytes.len()).all(|length| read(&bytes[..length], PeerRequest::read).is_none()));
    }
    for message in responses() {
        let bytes = response_bytes(&message);
        assert_eq!(read(&bytes, PeerResponse::read), Some(message));
        assert!((0..bytes.len()).all(|length| read(&bytes[..length], PeerResponse::read).is_none()));
    }
}

#[test]
fn waiter_must_join_with_a_claim() {
    let message = PeerRequest::Sync(SyncRequest {
        member: 1,
        incarnation: 1,
        registration: 1,
        term: 1,
        session_id: 0,
        next_update: 0,
        from: 0,
        changes: vec![WaiterChange::Joins {
            id: 1,
            claim: claim(),
            pool: None,
            ticket: None,
            is_direct: false,
            credential: None,
        }],
    });
    let mut bytes = request_bytes(&message);
    let mut request = Vec::new();
    Request::new(None, Command::Claim(claim())).encode(&mut request);
    let mut other = Vec::new();
    Request::new(None, Command::Release { token: Token::from_u64(1) }).encode(&mut other);
    bytes.truncate(bytes.len() - request.len() - 4);
    put_sized(&mut bytes, |to| to.extend_from_slice(&other));
    assert_eq!(read(&bytes, PeerRequest::read), None);
}

#[test]
fn non_canonical_encodings_are_rejected() {
    let refused = |message: &PeerResponse, from_end: usize, with: u8| {
        let mut bytes = response_bytes(message);
        let at = bytes.len() - from_end;
        bytes[at] = with;
        assert_eq!(read(&bytes, PeerResponse::read), None, "{message:?} with {with} {from_end} from its end");
    };
    // Only `Overloaded` has a retry hint.
    refused(&PeerResponse::Answers(vec![Answer::Unavailable(Unavailable::Behind)]), 1, 1);
    // A waiter's claim has no `not_after`.
    let changes = vec![WaiterChange::Left(1)];
    let request = SyncRequest {
        member: 1,
        incarnation: 1,
        registration: 1,
        term: 1,
        session_id: 0,
        next_update: 0,
        from: 0,
        changes,
    };
    let mut bytes = request_bytes(&PeerRequest::Sync(request));
    bytes.truncate(bytes.len() - 9);
    bytes.extend([1, 1, 0, 0, 0, 0, 0, 0, 0, 0]);
    let command = Command::Claim(claim());
    put_sized(&mut bytes, |to| Request::new(Some(Time::from_nanos(1)), command).encode(to));
    assert_eq!(read(&bytes, PeerRequest::read), None);
    // A set is strictly ascending.
    for (second, is_right) in [(4, true), (3, false), (2, false)] {
        let mut bytes =
            request_bytes(&PeerRequest::Members(MemberChange::Remove([3].into()), None, Ttl::ZERO));
        let count = bytes.len() - 12;
        bytes[count] = 2;
        put_u64(second, &mut bytes);
        assert_eq!(read(&bytes, PeerRequest::read).is_some(), is_right, "3, {second}");
    }
    // A text cannot exceed the sender's limit.
    let mut bytes = response_bytes(&PeerResponse::Members(Err(MemberChangeError::Refused(String::new()))));
    bytes.truncate(bytes.len() - 2);
    put_text(&"w".repeat(4_097), &mut bytes);
    assert_eq!(read(&bytes, PeerResponse::read), None);
}
