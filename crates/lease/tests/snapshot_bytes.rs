//! Tests the encoding of snapshots. Valid bytes round-trip. Corrupt bytes are either rejected or
//! *canonical*: they decode to a valid table that encodes to exactly those bytes.

use lease::batches::{Batch, Command, Request};
use lease::*;

use crate::job_records::with_record;
use crate::jobs::attempt;
use crate::keys::{exercise, with_keys};

pub(crate) fn name(text: &str) -> Key {
    Key { namespace: Namespace::parse(&text[..1]).unwrap(), name: Name::parse(text).unwrap() }
}

pub(crate) fn apply(table: &mut Table, stamp_s: u64, commands: Vec<Command>) {
    let requests = commands.into_iter().map(|command| Request::new(None, command)).collect();
    table.apply_batch(1, &Batch::new(1, Time::from_nanos(stamp_s * 1_000_000_000), SWEEP_MAX, requests));
}

pub(crate) fn claimed(text: &str, ttl_s: u64) -> Command {
    Command::Claim(Claim {
        key: name(text),
        holder: Holder::parse("h1").unwrap(),
        instance: Instance(7),
        seq: Seq(1),
        ttl: Ttl::from_millis(ttl_s * 1_000),
        value: Some(Value::parse("host1").unwrap()),
        options: GrantOptions::default(),
    })
}

pub(crate) fn upgrade(version: u64, to: u32) -> Command {
    Command::Set { version, changes: vec![Change::ClusterVersion(to)] }
}

/// A table with one of everything that a snapshot can hold.
pub(crate) fn rich() -> Table {
    let mut table = Table::new(3);
    let limits = NamespaceSettings {
        cooldown: Ttl::from_millis(60_000),
        history_max: 3,
        ..NamespaceSettings::default()
    };
    let change = Change::Namespace(Namespace::parse("a").unwrap(), Some(limits));
    apply(&mut table, 0, vec![Command::Set { version: 0, changes: vec![change] }]);
    apply(&mut table, 0, ["a1", "a2", "a3", "b1", "b2"].map(|text| claimed(text, 10)).to_vec());
    let token = |n: u64| Token::from_u64(3 << 32 | n);
    let heir = Successor {
        holder: Holder::parse("h2").unwrap(),
        instance: Instance(9),
        ttl: Ttl::from_millis(5_000),
        confirm: Ttl::from_millis(2_000),
        options: GrantOptions::default(),
    };
    let why = Reason::parse("upgrade").unwrap();
    let pin = |text| Command::Pin {
        key: name(text),
        entity: Entity::parse("machine-0").unwrap(),
        why: why.clone(),
    };
    let revoke = Command::Revoke {
        token: token(2),
        why: why.clone(),
        when: RevokeWhen::AtDeadline,
        heir: Some(heir.clone()),
    };
    apply(
        &mut table,
        1,
        vec![pin("a1"), pin("c9"), revoke, Command::Transfer { token: token(4), to: heir.clone() }],
    );
    apply(
        &mut table,
        2,
        vec![Command::Release { token: token(5) }, Command::Transfer { token: token(6), to: heir }],
    );
    apply(&mut table, 11, vec![]);
    let done = Command::ReleaseWithCooldown { token: table.next_token(), cooldown: Ttl::from_millis(9) };
    apply(
        &mut table,
        11,
        vec![upgrade(1, CLUSTER_VERSION_KNOWN), claimed("b3", 10), done, claimed("b4", 10)],
    );
    table
}

/// Adds two jobs, of which one has two attempts.
fn with_jobs(mut table: Table) -> Table {
    for (job, outcome) in [("a7", Some(AttemptOutcome::Succeeded)), ("a7", None), ("b7", None)] {
        attempt(&mut table, job, outcome);
    }
    table
}

pub(crate) fn sections(table: &Table) -> Vec<Vec<u8>> {
    table.freeze().sections().collect()
}

pub(crate) fn thaw(sections: &[Vec<u8>]) -> Result<Table, DecodeError> {
    Table::thaw(sections.iter().cloned().map(Ok))
}

/// Replaces each byte of a snapshot, in turn, with each value that `damages` returns for it.
fn damage(damages: fn(u8) -> Vec<u8>) {
    let good = sections(&with_keys(with_record(with_jobs(rich()))));
    assert_eq!(sections(&thaw(&good).unwrap()), good);
    for (section, at) in
        good.iter().enumerate().flat_map(|(n, bytes)| (0..bytes.len()).map(move |at| (n, at)))
    {
        for with in damages(good[section][at]) {
            let mut bad = good.clone();
            bad[section][at] = with;
            if let Ok(table) = thaw(&bad) {
                assert_eq!(table.check(), Ok(()), "section {section}, byte {at}");
                assert!(sections(&table) == bad, "section {section}, byte {at}: read as something else");
                exercise(table);
            }
        }
    }
}

#[test]
fn snapshot_with_colliding_numbers_is_rejected_or_canonical() {
    // Small values make slots, tokens, counts and namespace numbers collide.
    damage(|byte| if (1..=12).contains(&byte) { (0..=12).collect() } else { Vec::new() });
}

#[test]
fn missing_or_duplicate_section_is_rejected() {
    let good = sections(&with_keys(rich()));
    for at in 0..good.len() {
        let mut less = good.clone();
        less.remove(at);
        assert!(thaw(&less).is_err(), "without section {at}");
        let mut more = good.clone();
        more.insert(at, good[at].clone());
        assert!(thaw(&more).is_err(), "with section {at} twice");
        let mut cut = good.clone();
        cut[at].pop();
        assert!(thaw(&cut).is_err(), "with section {at} cut short");
    }
    assert!(thaw(&[]).is_err());
}

#[test]
fn newer_snapshot_version_is_rejected() {
    let good = sections(&with_keys(rich()));
    for at in 0..good.len() {
        let mut newer = good.clone();
        let known = newer[at][1];
        newer[at][1] += 1;
        let error = thaw(&newer).unwrap_err();
        assert_eq!((error.offset, error.newer), (1, Some((known + 1, known))));
        assert!(error.to_string().ends_with("upgrade this program"));
    }
}

#[test]
fn a_large_table_makes_sections_of_at_most_256_kib() {
    let mut table = Table::new(0);
    for first in (0..20_000).step_by(500) {
        apply(
            &mut table,
            1,
            (first..first + 500).map(|n| claimed(&format!("lease-{n:025}"), 3_600)).collect(),
        );
    }
    let written = sections(&table);
    assert!(written.len() > 6, "{} sections", written.len());
    assert!(written.iter().all(|section| section.len() <= 256 * 1024));
    let restored = thaw(&written).unwrap();
    assert_eq!(restored.count(&Filter::default()), 20_000);
    assert!(sections(&restored) == written);
}

mod slow {
    use super::*;

    #[test]
    fn snapshot_with_flipped_bits_is_rejected_or_canonical() {
        damage(|byte| [1, 16, 128, 255].map(|bits| byte ^ bits).to_vec());
    }
}
