//! Decides whether a lease matches a search. This runs for every record, so it allocates only for
//! texts outside ASCII.

use api::wire::{Code, Problem, Search};
use auth::identity::Caller;
use lease::{EndReason, Filter, Jobs, MARKER_INFIX, Quoted, Record, StoredTexts, Time, Ttl};

use crate::service::{parse, rights, search};

/// How long a lease counts as recently lost.
const LOST_WITHIN: Ttl = Ttl::from_millis(60 * 60 * 1_000);

#[derive(Clone, Copy)]
enum State {
    /// Held, pinned or in a cooldown.
    InUse,
    Held,
    Cooldown,
    Pinned,
    Lost,
}

pub(crate) struct Matcher {
    /// The namespace, the prefix, and the leases that the caller may see.
    filter: Filter,
    state: State,
    /// In lower case, like `holder`.
    text: Option<String>,
    holder: Option<String>,
    shows_markers: bool,
    /// A buffer for the text that is being compared.
    lowered: String,
}

impl Matcher {
    pub(crate) fn new(caller: &Caller, search: &Search) -> Result<Matcher, Problem> {
        let filter = parse::filter(search.namespace.as_deref(), search.prefix.as_deref(), None)?;
        let needle = |field, text: &Option<String>| {
            text.as_deref().map(|text| parse::part_of_name(field, text).map(|it| lowercase(&it))).transpose()
        };
        Ok(Matcher {
            // The prefix must stay as it was given, because it selects the level of the tree.
            filter: Filter { prefix: filter.prefix.clone(), ..rights::visible(caller, filter) },
            state: state(search.state.as_deref())?,
            text: needle("text", &search.text)?,
            holder: needle("holder", &search.holder)?,
            shows_markers: search.markers,
            lowered: String::new(),
        })
    }

    pub(crate) fn prefix(&self) -> &str {
        self.filter.prefix.as_deref().unwrap_or_default()
    }

    pub(crate) fn matches(&mut self, record: Record<'_>, jobs: &Jobs, now: Time) -> bool {
        if !has_state(record, self.state, now) {
            return false;
        }
        let StoredTexts { name, holder, .. } = record.texts();
        let mut contains = |text: &str, needle: &str| contains(&mut self.lowered, text, needle);
        search::matches(&self.filter, record.texts())
            && self.holder.as_deref().is_none_or(|needle| contains(holder, needle))
            && self.text.as_deref().is_none_or(|needle| contains(name, needle) || contains(holder, needle))
            && (self.shows_markers || !is_marker(record, jobs))
    }
}

fn state(text: Option<&str>) -> Result<State, Problem> {
    Ok(match text {
        None => State::InUse,
        Some("held") => State::Held,
        Some("cooldown") => State::Cooldown,
        Some("pinned") => State::Pinned,
        Some("lost") => State::Lost,
        Some(other) => {
            let message = format!("state {} is unknown: give held, cooldown, pinned or lost", Quoted(other));
            return Err(Problem::new(Code::BadRequest, message).in_field("state"));
        }
    })
}

fn has_state(record: Record<'_>, state: State, now: Time) -> bool {
    match state {
        State::InUse => record.is_in_use(),
        State::Held => record.is_held(),
        State::Cooldown => record.cooldown_cause().is_some(),
        State::Pinned => record.is_pinned(),
        State::Lost => record.last_end().is_some_and(|end| {
            (end.why == EndReason::Expired || end.why.revoke_reason().is_some())
                && end.at.until(now) <= LOST_WITHIN
        }),
    }
}

/// Whether the lease is named like a marker, and either its job has reports or it marks work as
/// done. An ordinary lease may be called `waiting/for/godot`.
fn is_marker(record: Record<'_>, jobs: &Jobs) -> bool {
    let StoredTexts { namespace, name, .. } = record.texts();
    name.contains(MARKER_INFIX)
        && (record.cooldown_cause() == Some(&EndReason::Released) || jobs.has_marker(namespace, name))
}

fn contains(buffer: &mut String, text: &str, lowercase_needle: &str) -> bool {
    if !text.is_ascii() {
        return lowercase(text).contains(lowercase_needle);
    }
    buffer.clear();
    buffer.push_str(text);
    buffer.make_ascii_lowercase();
    buffer.contains(lowercase_needle)
}

/// Lowers each character by itself, and uses one form of the Greek sigma. Otherwise a part of a
/// word would not match the word.
fn lowercase(text: &str) -> String {
    text.chars().flat_map(char::to_lowercase).map(|letter| if letter == 'ς' { 'σ' } else { letter }).collect()
}
