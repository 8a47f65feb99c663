//! A write whose response would exceed a limit is refused before it has any effect.

use serde_json::{Value, json};
use support::etcd::{Gateway, base64, code};

use super::started;

const RESOURCE_EXHAUSTED: u64 = 8;

/// Puts the key `w`, and reads all keys that start with `k`, `times` times.
fn put_and_read(gateway: &Gateway, times: usize, count_only: bool) -> u64 {
    let range = json!({"key": base64("k"), "range_end": base64("l"), "count_only": count_only});
    let mut operations = vec![json!({"request_range": range}); times];
    operations.push(json!({"request_put": {"key": base64("w"), "value": base64("written")}}));
    code(&gateway.call("kv/txn", &json!({"success": operations})))
}

#[test]
fn write_that_visits_too_many_keys_has_no_effect() {
    let (_node, gateway) = started();
    for batch in 0..16 {
        let put = |number| json!({"request_put": {"key": base64(&format!("k{batch}/{number}"))}});
        gateway.done("kv/txn", &json!({"success": (0..128).map(put).collect::<Vec<Value>>()}));
    }
    assert_eq!((put_and_read(&gateway, 127, true), gateway.value("w")), (RESOURCE_EXHAUSTED, None));
    assert_eq!(put_and_read(&gateway, 2, true), 0);
}

#[test]
fn write_with_an_oversized_response_has_no_effect() {
    let (_node, gateway) = started();
    for number in 0..10 {
        assert_eq!(code(&gateway.put(&format!("k{number}"), &"x".repeat(60_000), 0)), 0);
    }
    assert_eq!((put_and_read(&gateway, 127, false), gateway.value("w")), (RESOURCE_EXHAUSTED, None));
    assert_eq!(put_and_read(&gateway, 127, true), 0);
}
