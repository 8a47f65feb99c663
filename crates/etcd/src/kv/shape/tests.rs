use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

fn entry(key: &[u8], value: &[u8], create_revision: i64, mod_revision: i64) -> Arc<Entry> {
    let version = mod_revision - create_revision + 1;
    Arc::new(Entry {
        key: key.into(),
        value: value.into(),
        create_revision,
        mod_revision,
        version,
        lease: None,
    })
}

fn ranges(request: &RangeRequest, entries: &[Arc<Entry>], times: usize) -> (TxnRequest, BranchResponse) {
    let operation = RequestOp { request_range: Some(request.clone()), ..RequestOp::default() };
    let responses = (0..times).map(|_| Response::Range { revision: 9, entries: entries.to_vec() }).collect();
    (
        TxnRequest { success: vec![operation; times], ..TxnRequest::default() },
        BranchResponse { succeeded: true, responses },
    )
}

fn shaped(request: &RangeRequest, entries: &[Arc<Entry>]) -> RangeResponse {
    let (request, response) = ranges(request, entries, 1);
    txn(&request, response).unwrap().responses.remove(0).response_range.unwrap()
}

/// The keys, `more` and `count` of a range over four keys.
fn summary(request: RangeRequest) -> (String, bool, i64) {
    let entries =
        [entry(b"a", b"2", 4, 8), entry(b"b", b"2", 3, 3), entry(b"c", b"3", 2, 7), entry(b"d", b"1", 1, 5)];
    let response = shaped(&request, &entries);
    (response.kvs.iter().map(|kv| char::from(kv.key[0])).collect(), response.more, response.count)
}

fn sorted(target: SortTarget, order: SortOrder) -> RangeRequest {
    RangeRequest { sort_target: target.into(), sort_order: order.into(), ..RangeRequest::default() }
}

#[test]
fn range_is_filtered_then_sorted_then_limited() {
    let last_before =
        RangeRequest { max_create_revision: 3, limit: 1, ..sorted(SortTarget::Create, SortOrder::Descend) };
    assert_eq!(summary(last_before), ("b".into(), true, 4));
    assert_eq!(
        summary(RangeRequest { min_mod_revision: 7, limit: 2, ..RangeRequest::default() }),
        ("ac".into(), false, 4)
    );
    assert_eq!(
        summary(RangeRequest { count_only: true, limit: 1, ..RangeRequest::default() }),
        (String::new(), false, 4)
    );
    assert_eq!(summary(RangeRequest { limit: -1, ..RangeRequest::default() }).0, "abcd");
    assert_eq!(summary(RangeRequest { limit: i64::MAX, ..RangeRequest::default() }).0, "abcd");
}

#[test]
fn target_without_an_order_sorts_as_in_etcd() {
    assert_eq!(summary(sorted(SortTarget::Mod, SortOrder::None)).0, "bdca");
    assert_eq!(summary(RangeRequest { limit: 1, ..sorted(SortTarget::Create, SortOrder::None) }).0, "b");
    assert_eq!(summary(RangeRequest { limit: 1, ..sorted(SortTarget::Create, SortOrder::Ascend) }).0, "d");
}

#[test]
fn keys_only_still_sorts_by_value() {
    let request = RangeRequest { keys_only: true, ..sorted(SortTarget::Value, SortOrder::Descend) };
    assert_eq!(shaped(&request, &[entry(b"a", b"1", 1, 1)]).kvs[0].value, b"");
    assert_eq!(summary(request).0, "cabd");
}

#[test]
fn limit_on_a_response_counts_all_its_ranges() {
    let entries = [entry(b"a", &vec![0; KEY_RESPONSE_BYTES_MAX / 2], 1, 1)];
    let (request, response) = ranges(&RangeRequest::default(), &entries, 2);
    assert_eq!(txn(&request, response).err(), Some(Error::ResponseTooLarge));
    let (request, response) =
        ranges(&RangeRequest { keys_only: true, ..RangeRequest::default() }, &entries, 2);
    assert!(estimate(&request, &response) < 1_000);
    assert!(txn(&request, response).is_ok());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(36), ..ProptestConfig::default() })]

    #[test]
    fn limited_range_is_the_start_of_the_whole_range(
        fields in prop::collection::vec((0..3_u8, 1..5_i64, 0..3_i64), 0..40),
        (sort_target, sort_order, limit, min_mod_revision) in (0..5, 1..3, 1..45_i64, 0..4_i64),
    ) {
        let entries = fields.iter().zip(0..).map(|(&(value, at, age), key)| entry(&[key], &[value], at, at + age));
        let entries: Vec<_> = entries.collect();
        let request = RangeRequest { sort_target, sort_order, min_mod_revision, ..RangeRequest::default() };
        let mut whole = shaped(&request, &entries);
        whole.more = whole.kvs.len() > limit as usize;
        whole.kvs.truncate(limit as usize);
        let request = RangeRequest { limit, ..request };
        let (txn_request, response) = ranges(&request, &entries, 1);
        prop_assert!(estimate(&txn_request, &response) >= whole.kvs.len() * KEY_OVERHEAD_BYTES);
        prop_assert_eq!(shaped(&request, &entries), whole);
    }
}
