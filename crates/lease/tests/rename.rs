//! Random renames among other commands. The judge knows only what the clients were granted.
// promise:one-believer

use lease::batches::{Batch, Command, Request};
use lease::*;
use proptest::prelude::*;
use proptest::test_runner::Config;

use crate::snapshot_bytes::{name, upgrade};

/// The first letter is the namespace.
const KEYS: [&str; 4] = ["a1", "a2", "b1", "b2"];

/// A client may act on the lease `key` until `deadline`.
struct Belief {
    key: Key,
    token: Token,
    deadline: Time,
}

fn command(kind: u8, key: Key, other: Key, number: u64, seq: u64) -> Command {
    let holder = Holder::parse(["h1", "h2"][number as usize % 2]).unwrap();
    let (token, ttl) = (Token::from_u64(number), Ttl::from_millis(1_000 * number));
    match kind {
        0..3 => Command::Claim(Claim {
            key,
            holder,
            instance: Instance(seq),
            seq: Seq(1),
            ttl,
            value: None,
            options: GrantOptions::default(),
        }),
        3 => Command::Release { token },
        4 => Command::ReleaseWithCooldown { token, cooldown: ttl },
        5 => Command::Pin {
            key,
            entity: Entity::parse(holder.as_str()).unwrap(),
            why: Reason::parse("").unwrap(),
        },
        _ => {
            let spellings = vec![(holder, Holder::parse("h1").unwrap())];
            Command::Rename(Box::new(Rename { from: key, to: other, spellings }))
        }
    }
}

fn execute(table: &mut Table, now: Time, command: Command) -> Outcome {
    let batch = Batch::new(1, now, 1, vec![Request::new(None, command)]);
    table.apply_batch(1, &batch).outcomes.remove(0)
}

proptest! {
    #![proptest_config(Config { cases: 500, failure_persistence: None, ..Config::default() })]

    #[test]
    fn renames_keep_the_invariants_and_every_belief(
        history_max in 0..5_u32,
        steps in proptest::collection::vec((0..8_u8, 0..4_usize, 0..4_usize, 1..9_u64, 0..1_500_u64), 0..40),
    ) {
        let (mut table, mut now) = (Table::new(0), Time::ZERO);
        execute(&mut table, now, upgrade(0, RENAME_SINCE));
        let limits = NamespaceSettings { cooldown: Ttl::from_millis(3_000), history_max, ..Default::default() };
        let changes = vec![Change::Namespace(name("a").namespace, Some(limits))];
        execute(&mut table, now, Command::Set { version: 1, changes });
        let mut beliefs: Vec<Belief> = Vec::new();
        for (seq, (kind, key, other, number, pause_ms)) in (1..).zip(steps) {
            now = now.after(Ttl::from_millis(pause_ms));
            beliefs.retain(|belief| belief.deadline >= now);
            let command = command(kind, name(KEYS[key]), name(KEYS[other]), number, seq);
            match (&command, execute(&mut table, now, command.clone())) {
                (Command::Claim(claim), Outcome::Granted(grant)) => {
                    prop_assert!(beliefs.iter().all(|belief| belief.key != claim.key), "two believers");
                    beliefs.push(Belief { key: claim.key.clone(), token: grant.token, deadline: grant.deadline });
                }
                (_, Outcome::Released { token }) => beliefs.retain(|belief| belief.token != token),
                (Command::Rename(rename), outcome) => {
                    prop_assert_eq!(outcome, Outcome::Done);
                    for belief in beliefs.iter_mut().filter(|belief| belief.key == rename.from) {
                        belief.key = rename.to.clone();
                    }
                    prop_assert!(rename.from == rename.to || table.get(&rename.from).is_none());
                }
                _ => {}
            }
            prop_assert_eq!(table.check(), Ok(()));
            let sections: Vec<_> = table.freeze().sections().collect();
            let thawed = Table::thaw(sections.iter().cloned().map(Ok)).unwrap();
            prop_assert!(thawed.freeze().sections().eq(sections));
        }
    }
}
