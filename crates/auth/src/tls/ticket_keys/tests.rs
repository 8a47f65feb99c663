//! Rotation and merging of ticket keys, with a lifetime of 100 s.

use super::*;

fn keys() -> TicketKeys {
    TicketKeys::new(Duration::from_secs(100))
}

fn ticket(keys: &TicketKeys, now: u64) -> Vec<u8> {
    keys.seal(b"session".to_vec(), b"ca", now).unwrap()
}

#[test]
fn key_is_replaced_but_outlives_its_tickets() {
    let keys = keys();
    let tickets = [0, 25, 26].map(|now| ticket(&keys, now));
    let opened_at = |now| {
        keys.refresh(0, now);
        tickets.each_ref().map(|ticket| keys.open(ticket, b"ca").is_some())
    };
    assert_eq!(opened_at(125), [true; 3]);
    assert_eq!(opened_at(126), [false, false, true]);
    assert_eq!(opened_at(152), [false; 3]);
}

#[test]
fn damaged_ticket_does_not_open() {
    let keys = keys();
    let ticket = ticket(&keys, 0);
    assert_eq!(keys.open(&ticket, b"ca").unwrap(), b"session");
    assert_eq!(keys.open(&ticket, b"another ca"), None);
    for at in 0..ticket.len() {
        let mut changed = ticket.clone();
        changed[at] ^= 1;
        assert_eq!((keys.open(&changed, b"ca"), keys.open(&ticket[..at], b"ca")), (None, None));
    }
}

#[test]
fn keys_from_before_a_removal_do_not_return() {
    let (lagging, current) = (keys(), keys());
    let ticket = ticket(&lagging, 0);
    for (removals, opens) in [(0, true), (1, false)] {
        current.refresh(removals, 0);
        current.merge(lagging.refresh(0, 0), 0);
        assert_eq!(current.open(&ticket, b"ca").is_some(), opens);
    }
}

#[test]
fn merged_keys_are_limited_in_lifetime_and_number() {
    let own = keys();
    let merge_key_of = |now| {
        let other = keys();
        ticket(&other, now);
        own.merge(other.refresh(0, now), 0);
        own.set().keys.len()
    };
    assert_eq!(merge_key_of(76), 0);
    assert_eq!((0..=KEYS_MAX).map(|_| merge_key_of(75)).max(), Some(KEYS_MAX));
}
