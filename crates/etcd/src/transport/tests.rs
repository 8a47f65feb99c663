use std::time::Duration;

use allocation_counter::measure;
use axum::body::{Body, to_bytes};
use axum::http::{HeaderMap, HeaderName};
use futures_util::{StreamExt, stream};
use http_body_util::BodyExt;
use lease::TXN_DEPTH_MAX;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use prost::Message;
use serde_json::{Value, json};
use tonic::{Code, Status};

use super::charge::{Charge, POOL_BYTES, RequestPool};
use super::decode::{TXN_ITEMS_MAX, decode};
use super::format::Format;
use super::framing::REQUEST_BYTES_MAX;
use super::requests::{COPIES, Requests, SMALL_REQUEST_BYTES_MAX};
use super::{metadata, responses};
use crate::error::Error;
use crate::parsers::{self, split};
use crate::wire::{Compare, LeaseStatus, PutRequest, RequestOp, TxnRequest};

const JSON_TXN: &str = r#"{"compare":[{"key":"YQ==","target":"MOD","mod_revision":"7"}],"failure":null,
    "success":[{"requestTxn":{"success":[{"request_put":{"key":"YQ==","lease":-3,"x":"}\"{"}}]}}]}"#;

fn nested(levels: usize) -> TxnRequest {
    let put = PutRequest { key: b"a".to_vec(), lease: 5, ..PutRequest::default() };
    let operation = match levels {
        1 => RequestOp { request_put: Some(put), ..RequestOp::default() },
        _ => RequestOp { request_txn: Some(nested(levels - 1)), ..RequestOp::default() },
    };
    let compare = Compare { key: b"a".to_vec(), version: Some(0), ..Compare::default() };
    TxnRequest { compare: vec![compare], success: Vec::new(), failure: vec![operation] }
}

fn decode_body(format: Format, body: &[u8]) -> Result<TxnRequest, Error> {
    let (messages, end) = split(format, body, 16 * 1024);
    end.and_then(|()| decode(format, &messages[0]))
}

fn framed(protobuf: &[u8]) -> Vec<u8> {
    [&[0][..], &(protobuf.len() as u32).to_be_bytes(), protobuf].concat()
}

#[test]
fn json_objects_are_split_whatever_their_strings_hold() {
    let (messages, end) = split(Format::JsonStream, br#" {"a":"}\\"}{"b":"\"{"} {"c":[{}]}  "#, 1);
    assert_eq!(messages, [r#"{"a":"}\\"}"#, r#"{"b":"\"{"}"#, r#"{"c":[{}]}"#]);
    assert_eq!(end, Ok(()));
    for body in ["{", "[]", "}", "{} x"] {
        assert!(matches!(split(Format::Json, body.as_bytes(), 1).1, Err(Error::Invalid(_))), "{body}");
    }
}

#[test]
fn oversized_request_is_refused_before_its_end() {
    let announced = [&[0][..], &(REQUEST_BYTES_MAX as u32 + 1).to_be_bytes()].concat();
    assert_eq!(split(Format::Grpc, &announced, 1).1, Err(Error::RequestTooLarge));
    assert_eq!(split(Format::Grpc, &framed(&[0; REQUEST_BYTES_MAX]), 999).1, Ok(()));
    let endless = format!("{{\"key\":\"{}", "A".repeat(REQUEST_BYTES_MAX));
    assert_eq!(split(Format::Json, endless.as_bytes(), 999).1, Err(Error::RequestTooLarge));
}

#[test]
fn small_request_with_many_items_allocates_little() {
    let operations = [0x12, 0].repeat(60_000);
    let mut inner = Vec::new();
    prost::encoding::bytes::encode(4, &operations, &mut inner);
    let mut in_nested_txn = Vec::new();
    prost::encoding::bytes::encode(3, &inner, &mut in_nested_txn);
    let json = |item: &str| format!("{{\"success\":[{}]}}", vec![item; 40_000].join(",")).into_bytes();
    let bodies = [
        (Format::Grpc, framed(&operations)),
        (Format::Grpc, framed(&[0x0a, 0].repeat(60_000))),
        (Format::Grpc, framed(&in_nested_txn)),
        (Format::Json, json("{}")),
        // serde reads a struct from an array too.
        (Format::Json, json("[]")),
    ];
    for (format, body) in bodies {
        let used = measure(|| assert_eq!(decode_body(format, &body).err(), Some(Error::TooManyOperations)));
        assert!(used.bytes_max < 3 * REQUEST_BYTES_MAX as u64, "{used:?}");
    }
    assert!(decode_body(Format::Grpc, &framed(&[0x12, 0].repeat(TXN_ITEMS_MAX))).is_ok());
}

/// Reads `request`, and returns what keeps its memory charged.
async fn admit(pool: &RequestPool, request: &TxnRequest) -> Result<Requests, Error> {
    let mut requests = Requests::new(Format::Grpc, Body::from(Format::Grpc.encode(request)));
    requests.allow_large(&Charge::new(pool));
    requests.next::<TxnRequest>().await.map(|_| requests)
}

fn with_value(bytes: usize) -> TxnRequest {
    TxnRequest { compare: vec![Compare { value: Some(vec![0; bytes]), ..Compare::default() }], ..nested(1) }
}

#[tokio::test]
async fn large_requests_share_one_pool() {
    let (pool, large) = (RequestPool::default(), with_value(60_000));
    let others = Charge::new(&pool);
    others.add(POOL_BYTES - COPIES * 60_000).unwrap();
    let admitted = admit(&pool, &large).await.unwrap();
    assert_eq!(admit(&pool, &large).await.err(), Some(Error::TooManyRequests));
    let many_items = TxnRequest { success: vec![RequestOp::default(); 128], ..TxnRequest::default() };
    assert_eq!(admit(&pool, &many_items).await.err(), Some(Error::TooManyRequests));
    drop(admitted);
    assert!(admit(&pool, &large).await.is_ok());
    while others.add(1_000).is_ok() {}
    assert!(admit(&pool, &with_value(1_000)).await.is_ok(), "a small request is not charged");
}

#[tokio::test]
async fn uncharged_request_must_be_small() {
    for format in [Format::Grpc, Format::JsonStream] {
        let body = serde_json::to_vec(&with_value(SMALL_REQUEST_BYTES_MAX)).unwrap();
        let mut requests =
            Requests::new(format, Body::from(if format == Format::Grpc { framed(&body) } else { body }));
        assert_eq!(requests.next::<TxnRequest>().await, Err(Error::RequestTooLarge));
    }
}

#[test]
fn nesting_is_bounded_in_both_formats() {
    for format in [Format::Grpc, Format::Json] {
        let deepest = nested(TXN_DEPTH_MAX);
        assert_eq!(decode_body(format, &format.encode(&deepest)), Ok(deepest));
        assert!(matches!(decode_body(format, &format.encode(&nested(20))), Err(Error::Invalid(_))));
    }
}

#[test]
fn metadata_is_read_in_both_spellings() {
    let headers =
        |name, value: &str| HeaderMap::from_iter([(HeaderName::from_static(name), value.parse().unwrap())]);
    assert_eq!(metadata::token(&headers("token", "abc")), Some("abc"));
    assert_eq!(metadata::token(&headers("authorization", "abc")), Some("abc"));
    assert_eq!(metadata::token(&headers("authorization", "bearer abc")), Some("abc"));
    assert_eq!(metadata::token(&headers("token", "")), None);
    assert!(metadata::requires_leader(&headers("grpc-metadata-hasleader", "true")));
    assert!(!metadata::requires_leader(&headers("hasleader", "false")));
    let timeouts = ["1500m", "2S", "99999999H", "999999u", "", "S", "5", "-1S"];
    let timeouts = timeouts.map(|text| metadata::timeout(&headers("grpc-timeout", text)));
    assert_eq!(timeouts.map(|it| it.as_millis()), [1_500, 2_000, 60_000, 999, 5_000, 5_000, 5_000, 5_000]);
    assert_eq!(metadata::timeout(&HeaderMap::new()), Duration::from_secs(5));
}

#[tokio::test]
async fn json_error_has_the_gateways_fields() {
    let response = responses::failed(Format::Json, &Error::LeaseNotFound);
    assert_eq!(response.status(), 404);
    let body: Value = serde_json::from_slice(&to_bytes(response.into_body(), 999).await.unwrap()).unwrap();
    let text = "etcdserver: requested lease not found";
    assert_eq!(body, json!({ "error": text, "code": 5, "message": text }));
}

#[tokio::test]
async fn stream_ends_with_its_error() {
    let body = |format: Format| {
        let items = [Ok(format.encode(&LeaseStatus { id: 7 }).into()), Err(Error::Stopped)];
        responses::streamed(format, stream::iter(items).boxed()).into_body().collect()
    };
    let text = body(Format::JsonStream).await.unwrap().to_bytes();
    let lines: Vec<Value> =
        str::from_utf8(&text).unwrap().lines().map(|line| line.parse().unwrap()).collect();
    assert_eq!(lines[0], json!({ "result": { "ID": "7" } }));
    let error = &lines[1]["error"];
    assert_eq!((&error["grpc_code"], &error["http_code"]), (&json!(14), &json!(503)));
    assert_eq!(error["message"], "etcdserver: server stopped");

    let grpc = body(Format::Grpc).await.unwrap();
    let status = Status::from_header_map(grpc.trailers().unwrap()).unwrap();
    assert_eq!((status.code(), status.message()), (Code::Unavailable, "etcdserver: server stopped"));
    assert_eq!(grpc.to_bytes(), [0, 0, 0, 0, 2, 0x08, 7][..]);
}

/// `valid`, with a few bytes replaced, inserted or removed.
fn edited(valid: Vec<u8>) -> impl Strategy<Value = Vec<u8>> {
    let byte = prop_oneof![any::<u8>(), 0..40_u8, prop::sample::select(&b"{}[]\",:\\-0e"[..])];
    prop::collection::vec((any::<prop::sample::Index>(), 0..3, byte), 1..4).prop_map(move |edits| {
        let mut bytes = valid.clone();
        for (index, kind, byte) in edits {
            let at = index.index(bytes.len());
            match kind {
                0 => bytes[at] = byte,
                1 => bytes.insert(at, byte),
                _ => drop(bytes.remove(at)),
            }
        }
        bytes
    })
}

#[test]
fn unedited_requests_are_accepted() {
    assert!(parsers::json(JSON_TXN.as_bytes()) && parsers::grpc(&Format::Grpc.encode(&nested(3))));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(36), ..ProptestConfig::default() })]

    #[test]
    fn any_protobuf_is_decoded_or_refused(
        body in prop_oneof![
            prop::collection::vec(any::<u8>(), 0..40),
            edited(nested(3).encode_to_vec()),
            edited(Format::Grpc.encode(&nested(2)).repeat(2)),
        ],
    ) {
        parsers::grpc(&body);
    }

    #[test]
    fn any_json_is_decoded_or_refused(body in edited(JSON_TXN.into())) {
        parsers::json(&body);
    }
}
