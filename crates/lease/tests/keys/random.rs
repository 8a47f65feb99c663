//! Seeded random transactions on a few keys, which include the edge cases of ranges.

use lease::keys::*;
use lease::{Namespace, Token};

const KEYS: [&[u8]; 6] = [b"a", b"a\0", b"ab", b"b", b"c", b"\xff"];
const VALUES: [&[u8]; 3] = [b"", b"1", b"\xff2"];

pub(crate) struct Random {
    /// The state of a xorshift generator. It is never zero.
    state: u64,
    /// Compares and ranges name revisions around this one.
    pub(super) revision: i64,
    /// The grants that commands name. There is at least one.
    pub(super) tokens: Vec<Token>,
}

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        let state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) << 1 | 1;
        Random { state, revision: 1, tokens: vec![Token::from_u64(seed)] }
    }

    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.state ^= self.state << 13;
        self.state ^= self.state >> 7;
        self.state ^= self.state << 17;
        (self.state >> 32) as usize % limit
    }

    pub(super) fn one_in(&mut self, cases: usize) -> bool {
        self.below(cases) == 0
    }

    pub(super) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    pub(super) fn token(&mut self) -> Token {
        let at = self.below(self.tokens.len());
        self.tokens[at]
    }

    pub(super) fn near_revision(&mut self) -> i64 {
        self.revision + 1 - self.below(6) as i64
    }

    /// One key, or a range that may be endless, empty or reversed.
    pub(super) fn keys(&mut self) -> KeyRange {
        let end: &[u8] = match self.below(6) {
            0 => b"\0",
            1 | 2 => self.pick(&KEYS),
            _ => b"",
        };
        KeyRange { key: self.pick(&KEYS).into(), end: end.into() }
    }

    /// A valid transaction. Unless it `may_write`, it may read past revisions.
    pub(crate) fn txn(&mut self, namespace: &Namespace, may_write: bool) -> Txn {
        loop {
            match Txn::new(namespace.clone(), self.branch(3, may_write)) {
                Err(InvalidTxn::DuplicateKey) => {}
                txn => return txn.unwrap(),
            }
        }
    }

    fn branch(&mut self, levels: usize, may_write: bool) -> Branch {
        let compares = (0..self.pick(&[0, 1, 1, 2])).map(|_| self.compare()).collect();
        let mut operations = || (0..self.below(4)).map(|_| self.operation(levels, may_write)).collect();
        Branch { compares, success: operations(), failure: operations() }
    }

    fn compare(&mut self) -> Compare {
        let revision = if self.one_in(3) { 0 } else { self.near_revision() };
        let target = match self.below(5) {
            0 => Target::Version(self.below(3) as i64),
            1 => Target::Create(revision),
            2 => Target::Mod(revision),
            3 => Target::Value(self.pick(&VALUES).into()),
            _ => Target::Lease(self.pick(&[-1, 0, 1])),
        };
        let relation = self.pick(&[Relation::Equal, Relation::Greater, Relation::Less, Relation::NotEqual]);
        Compare { keys: self.keys(), relation, target }
    }

    fn operation(&mut self, levels: usize, may_write: bool) -> Operation {
        match self.below(10) {
            0 if levels > 1 => Operation::Branch(self.branch(levels - 1, may_write)),
            1 if may_write => Operation::Delete(self.keys()),
            2..8 if may_write => self.put(),
            2..8 => Operation::Range { keys: self.keys(), revision: self.near_revision() },
            _ => Operation::Range { keys: self.keys(), revision: self.pick(&[0, -1]) },
        }
    }

    fn put(&mut self) -> Operation {
        let lease = match self.below(8) {
            0 => PutLease::Keep,
            1..5 => PutLease::Grant(LeaseRef { id: self.pick(&[-1, 1]), token: self.token() }),
            _ => PutLease::None,
        };
        let value = (!self.one_in(8)).then(|| self.pick(&VALUES).into());
        Operation::Put { key: self.pick(&KEYS).into(), value, lease }
    }
}
