//! The search for leases by parts of their names and holders, as a list or as one level of a tree.
//!
//! A search reads each record once, on the scan thread and in a view of the table. It keeps only
//! the rows of one page, so its memory does not depend on the number of matches.

mod matcher;

use std::collections::BTreeMap;

use api::calls::Reply;
use api::wire::{Folder, Problem, Search, SearchPage, SearchRow};
use lease::{Key, Record, Records, slot_number};
use replica::Reading;

use self::matcher::Matcher;
use crate::identity::Caller;
use crate::service::replies::convert::lease_of;
use crate::service::replies::page;
use crate::service::search::Found;
use crate::service::{CallResult, Responder, Service};

/// The most rows on a page whose leases could have the longest values and pins.
const ROWS_MAX: usize = lease::PAGE_BYTES_MAX / (lease::LEASE_JSON_BYTES_MAX + 1_000);

/// A validated search.
struct Query {
    matcher: Matcher,
    is_tree: bool,
    after: Option<Key>,
    limit: usize,
}

enum Row<'a> {
    Lease(Record<'a>),
    Folder { leases: u64, held: u64, has_only_slots: bool, holds_first_slot: bool },
}

impl Service {
    pub(in crate::service) fn find(&self, caller: &Caller, search: &Search, responder: impl Responder) {
        match Query::new(caller, search) {
            Ok(query) => self.search(
                search.stale,
                responder,
                move |table| {
                    let (records, jobs) = (table.records(), table.jobs().clone());
                    let at = Reading { revision: table.revision(), now: table.now() };
                    Found::Later(Box::new(move || query.run(&records, &jobs, at)))
                },
                |page, _| CallResult::Reply(Reply::Rows(page)),
            ),
            Err(problem) => responder.reject(problem),
        }
    }
}

impl Query {
    fn new(caller: &Caller, search: &Search) -> Result<Query, Problem> {
        Ok(Query {
            matcher: Matcher::new(caller, search)?,
            is_tree: search.tree,
            after: search.after.as_deref().map(page::parse).transpose()?,
            limit: page::limit(search.limit)?.min(ROWS_MAX),
        })
    }

    fn run(mut self, records: &Records, jobs: &lease::Jobs, at: Reading) -> SearchPage {
        let after = self.after.as_ref().map(|key| (key.namespace.as_str(), key.name.as_str()));
        // One extra row shows whether there is a next page.
        let mut rows: BTreeMap<(&str, &str), Row<'_>> = BTreeMap::new();
        let mut matches = 0;
        for record in records.all() {
            if !self.matcher.matches(record, jobs, at.now) {
                continue;
            }
            matches += 1;
            let texts = record.texts();
            let folder = if self.is_tree { split_folder(texts.name, self.matcher.prefix()) } else { None };
            let key = (texts.namespace.as_str(), folder.map_or(texts.name, |(folder, _)| folder));
            // A row that falls off the page never returns, so the counts of folders are complete.
            let is_beyond =
                rows.len() > self.limit && rows.last_key_value().is_some_and(|(last, _)| key > *last);
            if is_beyond || Some(key) <= after {
                continue;
            }
            match folder {
                Some((_, rest)) => rows.entry(key).or_insert(Row::EMPTY_FOLDER).add(record, rest),
                None => drop(rows.insert(key, Row::Lease(record))),
            }
            if rows.len() > self.limit + 1 {
                rows.pop_last();
            }
        }
        let next = rows.keys().nth(self.limit - 1).filter(|_| rows.len() > self.limit);
        let next = next.map(|(namespace, name)| page::cursor_of(namespace, name));
        let rows = rows.into_iter().take(self.limit).map(|(key, row)| row.convert(key, at)).collect();
        SearchPage { rows, matches, next, revision: at.revision.0, stale: None }
    }
}

/// Splits `name` behind the first `/` that follows `prefix`.
fn split_folder<'a>(name: &'a str, prefix: &str) -> Option<(&'a str, &'a str)> {
    let slash = name.strip_prefix(prefix)?.bytes().position(|byte| byte == b'/')?;
    Some(name.split_at(prefix.len() + slash + 1))
}

impl Row<'_> {
    const EMPTY_FOLDER: Self =
        Row::Folder { leases: 0, held: 0, has_only_slots: true, holds_first_slot: false };

    /// Counts a lease of this folder. `rest` is its name without the folder's.
    fn add(&mut self, record: Record<'_>, rest: &str) {
        if let Row::Folder { leases, held, has_only_slots, holds_first_slot } = self {
            *leases += 1;
            *held += u64::from(record.is_held());
            *has_only_slots = *has_only_slots && slot_number(rest).is_some();
            *holds_first_slot |= rest == "0" && record.is_held();
        }
    }

    fn convert(self, (namespace, name): (&str, &str), at: Reading) -> SearchRow {
        let (lease, folder) = match self {
            Row::Lease(record) => (Some(lease_of(record.view(), at)), None),
            Row::Folder { leases, held, has_only_slots, holds_first_slot } => {
                (None, Some(Folder { leases, held, pool: has_only_slots && holds_first_slot }))
            }
        };
        SearchRow { namespace: namespace.to_owned(), name: name.to_owned(), lease, folder }
    }
}
