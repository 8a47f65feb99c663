//! All members agree on the leader of a term. Proposals are fenced by term, so a term must have at
//! most one leader.

use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct OneLeader {
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
}

impl OneLeader {
    /// Records a member's view of the leader of `term`. Returns true for the first report of that
    /// term.
    pub(crate) fn known(&mut self, member: u64, term: u64, leader: u64) -> Result<bool, String> {
        match self.leaders.insert(term, leader) {
            None => Ok(true),
            Some(other) if other == leader => Ok(false),
            Some(other) => Err(format!(
                "m{member} reports m{leader} as the leader of term {term}, but m{other} was reported \
                 earlier"
            )),
        }
    }
}
