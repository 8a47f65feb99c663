//! Each rule rejects a history that breaks only that rule, and accepts its correct variant.

use lease::Token;
use lease::keys::LeaseRef;

use super::changes::{COMPACTION, EVERY_CHANGE, OWN_REVISION};
use super::*;

const FAILOVER: Recovery =
    Recovery { loses_entries: false, were_acknowledged: true, lost_revisions: 0..0, voids_rules: false };

/// The first broken rule. The observations are at the times 10, 20 and so on, and the recovery
/// directly precedes the last of them.
fn broken_after(recovery: Option<Recovery>, observations: &[Observation]) -> Option<&'static str> {
    let mut rules = KeyRules::default();
    let observed = (1..).zip(observations).try_for_each(|(number, observation)| {
        if let Some(recovery) = recovery.clone().filter(|_| number == observations.len() as u64) {
            rules.recovered(10 * number - 1, recovery);
        }
        rules.observe(10 * number, false, observation.clone())
    });
    observed.and_then(|()| rules.check_watches()).err().map(|(rule, _)| rule)
}

fn broken(observations: &[Observation]) -> Option<&'static str> {
    broken_after(None, observations)
}

fn kept(sent: u64, until: u64) -> Observation {
    Observation::Kept { lease: 1, sent, lives_until: until, believed_until: until }
}

fn locked(lease: i64, create_revision: i64) -> Observation {
    Observation::Locked { lock: 0, lease, create_revision }
}

fn entry(value: u8, mod_revision: i64) -> Arc<Entry> {
    let (key, value) = ((*b"k").into(), [value].into());
    let lease = Some(LeaseRef { id: 1, token: Token::from_u64(1) });
    Arc::new(Entry { key, value, create_revision: 1, mod_revision, version: 1, lease })
}

fn written(value: u8, sent: u64, revision: i64) -> Observation {
    Observation::Written { key: (*b"k").into(), value: [value].into(), sent, revision }
}

fn read(entry: Arc<Entry>, sent: u64) -> Observation {
    Observation::Read { revision: entry.mod_revision, entries: vec![entry], sent: Some(sent) }
}

/// A page of the revisions 1 to 3, in which each put has its revision as its value.
fn watched(keys: KeyRange, revisions: &[i64]) -> Observation {
    let put = |revision: &i64| {
        let after = entry(*revision as u8, *revision);
        KeyChange { revision: *revision, key: after.key.clone(), before: None, after: Some(after) }
    };
    Observation::Watched { keys, revisions: 1..=3, changes: revisions.iter().map(put).collect() }
}

#[test]
fn lock_passes_on_only_after_the_belief_has_ended() {
    let overlap = [kept(0, 31), locked(1, 5), locked(2, 6)];
    assert_eq!(broken(&overlap), Some(ONE_BELIEVER));
    assert_eq!(broken(&[kept(0, 30), locked(1, 5), locked(2, 6)]), None);
    assert_eq!(broken(&[kept(0, 99), locked(1, 5), Observation::Unlocking { lease: 1 }, locked(2, 6)]), None);
    let loss = Recovery { loses_entries: true, ..FAILOVER };
    assert_eq!(broken_after(Some(loss.clone()), &overlap), Some(ONE_BELIEVER));
    assert_eq!(broken_after(Some(Recovery { lost_revisions: 5..6, ..loss }), &overlap), None);
}

#[test]
fn later_holder_has_a_higher_create_revision() {
    assert_eq!(broken(&[locked(1, 5), locked(2, 5)]), Some(TOKENS_RISE));
}

#[test]
fn lease_is_gone_only_after_its_ttl_and_for_good() {
    let gone = || Observation::Gone { lease: 1, sent: 15 };
    assert_eq!(broken(&[kept(0, 21), gone()]), Some(NOT_GONE_EARLY));
    assert_eq!(broken(&[kept(0, 21), Observation::Denied { lease: 1 }]), Some(NOT_GONE_EARLY));
    assert_eq!(broken(&[kept(0, 20), gone()]), None);
    assert_eq!(broken(&[kept(0, 99), Observation::Revoking { lease: 1 }, gone()]), None);
    assert_eq!(broken(&[kept(0, 20), gone(), kept(21, 99)]), Some(NOT_GONE_EARLY));
    assert_eq!(broken_after(Some(FAILOVER), &[kept(0, 21), gone()]), Some(NOT_GONE_EARLY));
}

#[test]
fn read_after_the_end_of_a_lease_finds_none_of_its_keys() {
    let history = |sent| [Observation::Gone { lease: 1, sent: 0 }, read(entry(1, 1), sent)];
    assert_eq!(broken(&history(11)), Some(KEYS_END));
    assert_eq!(broken(&history(9)), None);
    assert_eq!(broken_after(Some(Recovery { loses_entries: true, ..FAILOVER }), &history(11)), None);
}

#[test]
fn write_has_its_own_revision_and_later_requests_see_it() {
    assert_eq!(broken(&[written(1, 0, 2), read(entry(1, 2), 11), written(2, 11, 3)]), None);
    assert_eq!(broken(&[written(1, 0, 2), read(entry(1, 1), 9)]), Some(OWN_REVISION));
    let (redone, loss) =
        ([read(entry(1, 2), 0), written(1, 0, 9)], Recovery { lost_revisions: 2..3, ..FAILOVER });
    assert_eq!(broken_after(Some(loss), &redone), None);
    assert_eq!(broken_after(Some(FAILOVER), &redone), Some(OWN_REVISION));
    assert_eq!(broken(&[written(1, 0, 2), read(entry(2, 1), 11)]), Some(REVISIONS_RISE));
    assert_eq!(broken(&[written(1, 0, 2), written(2, 11, 1)]), Some(REVISIONS_RISE));
}

#[test]
fn watch_neither_skips_nor_repeats_nor_reorders() {
    let (one, all) = (|| KeyRange::one(*b"k"), || KeyRange { key: [0].into(), end: [0].into() });
    assert_eq!(broken(&[watched(all(), &[1, 2, 3]), watched(one(), &[1, 2, 3])]), None);
    assert_eq!(broken(&[watched(one(), &[1, 3])]), None);
    for history in [
        vec![watched(all(), &[1, 3])],
        vec![watched(one(), &[1, 3]), written(2, 0, 2)],
        vec![watched(one(), &[1, 1])],
        vec![watched(one(), &[2, 1])],
        vec![watched(one(), &[4])],
        vec![watched(one(), &[1]), written(9, 0, 1)],
    ] {
        assert_eq!(broken(&history), Some(EVERY_CHANGE), "{history:?}");
    }
}

#[test]
fn compaction_needs_a_recovery_and_its_gap() {
    let history =
        |revision, first| [written(1, 0, 5), Observation::Compacted { revision, first: Some(first) }];
    assert_eq!(broken_after(Some(FAILOVER), &history(6, 7)), None);
    assert_eq!(broken(&history(6, 7)), Some(COMPACTION));
    assert_eq!(broken_after(Some(FAILOVER), &history(5, 6)), Some(COMPACTION));
    assert_eq!(broken_after(Some(FAILOVER), &history(7, 7)), Some(COMPACTION));
}
