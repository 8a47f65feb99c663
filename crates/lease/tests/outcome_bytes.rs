//! Tests the encoding of the requests and outcomes that members exchange.

use lease::batches::{Command, Request};
use lease::keys::KeyError;
use lease::*;
use proptest::prelude::*;

fn token(number: u64) -> Token {
    Token::from_u64(number)
}

fn end(why: EndReason) -> End {
    End {
        token: token(7),
        holder: Holder::parse("mysql/0").unwrap(),
        instance: Instance(8),
        seq: Seq(9),
        why,
        at: Time::from_nanos(10),
        remained: Ttl::from_nanos(11),
    }
}

fn one_of(refusal: Refusal) -> Refusal {
    Refusal::OneOf { name: Name::parse("a").unwrap(), refusal: Box::new(refusal) }
}

fn refusals() -> Vec<Refusal> {
    let holder = Holder::parse("mysql/1").unwrap();
    let remaining = Ttl::from_millis(5);
    let whys = [
        EndReason::Expired,
        EndReason::Unconfirmed,
        EndReason::Released,
        EndReason::Transferred,
        EndReason::Restored,
    ];
    let lost = whys.map(|why| Refusal::Lost { end: Some(end(why)) });
    let fulls = [Resource::Leases, Resource::Pins, Resource::Namespaces, Resource::Jobs]
        .map(|what| Refusal::Full { what, limit: 16 });
    let others = [
        Refusal::Held { holder: holder.clone(), token: token(1), remaining, by_you: true },
        Refusal::Cooldown { holder: Some(holder), remaining },
        Refusal::Cooldown { holder: None, remaining },
        Refusal::StaleToken { current: token(2) },
        Refusal::Lost { end: None },
        Refusal::Lost { end: Some(end(EndReason::Revoked(Reason::parse("maintenance").unwrap()))) },
        Refusal::NeverGiven { newest: None },
        Refusal::NeverGiven { newest: Some(token(3)) },
        Refusal::Ending { deadline: Time::from_nanos(4) },
        Refusal::Late,
        Refusal::NotDone,
        Refusal::Retry,
        Refusal::Done { remaining, end: Box::new(end(EndReason::Released)) },
        Refusal::ClusterVersion { needed: 3, current: 1 },
        one_of(Refusal::Late),
        Refusal::Ttl { ttl: remaining, min: Ttl::from_millis(1), max: Ttl::from_millis(2) },
        Refusal::Version { current: 6 },
        Refusal::Settings("ttl_min is too long".to_owned()),
        Refusal::Unchanged { revision: 1 << 52 },
    ];
    others.into_iter().chain(lost).chain(fulls).chain(KeyError::KNOWN.map(Refusal::Keys)).collect()
}

fn outcomes() -> Vec<Outcome> {
    let granted = GrantInfo {
        token: token(1),
        ttl: Ttl::from_millis(2),
        deadline: Time::from_nanos(3),
        confirmed: true,
    };
    let others = [
        Outcome::Granted(granted),
        Outcome::Extended(GrantInfo { confirmed: false, ..granted }),
        Outcome::Released { token: token(4) },
        Outcome::Ending { token: token(5), deadline: Time::from_nanos(6) },
        Outcome::Done,
        Outcome::GrantedAll(vec![granted, GrantInfo { token: token(2), ..granted }]),
        Outcome::Set { version: 7 },
        Outcome::Written { revision: 1 << 52 },
    ];
    others.into_iter().chain(refusals().into_iter().map(Outcome::Refused)).collect()
}

fn encoded(outcome: &Outcome) -> Vec<u8> {
    let mut bytes = Vec::new();
    outcome.encode(&mut bytes);
    bytes
}

#[test]
fn outcomes_round_trip_and_wrong_lengths_are_rejected() {
    for outcome in outcomes() {
        let bytes = encoded(&outcome);
        assert_eq!(Outcome::decode(&bytes), Ok(outcome.clone()));
        for length in 0..bytes.len() {
            assert!(Outcome::decode(&bytes[..length]).is_err(), "{outcome:?} cut at {length}");
        }
        assert!(Outcome::decode(&[&bytes[..], &[0]].concat()).is_err(), "{outcome:?} with a trailing byte");
    }
}

#[test]
fn nested_refusal_is_rejected() {
    assert!(Outcome::decode(&encoded(&Outcome::Refused(one_of(one_of(Refusal::Late))))).is_err());
}

#[test]
fn request_round_trips() {
    let command = Command::Extend { token: token(1), ttl: Ttl::from_millis(2) };
    let request = Request::new(Some(Time::from_nanos(3)), command);
    let mut bytes = Vec::new();
    request.encode(&mut bytes);
    assert_eq!(Request::decode(&bytes), Ok(request));
    assert!(Request::decode(&bytes[1..]).is_err());
}

#[test]
fn decoder_rejects_oversized_text() {
    let mut bytes = encoded(&Outcome::Refused(Refusal::Settings("w".repeat(4_096))));
    assert!(Outcome::decode(&bytes).is_ok());
    bytes[2..4].copy_from_slice(&4_097_u16.to_le_bytes());
    bytes.push(b'w');
    assert!(Outcome::decode(&bytes).is_err());
}

#[test]
fn encoder_truncates_text_at_a_character_boundary() {
    let long = Outcome::Refused(Refusal::Settings("ä".repeat(3_000)));
    let Ok(Outcome::Refused(Refusal::Settings(text))) = Outcome::decode(&encoded(&long)) else {
        panic!("expected a settings refusal")
    };
    assert_eq!(text, "ä".repeat(2_048));
}

proptest! {
    #[test]
    fn random_outcome_is_rejected_or_canonical(bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
        if let Ok(outcome) = Outcome::decode(&bytes) {
            prop_assert_eq!(encoded(&outcome), bytes);
        }
    }

    #[test]
    fn corrupt_outcome_is_rejected_or_canonical(which: prop::sample::Index, at: prop::sample::Index, by in 1_u8..=255) {
        let outcomes = outcomes();
        let mut bytes = encoded(which.get(&outcomes));
        let at = at.index(bytes.len());
        bytes[at] ^= by;
        if let Ok(outcome) = Outcome::decode(&bytes) {
            prop_assert_eq!(encoded(&outcome), bytes);
        }
    }
}
