//! Tests how a restore protects holders that may still believe in their grants. `model.rs` covers
//! the rest of recovery.
// promise:fencing promise:restore

use lease::batches::{Batch, Command, Request};
use lease::*;

const SECOND: u64 = 1_000_000_000;
const HELD: [(&str, u64); 4] = [("a", 2), ("b", 10), ("c", 60), ("d", 86_400)];

fn key(name: &str) -> Key {
    Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() }
}

fn claim(name: &str, holder: &str, ttl_s: u64) -> Command {
    claim_by(name, holder, 1, ttl_s)
}

fn claim_by(name: &str, holder: &str, seq: u64, ttl_s: u64) -> Command {
    Command::Claim(Claim {
        key: key(name),
        holder: Holder::parse(holder).unwrap(),
        instance: Instance(7),
        seq: Seq(seq),
        ttl: Ttl::from_millis(ttl_s * 1_000),
        value: None,
        options: GrantOptions::default(),
    })
}

fn apply(table: &mut Table, stamp: Time, commands: Vec<Command>) -> BatchResult {
    let requests = commands.into_iter().map(|command| Request::new(None, command)).collect();
    let applied = table.apply_batch(1, &Batch::new(1, stamp, SWEEP_MAX, requests));
    assert_eq!(table.check(), Ok(()));
    applied
}

/// A table at 100 s, with one pinned grant.
fn backup() -> Table {
    let mut table = Table::new(5);
    let at = Time::from_nanos(100 * SECOND);
    apply(&mut table, at, HELD.iter().map(|(name, ttl_s)| claim(name, "h1", *ttl_s)).collect());
    let (entity, why) = (Entity::parse("machine-0").unwrap(), Reason::parse("repair").unwrap());
    apply(&mut table, at, vec![Command::Pin { key: key("b"), entity, why }]);
    table
}

fn bytes(table: &Table) -> Vec<Vec<u8>> {
    table.freeze().sections().collect()
}

#[test]
fn restored_key_is_blocked_for_its_whole_ttl() {
    for (name, ttl_s) in HELD {
        let mut table = backup();
        table.recover(0, Recovery::Restore);
        let until = table.now().after(Ttl::from_millis(ttl_s * 1_000));
        // Use seq 2, because seq 1 would be a retry of the original claim.
        for holder in ["h1", "h2"] {
            let applied = apply(&mut table, until, vec![claim_by(name, holder, 2, 10)]);
            let refused = Refusal::Cooldown { holder: None, remaining: Ttl::ZERO };
            assert_eq!(applied.outcomes, [Outcome::Refused(refused)], "{name} at its last moment");
            assert!(!applied.freed.contains(&key(name)), "{name}: a wait would fire");
            assert!(!table.is_free(&key(name)));
        }
        let over = Time::from_nanos(until.as_nanos() + 1);
        assert!(apply(&mut table, over, vec![]).freed.contains(&key(name)), "{name}: its waits fire");
        let applied = apply(&mut table, over, vec![claim(name, "h2", 10)]);
        let [Outcome::Granted(granted)] = &applied.outcomes[..] else { panic!("{applied:?}") };
        assert_eq!(granted.token.epoch(), 6);
    }
}

#[test]
fn restore_ends_grants_and_keeps_pins_and_settings() {
    let mut table = backup();
    let (settings, token) = (table.settings().clone(), table.newest_token().unwrap());
    table.recover(0, Recovery::Restore);
    let lost = table.predict_refusal(table.now(), &Command::Extend { token, ttl: Ttl::from_millis(2_000) });
    let Some(Refusal::Lost { end: Some(end) }) = lost else { panic!("{lost:?}") };
    assert_eq!((end.token, end.why), (token, EndReason::Restored));
    assert_eq!(table.settings(), &settings);
    assert_eq!(table.get(&key("b")).unwrap().pins.len(), 1);
    assert_eq!(table.history(&key("b").namespace, None, 10).len(), HELD.len());
}

#[test]
fn restore_raises_tokens_regardless_of_the_clock() {
    let mut table = backup();
    // Tokens issued after the backup are in the backup's epoch.
    let given_after_the_backup = Token::from_u64(u64::from(table.next_token().epoch()) << 32 | 0xffff_ffff);
    for seconds_since_2020 in [0, 4, 5, 200_000_000, 100] {
        let before = table.next_token();
        table.recover(seconds_since_2020, Recovery::Restore);
        assert!(table.next_token() > before && table.next_token() > given_after_the_backup);
        assert!(table.next_token().epoch() >= seconds_since_2020);
    }
    table.recover(u32::MAX, Recovery::Restore);
    let before = table.next_token();
    table.recover(u32::MAX, Recovery::Restore);
    assert!(table.next_token() >= before, "tokens do not decrease in the last epoch");
}

#[test]
fn recovered_table_round_trips() {
    for how in [Recovery::Restore, Recovery::SoleSurvivor, Recovery::DiscardGrants] {
        let mut table = backup();
        table.recover(9, how);
        let written = bytes(&table);
        let again = Table::thaw(written.iter().cloned().map(Ok)).unwrap();
        assert_eq!(again.check(), Ok(()));
        assert!(bytes(&again) == written, "{how:?}");
    }
}

#[test]
fn discarding_grants_frees_keys_blocked_by_a_restore() {
    let mut table = backup();
    table.recover(0, Recovery::Restore);
    assert!(HELD.iter().all(|(name, _)| !table.is_free(&key(name))));
    let applied = table.recover(0, Recovery::DiscardGrants);
    assert_eq!(applied.freed, HELD.map(|(name, _)| key(name)));
    assert!(HELD.iter().all(|(name, _)| table.is_free(&key(name))));
    assert_eq!(table.check(), Ok(()));
}

#[test]
fn new_term_raises_tokens_and_only_lost_history_renews_grants() {
    for lost in [false, true] {
        let mut table = backup();
        apply(&mut table, Time::from_nanos(101 * SECOND), vec![]);
        let revision = table.revision();
        table.begin_term(900, lost);
        assert_eq!(table.next_token(), Token::from_u64(900 << 32 | 1));
        assert_eq!(table.revision(), if lost { Revision(900 << 22) } else { revision });
        apply(&mut table, Time::from_nanos(103 * SECOND), vec![]);
        assert_eq!(table.is_free(&key("a")), !lost);
    }
}
