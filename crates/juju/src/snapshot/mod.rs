//! Reads and writes the lease snapshots of Juju 2.5 to 2.9 (YAML, version 1).
//!
//! ```text
//!   version: 1
//!   entries:
//!     ? namespace: application-leadership          ──▶ Key
//!       model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
//!       lease: mysql
//!     : holder: mysql/0                            ──▶ Entry
//!       start: 0001-01-01T00:00:10Z
//!       duration: 1m0s
//!   pinned:
//!     ? …: - machine-0
//!   global-time: 0001-01-01T00:00:30Z              Juju's lease clock, which starts in the year 1
//! ```
//!
//! A wrong version or missing entries are rejected with Juju's messages. Unlike Juju, the reader
//! also rejects unknown and duplicate keys, and reports their line.

mod meta;
mod moment;
mod plan;
mod stream;
mod yaml;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use input::duration::GoDuration;

use crate::JujuNamespace;
use crate::yaml_text::YamlText;
use yaml::{Kind, Node, invalid};

pub use meta::{InvalidMeta, Meta, StateDigest};
pub use moment::Moment;
pub use plan::{Import, LeaseImport};
pub use stream::SnapshotStream;

pub use yaml::InvalidYaml;

/// The version that is read and written.
const VERSION: &str = "1";
/// The maximum size of a snapshot, enough for several hundred thousand leases.
pub const SNAPSHOT_BYTES_MAX: usize = 64 * 1024 * 1024;

/// All leases and pins at one point in time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// The held leases.
    pub entries: BTreeMap<Key, Entry>,
    /// The entities that pin each lease, whether it is held or not.
    pub pinned: BTreeMap<Key, BTreeSet<String>>,
    /// The lease clock when the snapshot was taken.
    pub global_time: Moment,
}

/// A lease's key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// `application-leadership` or `singular-controller`.
    pub namespace: String,
    /// The model's uuid.
    pub model: String,
    /// The application's name, or the UUID of a model or controller.
    pub lease: String,
}

/// A lease that is held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The holder's name.
    pub holder: String,
    /// The time of the claim or last extend.
    pub start: Moment,
    /// The duration from `start`.
    pub duration: GoDuration,
}

/// Why a snapshot is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSnapshot {
    /// The version is not supported.
    #[error("snapshot version {} not valid", api::rules::EscapedText(_0))]
    Version(String),
    /// `entries` is missing. Restoring such a snapshot would drop every lease.
    #[error("nil entries not valid")]
    NoEntries,
    /// The size exceeds [`SNAPSHOT_BYTES_MAX`].
    #[error("it has {0} bytes, and the limit is {SNAPSHOT_BYTES_MAX}: is it a snapshot of Juju's leases?")]
    TooLong(usize),
    /// A line is invalid.
    #[error(transparent)]
    Line(#[from] InvalidYaml),
}

impl Snapshot {
    /// Parses a snapshot.
    ///
    /// # Errors
    /// The snapshot is invalid.
    pub fn read(text: &str) -> Result<Snapshot, InvalidSnapshot> {
        if text.len() > SNAPSHOT_BYTES_MAX {
            return Err(InvalidSnapshot::TooLong(text.len()));
        }
        if text.trim().is_empty() {
            return Ok(invalid(1, "the file is empty")?);
        }
        let document = yaml::read(text)?;
        let mut fields = Fields::of(&document, &["version", "entries", "pinned", "global-time"])?;
        // Check the version first, because it determines the meaning of the other fields.
        match fields.take("version").map(text_of).transpose()? {
            Some(VERSION) => {}
            other => return Err(InvalidSnapshot::Version(other.unwrap_or("0").to_owned())),
        }
        let entries = fields.take("entries").filter(|node| node.kind != Kind::Null);
        let entries = entries.ok_or(InvalidSnapshot::NoEntries)?;
        let pinned = fields.take("pinned").filter(|node| node.kind != Kind::Null);
        let global_time = moment(fields.need("global-time")?)?;
        Ok(Snapshot {
            entries: keyed(entries, entry)?,
            pinned: pinned.map_or(Ok(BTreeMap::new()), |pinned| keyed(pinned, entities))?,
            global_time,
        })
    }
}

/// A mapping's values by field name.
struct Fields<'a> {
    line: usize,
    fields: BTreeMap<&'a str, &'a Node>,
}

impl<'a> Fields<'a> {
    fn of(node: &'a Node, known: &[&str]) -> Result<Fields<'a>, InvalidYaml> {
        let mut fields = BTreeMap::new();
        for (key, value) in map_of(node)? {
            let word = text_of(key)?;
            // Never quote arbitrary text: the user may have named a secret file by mistake.
            if !word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
                return invalid(key.line, "expected a field name");
            }
            if !known.contains(&word) {
                return invalid(
                    key.line,
                    format!(
                        "unknown field {}; expected one of {}",
                        api::rules::Quoted(word),
                        known.join(", ")
                    ),
                );
            }
            if fields.insert(word, value).is_some() {
                return invalid(key.line, format!("{word} appears twice"));
            }
        }
        Ok(Fields { line: node.line, fields })
    }

    fn take(&mut self, word: &str) -> Option<&'a Node> {
        self.fields.remove(word)
    }

    fn need(&mut self, word: &str) -> Result<&'a Node, InvalidYaml> {
        self.take(word).map_or_else(|| invalid(self.line, format!("{word} is missing")), Ok)
    }
}

/// Parses a mapping with unique lease keys.
fn keyed<T>(
    node: &Node,
    read: impl Fn(&Node) -> Result<T, InvalidYaml>,
) -> Result<BTreeMap<Key, T>, InvalidYaml> {
    let mut all = BTreeMap::new();
    for (key, value) in map_of(node)? {
        let at = key.line;
        let key = read_key(key)?;
        if all.contains_key(&key) {
            return invalid(at, format!("the lease {} appears twice", key.lease));
        }
        all.insert(key, read(value)?);
    }
    Ok(all)
}

fn read_key(node: &Node) -> Result<Key, InvalidYaml> {
    let mut fields = Fields::of(node, &["namespace", "model-uuid", "lease"])?;
    let namespace = text_of(fields.need("namespace")?)?;
    let model = text_of(fields.need("model-uuid")?)?;
    let lease = text_of(fields.need("lease")?)?;
    if JujuNamespace::parse(namespace).is_none() {
        return invalid(node.line, format!("namespace {} not valid", api::rules::Quoted(namespace)));
    }
    if !crate::is_model_uuid(model) {
        return invalid(node.line, format!("model-uuid {} is not a UUID", api::rules::Quoted(model)));
    }
    Ok(Key { namespace: namespace.to_owned(), model: model.to_owned(), lease: lease.to_owned() })
}

fn entry(node: &Node) -> Result<Entry, InvalidYaml> {
    let mut fields = Fields::of(node, &["holder", "start", "duration"])?;
    let holder = text_of(fields.need("holder")?)?.to_owned();
    let start = moment(fields.need("start")?)?;
    let duration = fields.need("duration")?;
    let text = text_of(duration)?;
    // Juju's commands write durations as a bare number of nanoseconds.
    let nanos = text.parse::<i64>().ok().map(GoDuration::from_nanos);
    let read = nanos.map_or_else(|| GoDuration::parse(text), Ok);
    match read {
        Ok(duration) => Ok(Entry { holder, start, duration }),
        Err(why) => invalid(duration.line, format!("duration {}: {why}", api::rules::Quoted(text))),
    }
}

fn entities(node: &Node) -> Result<BTreeSet<String>, InvalidYaml> {
    let Kind::List(items) = &node.kind else { return invalid(node.line, "expected a list of entities") };
    items.iter().map(|item| text_of(item).map(str::to_owned)).collect()
}

fn moment(node: &Node) -> Result<Moment, InvalidYaml> {
    let text = text_of(node)?;
    Moment::parse(text).map_or_else(
        || {
            invalid(
                node.line,
                format!("{} is not a time such as 0001-01-01T00:00:30Z", api::rules::Quoted(text)),
            )
        },
        Ok,
    )
}

fn map_of(node: &Node) -> Result<&[(Node, Node)], InvalidYaml> {
    match &node.kind {
        Kind::Map(entries) => Ok(entries),
        _ => invalid(node.line, "expected a mapping"),
    }
}

fn text_of(node: &Node) -> Result<&str, InvalidYaml> {
    match &node.kind {
        Kind::Scalar(text) => Ok(text),
        _ => invalid(node.line, "expected a single value"),
    }
}

/// Formats the snapshot exactly as Juju does.
impl fmt::Display for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "version: {VERSION}")?;
        write_all(f, "entries", &self.entries, write_entry)?;
        self.write_pins_and_time(f)
    }
}

impl Snapshot {
    fn write_pins_and_time(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pinned = self.pinned.iter().filter(|(_, entities)| !entities.is_empty());
        write_all(f, "pinned", pinned, |entities, f| {
            for (number, entity) in entities.iter().enumerate() {
                let start = if number == 0 { ":" } else { " " };
                writeln!(f, "  {start} - {}", YamlText(entity))?;
            }
            Ok(())
        })?;
        writeln!(f, "global-time: {}", self.global_time)
    }
}

fn write_all<'a, T: 'a>(
    f: &mut fmt::Formatter<'_>,
    title: &str,
    all: impl IntoIterator<Item = (&'a Key, &'a T)>,
    write: impl Fn(&T, &mut fmt::Formatter<'_>) -> fmt::Result,
) -> fmt::Result {
    let mut all = all.into_iter().peekable();
    if all.peek().is_none() {
        return writeln!(f, "{title}: {{}}");
    }
    writeln!(f, "{title}:")?;
    for (key, value) in all {
        write_key(key, f)?;
        write(value, f)?;
    }
    Ok(())
}

fn write_key(key: &Key, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    writeln!(f, "  ? namespace: {}", YamlText(&key.namespace))?;
    writeln!(f, "    model-uuid: {}", YamlText(&key.model))?;
    writeln!(f, "    lease: {}", YamlText(&key.lease))
}

fn write_entry(entry: &Entry, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    writeln!(f, "  : holder: {}", YamlText(&entry.holder))?;
    writeln!(f, "    start: {}", entry.start)?;
    writeln!(f, "    duration: {}", entry.duration)
}

#[cfg(test)]
mod tests;
