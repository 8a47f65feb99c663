//! Binary frames: fixed bytes, round trips, and damaged input.

use allocation_counter::measure;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use tenure_api::calls::binary::{DecodeError, decode_call, decode_reply, encode_call, encode_reply};
use tenure_api::calls::{Call, ClientFrame, Reply, ServerFrame};
use tenure_api::wire::*;

fn call_bytes(frame: &ClientFrame) -> Vec<u8> {
    let mut bytes = Vec::new();
    assert!(encode_call(frame.id, &frame.call, &mut bytes));
    bytes
}

fn reply_bytes(frame: &ServerFrame) -> Vec<u8> {
    let mut bytes = Vec::new();
    assert!(encode_reply(frame.id.unwrap(), frame.reply.as_ref().unwrap(), &mut bytes));
    bytes
}

fn step() -> impl Strategy<Value = Step> {
    (0..3, any::<([String; 3], u64, [Option<u64>; 4], Option<String>)>()).prop_map(|(kind, fields)| {
        let ([namespace, name, holder], token, [instance, seq, ttl_ms, deadline_ms], value) = fields;
        match kind {
            0 => Step::Claim(Claim {
                namespace,
                name,
                holder,
                instance,
                seq,
                ttl_ms,
                value,
                deadline_ms,
                manual: false,
            }),
            1 => Step::Extend(Extend {
                namespace,
                name,
                token,
                instance,
                ttl_ms,
                value,
                deadline_ms,
                patience_ms: seq,
            }),
            _ => {
                Step::Release(Release { namespace, name, token, instance, cooldown_ms: ttl_ms, deadline_ms })
            }
        }
    })
}

fn call() -> impl Strategy<Value = Call> {
    let single = step().prop_map(|step| match step {
        Step::Claim(claim) => Call::Claim(claim),
        Step::Extend(extend) => Call::Extend(extend),
        Step::Release(release) => Call::Release(release),
    });
    prop_oneof![single, vec(step(), 0..4).prop_map(Call::Bulk)]
}

fn outcome() -> impl Strategy<Value = Reply> {
    let granted = any::<([String; 2], Option<u32>, [u64; 4], bool)>().prop_map(|fields| {
        let ([namespace, name], slot, [token, ttl_ms, hold_ms, extend_after_ms], confirmed) = fields;
        Reply::Granted(Grant { namespace, name, slot, token, ttl_ms, hold_ms, extend_after_ms, confirmed })
    });
    prop_oneof![granted, any::<u64>().prop_map(|token| Reply::Released(Released { token }))]
}

/// Checks the round trip, every truncation, an extra byte and a changed byte.
fn check<T: PartialEq + std::fmt::Debug>(
    frame: T,
    encode: fn(&T) -> Vec<u8>,
    decode: fn(&[u8]) -> Result<T, DecodeError>,
    (at, byte): (Index, u8),
) {
    let mut bytes = encode(&frame);
    assert_eq!(decode(&bytes), Ok(frame));
    for length in 0..bytes.len() {
        assert_eq!(decode(&bytes[..length]), Err(DecodeError::Truncated));
    }
    assert_eq!(decode(&[&bytes[..], &[byte]].concat()), Err(DecodeError::TrailingBytes(1)));
    *at.get_mut(&mut bytes) = byte;
    if let Ok(other) = decode(&bytes) {
        assert_eq!(encode(&other), bytes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(23), ..ProptestConfig::default() })]

    #[test]
    fn call_has_exactly_one_encoding(id: u64, call in call(), edit: (Index, u8)) {
        check(ClientFrame::new(id, call), call_bytes, decode_call, edit);
    }

    #[test]
    fn reply_has_exactly_one_encoding(
        id: u64, reply in prop_oneof![outcome(), vec(outcome(), 0..4).prop_map(Reply::Bulk)], edit: (Index, u8),
    ) {
        check(ServerFrame::reply(id, reply), reply_bytes, decode_reply, edit);
    }
}

#[test]
fn bytes_follow_the_specification() {
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let calls = r#"{"id":7,"call":{"bulk":[
        {"claim":{"namespace":"n","name":"a","holder":"h","instance":"1","seq":"2","ttl_ms":3,"value":"v"}},
        {"extend":{"namespace":"n","name":"a","token":"41","instance":"1","ttl_ms":3,"deadline_ms":4}},
        {"release":{"namespace":"n","name":"a","token":"41","instance":"1","cooldown_ms":5}}]}}"#;
    let expected = "0700000000000000 00 03000000 \
        01 010000006e 0100000061 0100000068 010100000000000000 010200000000000000 010300000000000000 \
           010100000076 00 \
        02 010000006e 0100000061 2900000000000000 010100000000000000 010300000000000000 00 \
           010400000000000000 \
        03 010000006e 0100000061 2900000000000000 010100000000000000 010500000000000000 00";
    assert_eq!(hex(call_bytes(&serde_json::from_str(calls).unwrap())), expected.replace(' ', ""));
    let replies = r#"{"id":7,"reply":{"bulk":[{"released":{"token":"41"}},{"granted":{"namespace":"n",
        "name":"a","slot":6,"token":"41","ttl_ms":3,"hold_ms":2,"extend_after_ms":1,"confirmed":true}}]}}"#;
    let expected = "0700000000000000 00 02000000 05 2900000000000000 04 010000006e 0100000061 0106000000 \
        2900000000000000 0300000000000000 0200000000000000 0100000000000000 01";
    assert_eq!(hex(reply_bytes(&serde_json::from_str(replies).unwrap())), expected.replace(' ', ""));
}

#[test]
fn message_without_a_binary_form_appends_nothing() {
    let mut bytes = vec![9];
    let mixed = vec![Reply::Released(Released { token: 1 }), Reply::Error(Problem::new(Code::Lost, ""))];
    assert!(!encode_reply(1, &Reply::Bulk(mixed), &mut bytes));
    assert!(!encode_call(1, &Call::Cancel(Cancel { id: 2 }), &mut bytes));
    assert_eq!(bytes, [9]);
}

#[test]
fn false_length_reserves_no_memory() {
    for tag in 0..=5 {
        let bytes = [&[0; 8][..], &[tag], &[0xff; 4]].concat();
        let memory = measure(|| assert!(decode_call(&bytes).is_err() && decode_reply(&bytes).is_err()));
        assert_eq!(memory.bytes_total, 0);
    }
}
