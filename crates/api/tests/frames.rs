//! Parsing of session frames: any text is either rejected or survives a round trip, within bounded
//! memory. The server's tests cover the validation of parsed frames.

use allocation_counter::measure;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tenure_api::calls::{ClientFrame, ServerFrame};

/// Server frames that cover every kind of JSON value.
const SERVER_FRAMES: [&str; 8] = [
    r#"{"id":6,"reply":{"error":{"code":"held","name":"b","message":"a","token":"4"}}}"#,
    r#"{"id":7,"reply":{"upgraded":{"cluster_version":3}}}"#,
    r#"{"id":2,"reply":{"bulk":["done",{"error":{"code":"held","message":"a","token":"4","by_you":true}},"cancelled"]}}"#,
    r#"{"id":3,"reply":{"error":{"code":"overloaded","message":"\u00e4","retry_after_ms":7,"revision":"9"}}}"#,
    r#"{"push":{"going":{"why":"stops","reconnect_after_ms":12}}}"#,
    r#"{"push":{"unreadable":{"code":"bad_request","message":"no JSON"}}}"#,
    r#"{"id":4,"reply":"done"}"#,
    r#"{"tomorrow":{"anything":[1,2,3]}}"#,
];
/// Client frames.
const CLIENT_FRAMES: [&str; 5] = [
    r#"{"id":4,"call":{"claim":{"names":["a","b"],"holder":"h"}}}"#,
    r#"{"id":5,"call":{"acquire":{"name":"a","slots":3,"holder":"h"}}}"#,
    r#"{"id":1,"call":{"claim":{"name":"a","holder":"h","instance":"7","seq":"2","ttl_ms":5000,"value":"v"}}}"#,
    r#"{"id":2,"call":{"bulk":[{"release":{"name":"a","token":"1"}},{"extend":{"name":"b","token":"2"}}]}}"#,
    r#"{"id":3,"call":{"cancel":{"id":18446744073709551615}}}"#,
];
const WORDS: [&str; 20] = [
    "\"",
    "{",
    "}",
    "[",
    "]",
    ":",
    ",",
    "\\",
    "\\ud800",
    "null",
    "true",
    "-1",
    "1e9",
    "00",
    "99999999999999999999",
    "\"done\",",
    "{\"bulk\":[",
    "\"id\":1,",
    "[[[[[[[[[[[[[[[[",
    "{\"bulk\":[{\"bulk\":[{\"bulk\":[",
];

/// The most memory that parsing may use per input byte. A reply of a few letters becomes a whole
/// `Reply`, and a growing vector briefly exists twice.
const MEMORY_PER_BYTE: u64 = 200;
/// Additional memory allowed for errors.
const MEMORY: u64 = 4 * 1024;

/// Returns whether `text` parses. Panics if parsing uses too much memory, or if a round trip
/// changes the frame.
fn read<T: DeserializeOwned + Serialize + PartialEq + std::fmt::Debug>(text: &str) -> bool {
    let mut frame = None;
    let taken = measure(|| frame = serde_json::from_str::<T>(text).ok()).bytes_max;
    let most = MEMORY_PER_BYTE * text.len() as u64 + MEMORY;
    assert!(taken <= most, "{} bytes took {taken} bytes of memory", text.len());
    let Some(frame) = frame else { return false };
    let again = serde_json::to_string(&frame).unwrap();
    assert_eq!(serde_json::from_str::<T>(&again).unwrap(), frame);
    true
}

fn edited(text: &str, edits: &[(Index, usize, String)]) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for (at, gone, put) in edits {
        let from = at.index(bytes.len() + 1);
        let to = (from + gone).min(bytes.len());
        bytes.splice(from..to, put.bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn edits() -> impl Strategy<Value = Vec<(Index, usize, String)>> {
    let put = prop_oneof![select(&WORDS[..]).prop_map(str::to_owned), "[ -~]{0,3}", "\\PC{0,2}"];
    proptest::collection::vec((any::<Index>(), 0..4_usize, put), 0..4)
}

proptest! {
    #[test]
    fn mutated_frame_round_trips_or_is_rejected(
        server_frame in select(&SERVER_FRAMES[..]), client_frame in select(&CLIENT_FRAMES[..]), edits in edits(),
    ) {
        read::<ServerFrame>(&edited(server_frame, &edits));
        read::<ClientFrame>(&edited(client_frame, &edits));
    }

    #[test]
    fn arbitrary_text_round_trips_or_is_rejected(
        text in r#"[\[\]{}",:0-9a-z\\ -]{0,200}"#, words in proptest::collection::vec(select(&WORDS[..]), 0..20),
    ) {
        for text in [text, words.concat()] {
            read::<ServerFrame>(&text);
            read::<ClientFrame>(&text);
        }
    }

    #[test]
    fn u64_must_be_a_string_of_digits(
        token in prop_oneof!["[-+]?[0-9]{0,21}", "[0-9a-fx_.e ]{0,6}"],
    ) {
        let text = format!(r#"{{"id":1,"call":{{"release":{{"name":"a","token":"{token}"}}}}}}"#);
        let is_number = token.bytes().all(|byte| byte.is_ascii_digit()) && token.parse::<u64>().is_ok();
        assert_eq!(read::<ClientFrame>(&text), is_number, "{token}");
    }
}

#[test]
fn sample_frames_parse() {
    for server_frame in SERVER_FRAMES {
        assert!(
            read::<ServerFrame>(server_frame),
            "{server_frame}: {:?}",
            serde_json::from_str::<ServerFrame>(server_frame)
        );
    }
    assert!(CLIENT_FRAMES.iter().all(|client_frame| read::<ClientFrame>(client_frame)));
}

#[test]
fn deep_nesting_is_rejected_without_stack_overflow() {
    let nested = |depth: usize| {
        let (start, end) = (r#"{"bulk":["#.repeat(depth), "]}".repeat(depth));
        format!(r#"{{"id":1,"reply":{start}"done"{end}}}"#)
    };
    assert!(read::<ServerFrame>(&nested(2)));
    for depth in [100, 10_000, 1_000_000] {
        assert!(!read::<ServerFrame>(&nested(depth)), "{depth}");
        assert!(!read::<ServerFrame>(&"[".repeat(depth)), "{depth}");
        assert!(!read::<ServerFrame>(&format!(r#"{{"tomorrow":{}"#, "[".repeat(depth))), "{depth}");
    }
}

#[test]
fn large_bulk_reply_uses_bounded_memory() {
    let answers = vec![r#""done""#; 100_000].join(",");
    assert!(read::<ServerFrame>(&format!(r#"{{"id":1,"reply":{{"bulk":[{answers}]}}}}"#)));
}

#[test]
fn reply_keeps_the_name_of_a_refusal() {
    let text = r#"{"error":{"code":"held","name":"b","message":"m"}}"#;
    let problem = tenure_api::wire::Problem::new(tenure_api::wire::Code::Held, "m");
    let blocked = tenure_api::wire::Blocked { name: "b".to_owned(), problem };
    assert_eq!(tenure_api::calls::Reply::Blocked(blocked), serde_json::from_str(text).unwrap());
}
