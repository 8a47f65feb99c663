//! The table and the twin get the same seeded random batches and recoveries. They must agree on
//! outcomes, responses, past revisions and watches. The table is often replaced by its snapshot.

use std::collections::{BTreeSet, VecDeque};

use lease::batches::{Batch, Command, Request};
use lease::keys::*;
use lease::*;

use super::random::Random;
use super::{everything, namespace, put, refusal, txn};
use crate::model::twin::Twin;
use crate::model::twin::keys::named_tokens;
use crate::model::twin::keyspace::is_within;
use crate::snapshot_bytes::{name, sections, thaw, upgrade};

const SPACES: [&str; 2] = ["a", "b"];
/// No random operation reaches this key.
const IDLE_KEY: [u8; 1] = [0];

struct Run {
    random: Random,
    table: Table,
    twin: Twin,
    /// The latest transactions that were decided, each with its response at that time.
    decided: VecDeque<(Txn, Decided, TxnResponse)>,
    /// The last snapshot, and its bytes when it was taken.
    frozen: Option<(FrozenTable, Vec<Vec<u8>>)>,
    /// The cases that have occurred.
    cases: BTreeSet<String>,
}

impl Run {
    fn new(seed: u64) -> Run {
        println!("seed {seed}");
        let (decided, frozen, cases) = Default::default();
        Run { random: Random::new(seed), table: Table::new(0), twin: Twin::new(), decided, frozen, cases }
    }

    fn command(&mut self) -> Command {
        let space = self.random.pick(&["a", "a", "a", "b"]);
        let live = self.twin.leases.values().filter_map(|lease| Some(lease.grant.as_ref()?.token));
        let other = self.twin.next_token.saturating_sub(self.random.below(8) as u64);
        self.random.tokens = live.chain([Token::from_u64(other)]).collect();
        self.random.revision = self.table.keyspace(&namespace(space)).revision();
        let random = &mut self.random;
        let (token, key) = (random.token(), name(&format!("{space}{}", random.below(3))));
        let ttl = Ttl::from_millis(random.pick(&[1_000, 3_000]));
        let (holder, instance) = (Holder::parse("h").unwrap(), Instance(1));
        let to = Successor {
            holder: holder.clone(),
            instance,
            ttl,
            confirm: CONFIRM_MIN,
            options: GrantOptions::default(),
        };
        let (entity, why) = (Entity::parse("e").unwrap(), Reason::parse("why").unwrap());
        match random.below(30) {
            _ if self.twin.floor == 0 && random.one_in(3) => {
                upgrade(self.twin.settings.version, random.pick(&[KEYS_SINCE, RECLAIM_SINCE]))
            }
            0..6 => {
                let seq = Seq(self.twin.revision + 1);
                Command::Claim(Claim {
                    key,
                    holder,
                    instance,
                    seq,
                    ttl,
                    value: None,
                    options: GrantOptions::default(),
                })
            }
            6 | 7 => Command::Extend { token, ttl },
            8 => Command::Release { token },
            9 => Command::Transfer { token, to },
            10 => {
                let when = random.pick(&[RevokeWhen::AtDeadline, RevokeWhen::Now]);
                Command::Revoke { token, why, when, heir: random.one_in(2).then_some(to) }
            }
            11 => Command::Pin { key, entity, why },
            12 | 13 => Command::Unpin { key, entity },
            28 | 29 if self.twin.settings.cluster_version >= RECLAIM_SINCE => {
                let revision = random.revision - random.pick(&[0, 0, 1]);
                Command::Reclaim(Unused::Keyspace { namespace: namespace(space), revision })
            }
            case => Command::Txn(random.txn(&namespace(space), case > 14)),
        }
    }

    fn random_batch(&mut self) {
        let commands = (0..self.random.pick(&[0, 1, 1, 1, 4])).map(|_| self.command()).collect();
        self.apply(commands);
    }

    fn apply(&mut self, commands: Vec<Command>) {
        let stamp = self.twin.now.after(Ttl::from_millis(self.random.pick(&[0, 0, 100, 500])));
        let requests = commands.into_iter().map(|command| Request::new(None, command)).collect();
        let batch = Batch::new(1, stamp, self.random.pick(&[0, 0, 1, SWEEP_MAX]), requests);
        let prediction = self.predict(&batch);
        let keyspaces = self.table.keyspaces().count();
        let applied = self.table.apply_batch(1, &batch);
        if self.table.keyspaces().count() < keyspaces {
            self.cases.insert("keyspace reclaimed".to_owned());
        }
        self.twin.apply(1, &batch);
        assert_eq!(applied, self.twin.last, "{batch:?}");
        if let Some(predicted) = prediction {
            assert_eq!(predicted.as_ref(), refusal(&applied.outcomes[0]), "the dry run of {batch:?}");
        }
        self.note_ends(&applied);
        let mut responses = self.twin.responses.clone().into_iter();
        for (request, outcome) in batch.requests.into_iter().zip(applied.outcomes) {
            let Command::Txn(txn) = request.command else { continue };
            let decided = match outcome {
                Outcome::Written { revision } => Decided::Written(revision),
                Outcome::Refused(Refusal::Unchanged { revision }) => Decided::Unchanged(revision),
                other => {
                    self.cases.insert(format!("{other:?}"));
                    continue;
                }
            };
            // A later response to a read can differ, because its revision may leave the history.
            if let (Ok(response), true) = (responses.next().unwrap(), txn.writes()) {
                self.decided.push_front((txn, decided, response));
            }
        }
        self.decided.truncate(8);
    }

    /// The result of the dry run, if it must equal that of the batch's first command.
    fn predict(&mut self, batch: &Batch) -> Option<Option<Refusal>> {
        let command = &batch.requests.first().filter(|_| batch.sweep == 0)?.command;
        let predicted = self.table.predict_refusal(batch.stamp, command);
        let is_overdue = |token: &Token| {
            let due = self.twin.grant_of(*token).and_then(|(key, _)| self.twin.leases[key].due());
            due.is_some_and(|(at, _)| at < batch.stamp)
        };
        if let Command::Txn(txn) = command
            && self.twin.floor > 0
            && named_tokens(txn.branch()).iter().any(is_overdue)
        {
            assert_eq!(predicted, None, "only a log entry can end the grant that {txn:?} names");
            self.cases.insert("overdue grant named".to_owned());
            return None;
        }
        Some(predicted)
    }

    fn note_ends(&mut self, applied: &BatchResult) {
        let deleted = applied.changed_keys.iter().filter(|(_, change)| change.after.is_none());
        let tokens: Vec<_> =
            deleted.filter_map(|(_, change)| Some(change.before.as_ref()?.lease?.token)).collect();
        for event in &applied.events {
            if let EventKind::Ended { end, .. } = &event.what
                && tokens.contains(&end.token)
            {
                let why = format!("{:?}", end.why);
                self.cases.insert(format!("keys {}", why.split('(').next().unwrap()));
            }
        }
    }

    fn recover(&mut self) {
        let how = self.random.pick(&[Recovery::Restore, Recovery::SoleSurvivor, Recovery::DiscardGrants]);
        let epoch = self.random.pick(&[0, 7, 200_000_000]);
        let applied = self.table.recover(epoch, how);
        self.twin.recover(epoch, how);
        assert_eq!(applied, self.twin.last, "{how:?}");
        self.note_ends(&applied);
        if applied.events.iter().any(|event| matches!(event.what, EventKind::Ending { .. })) {
            self.cases.insert("keys kept by a restore".to_owned());
        }
    }

    fn take_snapshot(&mut self) {
        let bytes = sections(&self.table);
        if let Some((frozen, bytes)) = self.frozen.take() {
            assert!(frozen.sections().eq(bytes), "a frozen table changed");
        }
        self.table = thaw(&bytes).unwrap();
        assert!(sections(&self.table) == bytes, "a loaded table encodes differently");
        self.frozen = Some((self.table.freeze(), bytes));
    }

    fn compare(&mut self) {
        assert_eq!(self.table.check(), Ok(()));
        assert!(self.table.keyspaces().map(|(namespace, _)| namespace).eq(self.twin.keyspaces.keys()));
        for (key, lease) in &self.twin.leases {
            assert_eq!(self.table.get(key).and_then(|view| view.grant), lease.grant);
            let Some(grant) = &lease.grant else { continue };
            let keys: Vec<_> = self.table.keyspace(&key.namespace).keys_of(grant.token).cloned().collect();
            assert_eq!(keys, self.twin.keys_of(&key.namespace, grant.token));
        }
        for (txn, decided, response) in &self.decided {
            let is_kept = decided.revision() >= self.table.keyspace(txn.namespace()).first();
            let expected = if is_kept { Ok(response) } else { Err(&KeyError::Compacted) };
            assert_eq!(self.table.txn_response(txn, *decided).as_ref(), expected, "{txn:?}");
        }
        for space in SPACES {
            self.compare_reads(space);
            self.compare_watch(&namespace(space));
        }
    }

    fn compare_reads(&mut self, space: &str) {
        let namespace = namespace(space);
        let view = self.table.keyspace(&namespace);
        self.twin.with_keyspace(&namespace, |twin| {
            let bytes = twin.newest().values().map(|entry| entry.key.len() + entry.value.len()).sum();
            assert_eq!((view.revision(), view.first()), (twin.revision(), twin.first()));
            assert_eq!((view.len(), view.bytes()), (twin.newest().len(), bytes));
            self.random.revision = self.random.pick(&[view.revision(), view.first() + 2]);
            let all = txn(space, vec![Operation::Range { keys: everything(), revision: 0 }]);
            for txn in [all, self.random.txn(&namespace, false)] {
                let expected = twin.evaluate(&txn, &|_| false).map(|(response, _)| response);
                assert_eq!(self.table.read_keys(&txn), expected, "{txn:?}");
                self.cases.extend(expected.err().map(|error| format!("read: {error:?}")));
            }
        });
    }

    /// Reads all pages of a random watch.
    fn compare_watch(&mut self, namespace: &Namespace) {
        let keys = if self.random.one_in(8) { KeyRange::one(IDLE_KEY) } else { self.random.keys() };
        let (start, limit) = (self.random.near_revision(), self.random.pick(&[1, 3, usize::MAX]));
        let view = self.table.keyspace(namespace);
        self.twin.with_keyspace(namespace, |twin| {
            let is_unchanged = || {
                let entry = twin.at(twin.floor.max(view.first() - 1)).get(&keys.key);
                keys.end.is_empty() && entry.is_some_and(|entry| entry.mod_revision < start)
            };
            if start < view.first() {
                let mut written = twin.newest().values().map(|entry| entry.mod_revision);
                let has_survived =
                    written.any(|at| start <= at && at < twin.floor && at >> 22 == start >> 22);
                let is_kept = (start > twin.floor || has_survived) && is_unchanged();
                self.cases
                    .insert(if is_kept { "watch of an unchanged key" } else { "watch compacted" }.to_owned());
                if !is_kept {
                    return assert_eq!(view.changes(&keys, start, limit), None, "{keys:?} from {start}");
                }
            }
            let mut next = start;
            while next <= twin.revision() {
                let page = view.changes(&keys, next, limit).unwrap();
                assert!(next < page.next && page.next <= twin.revision() + 1, "{next}: {page:?}");
                let is_due =
                    |it: &&KeyChange| (next..page.next).contains(&it.revision) && is_within(&keys, &it.key);
                assert!(page.changes.iter().eq(twin.changes.iter().filter(is_due)), "{keys:?} from {next}");
                next = page.next;
            }
            assert_eq!(view.changes(&keys, next, limit), Some(ChangePage { changes: Vec::new(), next }));
        });
    }
}

fn require_cases(seen: &BTreeSet<String>, cases: &[&str]) {
    for case in cases {
        assert!(seen.contains(*case), "no run had the case {case:?}, only {seen:#?}");
    }
}

#[test]
fn keys_match_the_reference_model() {
    let mut seen = BTreeSet::new();
    for seed in 0..100 {
        let mut run = Run::new(seed);
        for _ in 0..200 {
            match run.random.below(60) {
                0 => run.recover(),
                1..5 => run.take_snapshot(),
                _ => run.random_batch(),
            }
            run.compare();
        }
        seen.extend(run.cases);
    }
    let ends =
        ["Expired", "Unconfirmed", "Released", "Transferred", "Revoked", "Restored", "kept by a restore"];
    require_cases(&seen, &ends.map(|why| format!("keys {why}")).each_ref().map(String::as_str));
    require_cases(
        &seen,
        &["Refused(Keys(LeaseNotFound))", "Refused(Keys(KeyNotFound))", "overdue grant named"],
    );
    require_cases(&seen, &["Refused(ClusterVersion { needed: 7, current: 0 })"]);
    require_cases(
        &seen,
        &["read: Compacted", "read: FutureRevision", "watch compacted", "keyspace reclaimed"],
    );
}

#[test]
fn trimmed_history_matches_the_reference_model() {
    let mut run = Run::new(0);
    let write = |operation| Command::Txn(txn("a", vec![operation]));
    run.apply(vec![upgrade(0, KEYS_SINCE), write(put(IDLE_KEY, *b"", PutLease::None))]);
    let large: Bytes = vec![7; 60_000].into();
    for turn in 1..=600 {
        run.apply(vec![write(put([1], large.clone(), PutLease::None))]);
        run.random_batch();
        if turn % 400 == 0 {
            run.take_snapshot();
        }
        run.compare();
    }
    assert!(run.table.keyspace(&namespace("a")).first() > run.twin.floor + 300);
    require_cases(&run.cases, &["read: Compacted", "watch compacted", "watch of an unchanged key"]);
}
