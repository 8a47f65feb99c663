//! Collects unparsed values from the file, the environment and flags, and the mistakes found in
//! them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use toml::de::{DeTable, DeValue, ValueDeserializer};

use super::error::ConfigError;
use super::keys::{KEYS, nearest};
use super::value::{self, RawValue};
use super::{Flags, Origin};

/// The maximum number of mistakes reported. A file that is not a configuration at all has
/// thousands.
const MISTAKES_MAX: usize = 100;

/// A configuration error and its location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// Where the value was set. `None` for a missing value or an unreadable file.
    pub at: Option<Origin>,
    /// The error.
    pub error: ConfigError,
}

/// All values of each setting in ascending precedence, and the mistakes found so far.
#[derive(Debug, Default)]
pub(super) struct RawSettings {
    set: BTreeMap<&'static str, Vec<(RawValue, Origin)>>,
    /// In order of discovery; at most [`MISTAKES_MAX`].
    mistakes: RefCell<Vec<Mistake>>,
    /// Whether to continue after a syntax error.
    recovers: bool,
    /// Settings that a syntax error made unreadable. Rules that involve them are skipped.
    lost: BTreeSet<&'static str>,
}

impl RawSettings {
    /// An empty collection that continues after syntax errors.
    pub(super) fn thorough() -> RawSettings {
        RawSettings { recovers: true, ..RawSettings::default() }
    }

    /// Adds the configuration file (if any), the environment and `flags`, in this order.
    pub(super) fn add_all(&mut self, flags: &Flags, env: &dyn Fn(&str) -> Option<OsString>) {
        if let Some(path) = flags.config.clone().or_else(|| env("TENURE_CONFIG").map(PathBuf::from)) {
            self.add_file(&path);
        }
        self.add_env(env);
        self.add_flags(flags);
    }

    /// Adds the values of a file.
    fn add_file(&mut self, path: &Path) {
        let read = std::fs::read(path).map_err(|error| error.to_string());
        let text = read.and_then(|bytes| match input::text::read(&bytes) {
            Ok(text) if text.trim().is_empty() => {
                Err("it is empty: omit the file, or add a setting to it".to_owned())
            }
            Ok(text) => Ok(text.to_owned()),
            Err(error) => Err(error.to_string()),
        });
        match text {
            Ok(text) => self.add_text(path, &text),
            Err(cause) => self.mistake(None, ConfigError::File { path: path.to_owned(), cause }),
        }
    }

    /// Adds the values in a file's text.
    pub(super) fn add_text(&mut self, path: &Path, text: &str) {
        let file = File { path, text };
        let error = match DeTable::parse(text) {
            Ok(table) => return self.add_table(&file, "", table.get_ref()),
            Err(error) => error,
        };
        if !self.recovers {
            return file.syntax(&error).noted_in(self);
        }
        let (table, errors) = DeTable::parse_recoverable(text);
        // Keep only the first error of each line, because the others follow from it. Ignore the
        // value that the parser recovers for such a line: it is a guess.
        let mut broken = BTreeMap::new();
        for mistake in errors.iter().map(|error| file.syntax(error)) {
            broken.entry(mistake.line()).or_insert(mistake);
        }
        let lines: Vec<&str> = text.lines().collect();
        let is_alone = |line: &Option<usize>| {
            line.is_some_and(|line| lines.get(line - 1).is_some_and(|it| stands_alone(it)))
        };
        if broken.keys().all(is_alone) {
            self.add_table(&file, "", table.get_ref());
            self.mistakes.get_mut().retain(|mistake| !broken.contains_key(&mistake.line()));
            for (key, values) in &mut self.set {
                if values.iter().any(|(_, origin)| broken.contains_key(&origin.line())) {
                    values.clear();
                    self.lost.insert(*key);
                }
            }
        } else {
            self.lost.extend(KEYS.iter().map(|setting| setting.key));
        }
        broken.into_values().for_each(|mistake| mistake.noted_in(self));
    }

    fn add_table(&mut self, file: &File<'_>, prefix: &str, table: &DeTable<'_>) {
        for (name, value) in table {
            let key = format!("{prefix}{}", name.get_ref());
            let origin = file.origin(name.span().start);
            let known = KEYS.iter().find(|setting| setting.key == key);
            match (known, value.get_ref()) {
                (Some(setting), value) => self.add(setting.key, raw(value), origin),
                (None, DeValue::Table(inner)) if is_table(&key) => {
                    self.add_table(file, &format!("{key}."), inner);
                }
                (None, _) => {
                    // Users may guess this key from the flag `--store`.
                    let nearest = if key == "store" {
                        Some("store.url")
                    } else if matches!(&*key, "backup.dir" | "backup.directory" | "backup.path") {
                        Some("backup.folder")
                    } else {
                        nearest(&key, KEYS.iter().map(|setting| setting.key))
                    };
                    self.mistake(Some(origin.clone()), ConfigError::UnknownKey { origin, key, nearest });
                }
            }
        }
    }

    /// Adds the values of environment variables.
    fn add_env(&mut self, env: &dyn Fn(&str) -> Option<OsString>) {
        for setting in KEYS {
            let name = setting.env();
            match env(&name).map(OsString::into_string) {
                Some(Ok(value)) => self.add(setting.key, RawValue::Word(value), Origin::Env(name)),
                Some(Err(_)) => {
                    self.mistake(Some(Origin::Env(name.clone())), ConfigError::NotUtf8 { name });
                }
                None => {}
            }
        }
    }

    /// Adds the values of flags.
    pub(super) fn add_flags(&mut self, flags: &Flags) {
        if let Some(data) = &flags.data {
            self.add("data", RawValue::Path(data.clone()), Origin::Flag("--data"));
        }
        let words = [
            ("store.url", "--store", &flags.store),
            ("mirror.postgres", "--mirror-postgres", &flags.mirror_postgres),
            ("peer.advertise", "--peer-advertise", &flags.peer_advertise),
            ("listen", "--listen", &flags.listen),
            ("etcd.listen", "--etcd-listen", &flags.etcd_listen),
            ("peer.listen", "--peer-listen", &flags.peer_listen),
            ("peer.voters", "--peer-voters", &flags.peer_voters),
            ("cluster", "--cluster", &flags.cluster),
            ("member", "--member", &flags.member),
            ("log.level", "--log-level", &flags.log_level),
            ("log.format", "--log-format", &flags.log_format),
        ];
        for (key, flag, word) in words {
            if let Some(word) = word {
                self.add(key, RawValue::Word(word.clone()), Origin::Flag(flag));
            }
        }
        let switches = [
            ("peer.join", "--peer-join", flags.peer_join),
            ("insecure_plain_listener", "--insecure-plain-listener", flags.insecure_plain_listener),
            ("insecure_no_authentication", "--insecure-no-authentication", flags.insecure_no_authentication),
            ("allow_volatile_data", "--allow-volatile-data", flags.allow_volatile_data),
            ("accept_torn_tail", "--accept-torn-tail", flags.accept_torn_tail),
            ("juju.enabled", "--juju", flags.juju),
            ("juju.load_test_any_holder", "--load-test-any-holder", flags.load_test_any_holder),
        ];
        for (key, flag, on) in switches {
            if on {
                self.add(key, RawValue::Bool(true), Origin::Flag(flag));
            }
        }
    }

    fn add(&mut self, key: &'static str, raw: RawValue, origin: Origin) {
        self.set.entry(key).or_default().push((raw, origin));
    }

    /// Records a mistake.
    pub(super) fn mistake(&self, at: Option<Origin>, error: ConfigError) {
        Mistake { at, error }.noted_in(self);
    }

    /// Every mistake so far.
    pub(super) fn into_mistakes(self) -> Vec<Mistake> {
        self.mistakes.into_inner()
    }

    /// Whether the value of `key` is unknown, because it is invalid or its source could not be
    /// read.
    pub(super) fn is_mistaken(&self, key: &str) -> bool {
        let in_it = |mistake: &Mistake| match &mistake.error {
            ConfigError::WrongValue { key: wrong, .. } => *wrong == key,
            ConfigError::Incomplete { missing, set, .. } => [*missing, *set].contains(&key),
            ConfigError::File { .. } => true,
            ConfigError::Syntax { .. } => !self.recovers,
            _ => false,
        };
        self.lost.contains(key) || self.mistakes.borrow().iter().any(in_it)
    }

    /// Parses the values of `key`, and returns the valid one with the highest precedence.
    ///
    /// `parse` fails with a description of the valid values, which is recorded as a mistake.
    /// Overridden values are validated too, so that a flag cannot hide a mistake in the file.
    pub(super) fn get<T>(
        &self,
        key: &'static str,
        parse: impl Fn(&RawValue) -> Result<T, String>,
    ) -> Option<T> {
        debug_assert!(KEYS.iter().any(|setting| setting.key == key), "{key} is not a setting");
        let mut effective = None;
        let mut overrides = None;
        for (raw, origin) in self.set.get(key).into_iter().flatten() {
            match parse(raw) {
                Ok(value) => effective = Some(value),
                Err(expected) => {
                    let (value, overrides) = (raw.shown(key), overrides.clone());
                    let error =
                        ConfigError::WrongValue { key, value, expected, origin: origin.clone(), overrides };
                    self.mistake(Some(origin.clone()), error);
                }
            }
            overrides = Some(origin.clone());
        }
        effective
    }

    /// The value of `key` as a path. A path in a file is relative to that file's folder, so that
    /// the two can be moved together.
    pub(super) fn get_path(&self, key: &'static str) -> Option<PathBuf> {
        Some(self.folder_of(key).join(self.get(key, value::path)?))
    }

    /// The base of the relative paths in the value of `key`.
    pub(super) fn folder_of(&self, key: &str) -> &Path {
        match self.effective(key) {
            Some((_, Origin::File { path, .. })) => path.parent().unwrap_or(Path::new("")),
            _ => Path::new(""),
        }
    }

    /// The unparsed value of `key` with the highest precedence, and its origin.
    pub(super) fn effective(&self, key: &str) -> Option<&(RawValue, Origin)> {
        self.set.get(key)?.last()
    }

    /// The origin of the value of `key`, in parentheses.
    pub(super) fn from(&self, key: &str) -> String {
        self.effective(key).map_or(" (the default)".to_owned(), |(_, origin)| format!(" ({origin})"))
    }
}

impl Mistake {
    /// The error message without its leading location.
    pub fn message(&self) -> String {
        let mut message = String::new();
        // Writing to a `String` cannot fail.
        let _ = self.error.write_message(&mut message);
        message
    }

    fn line(&self) -> Option<usize> {
        self.at.as_ref()?.line()
    }

    fn noted_in(self, raws: &RawSettings) {
        let mut mistakes = raws.mistakes.borrow_mut();
        if mistakes.len() < MISTAKES_MAX {
            mistakes.push(self);
        }
    }
}

fn is_table(key: &str) -> bool {
    KEYS.iter().any(|setting| setting.key.strip_prefix(key).is_some_and(|rest| rest.starts_with('.')))
}

fn raw(value: &DeValue<'_>) -> RawValue {
    match value {
        DeValue::String(text) => RawValue::Text(text.to_string()),
        DeValue::Boolean(on) => RawValue::Bool(*on),
        DeValue::Integer(number) => match i64::from_str_radix(number.as_str(), number.radix()) {
            Ok(number) => RawValue::Integer(number),
            Err(_) => RawValue::Other(number.as_str().to_owned()),
        },
        DeValue::Float(number) => RawValue::Other(number.as_str().to_owned()),
        DeValue::Datetime(when) => RawValue::Other(when.to_string()),
        DeValue::Array(_) => {
            let array =
                toml::Value::deserialize(ValueDeserializer::from(toml::Spanned::new(0..0, value.clone())));
            RawValue::Array(array.map(|array| array.to_string()).unwrap_or_default())
        }
        DeValue::Table(_) => RawValue::Other("a table".to_owned()),
    }
}

struct File<'a> {
    path: &'a Path,
    text: &'a str,
}

impl File<'_> {
    fn origin(&self, at: usize) -> Origin {
        let (line, column) = self.place(at);
        Origin::File { path: PathBuf::from(self.path), line, column }
    }

    /// The line and column of a byte offset. Both count from 1, the column in characters.
    fn place(&self, at: usize) -> (usize, usize) {
        let before = self.text.get(..at).unwrap_or(self.text);
        let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
        (before.matches('\n').count() + 1, before[line_start..].chars().count() + 1)
    }

    /// Converts a TOML error. Uses its message and not its `Display`, which quotes the line and
    /// could reveal a secret.
    fn syntax(&self, error: &toml::de::Error) -> Mistake {
        let at = error.span().map_or(self.text.len(), |span| span.start);
        let (line, column) = self.place(at);
        let cause = match self.text.lines().nth(line - 1).and_then(unquoted) {
            Some(cause) => cause.to_owned(),
            None => error.message().to_owned(),
        };
        let error = ConfigError::Syntax { path: self.path.to_owned(), line, column, cause };
        Mistake { at: Some(self.origin(at)), error }
    }
}

/// Whether a syntax error on this line cannot affect other lines: the line sets one value, and
/// opens no table, array or multi-line string.
fn stands_alone(line: &str) -> bool {
    let opens = ["[", "{", "\"\"\"", "'''"];
    let value = line.split_once('=').map(|(_, value)| value.trim_start());
    value.is_some_and(|value| {
        !opens.iter().any(|open| value.starts_with(open) || line.trim_start().starts_with(open))
    })
}

/// A clearer message for common mistakes: an invisible space, or a string without straight quotes,
/// which the parser reports as an invalid number.
fn unquoted(line: &str) -> Option<&'static str> {
    if line.contains(['\u{a0}', '\u{3000}', '\u{200b}', '\u{feff}']) {
        return Some(
            "the line contains a non-breaking or invisible space, perhaps copied from a web page: \
             replace it with an ordinary space",
        );
    }
    let (_, value) = line.split_once('=')?;
    let value = value.trim();
    match value.chars().next()? {
        '\u{201c}'..='\u{201f}' | '\u{2018}'..='\u{201b}' | '\u{ab}' | '\u{bb}' => {
            Some("a string needs straight quotes, as in \"info\", not typographic ones")
        }
        first if (first.is_alphabetic() || "/.~".contains(first)) && !["true", "false"].contains(&value) => {
            Some("a string needs quotes, as in \"info\"")
        }
        first
            if first.is_ascii_digit() && value.contains(|it: char| it.is_ascii_alphabetic() || it == ':') =>
        {
            Some("a value with a unit or a port needs quotes, as in \"20s\" or \"127.0.0.1:7400\"")
        }
        _ => None,
    }
}
