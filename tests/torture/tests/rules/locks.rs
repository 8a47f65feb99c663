//! Tests of H9 to H12: pools, cooldowns, sets of leases and values.

use torture::check::{Part, Rule};

use crate::script::{bad, excused, good, kept};

const SLOT: &str = "
    0    c1 slot p 1000 of 2 -> granted 7 p/1 @5
    3    m1 sees 1 p/1 granted 7 c1
";

#[test]
fn h9_slot_beyond_the_size() {
    good(Rule::H9Pools, SLOT);
    bad(Rule::H9Pools, &SLOT.replace("p/1", "p/2"), 0, 5);
}

#[test]
fn h9_slot_of_another_pool() {
    bad(Rule::H9Pools, &SLOT.replace("p/1", "q/1"), 0, 5);
}

#[test]
fn h9_unreported_slot_beyond_the_size() {
    let script = SLOT.replace("granted 7 p/1", "unknown");
    good(Rule::H3Durable, &script);
    bad(Rule::H9Pools, &script.replace("p/1", "p/2"), 0, 3);
}

#[test]
fn h9_caller_waits_beside_a_free_slot() {
    let script = "
        1    m1 sees 1 p/0 granted 6 c2
        2    m1 sees 2 p/1 granted 7 c3
        10   c1 slot p 1000 of 2 -> refused still_held @3010
        500  m1 sees 3 p/1 ended 7 released
    ";
    bad(Rule::H9Pools, script, 10, 3010);
    bad(Rule::H9Pools, &format!("{script}\n 900 m1 sees 4 p/1 granted 8 c4"), 10, 3010);
    good(Rule::H9Pools, &format!("{script}\n 510 m1 sees 4 p/1 granted 8 c4"));
    good(Rule::H9Pools, &script.replace("of 2", "of 1"));
}

#[test]
fn h9_believers_with_two_sizes() {
    let script = format!(
        "{SLOT}
        6    c1 believes p/1 7 until 900 ttl 1000
        10   c2 slot p 1000 of 3 -> granted 8 p/0 @15
        13   m1 sees 2 p/0 granted 8 c2
        16   c2 believes p/0 8 until 900 ttl 1000"
    );
    bad(Rule::H9Pools, &script, 6, 16);
    good(Rule::H9Pools, &script.replace("of 3", "of 2"));
}

#[test]
fn h9_caller_with_another_size_waits_beside_a_free_slot() {
    let script =
        format!("{}\n 10 c2 slot p 1000 of 3 -> refused still_held @3010", SLOT.replace("1000", "9000"));
    good(Rule::H9Pools, &script);
    bad(Rule::H9Pools, &script.replace("of 3", "of 2"), 10, 3010);
}

#[test]
fn h9_caller_with_a_slot_does_not_wait() {
    good(Rule::H9Pools, &format!("{}\n 4 m1 sees 2 p/1 confirmed 7", SLOT.replace("@5", "@400")));
    bad(Rule::H9Pools, &SLOT.replace("@5", "@400").replace("3    m1", "300  m1"), 0, 400);
}

#[test]
fn slots_are_leases_for_the_other_rules() {
    let believers = "6 c1 believes p/1 7 until 900 ttl 1000\n 50 c2 believes p/1 8 until 900 ttl 1000";
    bad(Rule::H1Exclusive, &format!("{SLOT}\n{believers}"), 6, 50);
    bad(Rule::H4Early, &format!("{SLOT}\n 100 m1 sees 2 p/1 ended 7 expired"), 5, 100);
}

const COOLDOWN: &str = "
    0    c1 claim a 1000 -> granted 7 @5
    3    m1 sees 1 a granted 7 c1
    10   c1 release a 7 cooldown 1000 -> done @15
    13   m1 sees 2 a ended 7 released
    500  c2 claim a 1000 -> refused cooldown @505
    1001 m1 sees 3 a granted 8 c3
";

#[test]
fn h10_grant_during_a_cooldown() {
    good(Rule::H10Cooldowns, COOLDOWN);
    let early = COOLDOWN.replace("1001 m1", "999 m1");
    bad(Rule::H10Cooldowns, &early, 10, 999);
    bad(Rule::H10Cooldowns, &early.replace("done", "unknown"), 10, 999);
    excused(Rule::H10Cooldowns, &early.replace("done", "refused bad_ttl"));
    excused(Rule::H10Cooldowns, &format!("{early}\n 600 op revoke a 7 -> done @605"));
}

#[test]
fn h10_counts_only_a_contested_cooldown_that_ended() {
    for line in ["500  c2 claim a 1000 -> refused cooldown @505", "1001 m1 sees 3 a granted 8 c3"] {
        assert_eq!(kept(Rule::H10Cooldowns, &COOLDOWN.replace(line, "")).checked, 0, "{line}");
    }
}

const SET: &str = "
    0    c1 claim a,b 1000 -> granted 7,8 @9
    3    m1 sees 1 a granted 7 c1
    4    m1 sees 2 b granted 8 c1
    50   m1 sees 3 z granted 20 c2
";

#[test]
fn h11_claim_grants_only_some_names() {
    assert_eq!(kept(Rule::H11Sets, SET).of(Part::Atomic), 1);
    let script = SET.replace("granted 7,8", "unknown").replace("8 c1", "8 c2");
    bad(Rule::H11Sets, &script, 0, 3);
    // The watches may have missed the second grant.
    excused(Rule::H11Sets, &script.replace("4    m1 sees 2 b granted 8 c2", ""));
}

#[test]
fn h11_claim_takes_two_steps() {
    let script = "
        0    c1 claim a,b 1000 -> granted 7,9 @9
        3    m1 sees 1 a granted 7 c1
        4    m1 sees 2 y granted 8 c2
        5    m1 sees 3 b granted 9 c1
        50   m1 sees 4 z granted 20 c2
    ";
    bad(Rule::H11Sets, script, 0, 5);
    good(Rule::H11Sets, &script.replace("claim", "acquire"));
}

#[test]
fn h11_leases_were_never_held_together() {
    let script = "
        0    c1 acquire a,b 1000 -> granted 7,8 @1200
        3    m1 sees 1 a granted 7 c1
        1010 m1 sees 2 a ended 7 expired
        1100 m1 sees 3 b granted 8 c1
    ";
    bad(Rule::H11Sets, script, 1010, 1100);
}

#[test]
fn h3_refused_claim_of_several_names_grants_none() {
    bad(Rule::H3Durable, &SET.replace("granted 7,8", "refused held"), 9, 3);
}

const VALUES: &str = "
    0    c1 claim a 1000 value x -> granted 7 @5
    3    m1 sees 1 a granted 7 c1 value x
    10   c1 extend a 7 1000 value y -> granted 7 @15
    20   c2 get a -> seen 7 2 y @25
    30   m1 sees 2 a valued 7 y
    40   c1 release a 7 -> done @45
    43   m1 sees 3 a ended 7 released
";

#[test]
fn h12_read_returns_another_value() {
    assert_eq!(kept(Rule::H12Values, VALUES).of(Part::Read), 1);
    bad(Rule::H12Values, &VALUES.replace("seen 7 2 y", "seen 7 2 x"), 30, 25);
    bad(Rule::H12Values, &VALUES.replace("seen 7 2 y", "seen 7 2"), 30, 25);
}

#[test]
fn h12_read_misses_an_acknowledged_value() {
    let script = VALUES.replace("seen 7 2 y", "seen 7 1 x");
    bad(Rule::H12Values, &script, 15, 25);
    good(Rule::H12Values, &script.replace("20   c2", "14   c2"));
}

#[test]
fn h12_acknowledged_value_is_missing_from_the_log() {
    let script = VALUES.replace("30   m1 sees 2 a valued 7 y", "").replace("seen 7 2 y", "unavailable");
    bad(Rule::H12Values, &script.replace("sees 3", "sees 2"), 15, 43);
    // The watches have missed revision 2.
    excused(Rule::H12Values, &script);
}

#[test]
fn h12_value_that_the_holder_never_sent() {
    bad(Rule::H12Values, &VALUES.replace("10   c1 extend a 7 1000 value y -> granted 7 @15", ""), 3, 30);
}
