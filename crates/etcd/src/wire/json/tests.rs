use prost::Message;
use serde_json::{from_value, json, to_value};

use crate::wire::*;

#[test]
fn responses_have_the_gateways_spelling() {
    let header = Some(ResponseHeader { cluster_id: u64::MAX, revision: 7, ..ResponseHeader::default() });
    let lease =
        LeaseTimeToLiveResponse { header, id: -5, ttl: 0, granted_ttl: 10, keys: vec![vec![0xfb, 0xff]] };
    let header = json!({ "cluster_id": "18446744073709551615", "revision": "7" });
    assert_eq!(
        to_value(lease).unwrap(),
        json!({ "header": header, "ID": "-5", "grantedTTL": "10", "keys": ["+/8="] })
    );

    let kv = Some(KeyValue { key: b"a".to_vec(), mod_revision: 3, ..KeyValue::default() });
    let events = [EventType::Put, EventType::Delete].map(|it| Event {
        kind: it.into(),
        kv: kv.clone(),
        prev_kv: None,
    });
    let kv = json!({ "key": "YQ==", "mod_revision": "3" });
    assert_eq!(to_value(events).unwrap(), json!([{ "kv": kv }, { "type": "DELETE", "kv": kv }]));
}

#[test]
fn requests_have_several_spellings() {
    let expected = Compare {
        result: CompareResult::NotEqual.into(),
        target: CompareTarget::Mod.into(),
        key: vec![0xfb, 0xff],
        mod_revision: Some(0),
        range_end: b"a".to_vec(),
        ..Compare::default()
    };
    for spelling in [
        json!({ "result": "NOT_EQUAL", "target": "MOD", "key": "+/8=", "mod_revision": "0", "range_end": "YQ==" }),
        json!({ "result": 3, "target": 2, "key": "-_8", "modRevision": 0, "rangeEnd": "YQ\n==", "retry": [{}] }),
    ] {
        assert_eq!(from_value::<Compare>(spelling).unwrap(), expected);
    }
    let create: WatchCreateRequest = from_value(json!({ "filters": ["NODELETE", 0] })).unwrap();
    assert_eq!(create.filters, [1, 0]);
}

#[test]
fn null_is_the_default() {
    let nulls = json!({ "key": null, "start_revision": null, "filters": null, "prev_kv": null });
    assert_eq!(from_value::<WatchCreateRequest>(nulls).unwrap(), WatchCreateRequest::default());
    let nulls = json!({ "target": null, "version": null, "value": null });
    assert_eq!(from_value::<Compare>(nulls).unwrap(), Compare::default());
}

#[test]
fn wrong_values_are_refused() {
    for wrong in [
        json!({ "key": "a" }),
        json!({ "key": "a b!" }),
        json!({ "limit": "9223372036854775808" }),
        json!({ "limit": 9_223_372_036_854_775_808_u64 }),
        json!({ "limit": 1.5 }),
        json!({ "sort_order": "UP" }),
        json!({ "keys_only": "true" }),
    ] {
        assert!(from_value::<RangeRequest>(wrong.clone()).is_err(), "{wrong}");
    }
}

#[test]
fn zero_in_a_oneof_is_encoded() {
    let compare = Compare { target: 1, key: b"k".to_vec(), create_revision: Some(0), ..Compare::default() };
    // target 1; key "k"; create_revision 0.
    assert_eq!(compare.encode_to_vec(), [0x10, 1, 0x1a, 1, b'k', 0x28, 0]);
    assert_eq!(
        to_value(compare).unwrap(),
        json!({ "target": "CREATE", "key": "aw==", "create_revision": "0" })
    );
}

#[test]
fn debug_shows_no_token() {
    let request = AuthenticateRequest { name: "secret".into(), password: "secret".into() };
    let response = AuthenticateResponse { header: None, token: "secret".into() };
    assert!(!format!("{request:?} {response:?}").contains("secret"));
}
