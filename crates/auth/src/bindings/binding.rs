//! One entry of `auth.bindings`: its syntax, its rules, and its pattern.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use input::duration::GoDuration;
use input::spelling::composed;
use lease::{Holder, Namespace, Quoted, Role};

use super::Match;
use super::issuer::KeySource;

const LIFETIME_MAX_DEFAULT: Duration = Duration::from_hours(24);

/// Issuers that sign JWTs for anyone, with any audience.
const PUBLIC_ISSUERS: [&str; 3] =
    ["https://token.actions.githubusercontent.com", "https://gitlab.com", "https://accounts.google.com"];
/// The beginnings of their subjects that leave the owner open.
const ANY_OWNER: [&str; 3] = ["*", "repo:*", "project_path:*"];

/// A valid binding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Binding {
    pub(super) proof: Proof,
    /// The subject, common name or SPIFFE ID. Each `*` is a whole segment, and so is a final `**`.
    pub(super) pattern: String,
    /// The setting `auth.prefer_exact_bindings`.
    pub prefers_exact: bool,
    role: Role,
    namespace: Option<String>,
    /// The principal's name. It has no more `*` than `pattern` has before a `**`.
    name: String,
}

/// How a client proves the identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Proof {
    Jwt {
        issuer: String,
        audience: String,
        keys: KeySource,
        lifetime_max: Duration,
    },
    /// The common name of a certificate from a CA in this file.
    CommonName(PathBuf),
    /// The only URI of a certificate from a CA in this file.
    Spiffe(PathBuf),
}

/// The fields of an entry that are not parsed yet.
struct Fields(BTreeMap<String, String>);

/// Parses an array in TOML's inline syntax. Paths are relative to `folder`.
pub fn parse(text: &str, folder: &Path) -> Result<Vec<Binding>, String> {
    let entries: Option<Vec<_>> = text.trim().parse::<toml::Value>().ok().and_then(|it| it.try_into().ok());
    let entries = entries
        .ok_or("start each binding with [[auth.bindings]], and give each field one value, in quotes")?;
    let mut list: Vec<Binding> = Vec::new();
    for fields in entries {
        let number = list.len() + 1;
        let binding =
            Binding::parse(Fields(fields), folder).map_err(|why| format!("binding {number}: {why}"))?;
        if list.iter().any(|other| other.has_other_keys(&binding)) {
            return Err(format!(
                "binding {number}: all bindings of an issuer need the same keys, keys_ca and keys_token_file"
            ));
        }
        list.push(binding);
    }
    Ok(list)
}

impl Fields {
    fn optional(&mut self, key: &str) -> Option<String> {
        self.0.remove(key)
    }

    fn required(&mut self, key: &str) -> Result<String, String> {
        self.optional(key)
            .filter(|text| !text.is_empty())
            .ok_or_else(|| format!("`{key}` is missing or empty"))
    }

    fn key_source(&mut self, folder: &Path) -> Result<KeySource, String> {
        let keys = self.required("keys")?;
        if !keys.contains("://") && !self.0.contains_key("keys_ca") {
            return Ok(KeySource::File(folder.join(keys)));
        }
        Ok(KeySource::Url {
            url: crate::https::url(&keys)
                .ok_or("`keys` must be a path without keys_ca, or an https:// URL without a user")?,
            ca: self.optional("keys_ca").map(|path| folder.join(path)),
            token_file: self.optional("keys_token_file").map(|path| folder.join(path)),
        })
    }

    /// The kind of identity, and its pattern.
    fn identity(&mut self, folder: &Path) -> Result<(Proof, String), String> {
        if let Some(pattern) = self.optional("common_name") {
            if pattern.to_uppercase().trim_start_matches('/').starts_with("CN=") {
                return Err("write `common_name` without CN=".to_owned());
            }
            return Ok((Proof::CommonName(folder.join(self.required("ca")?)), pattern));
        }
        if let Some(pattern) = self.optional("spiffe") {
            pattern.strip_prefix("spiffe://").ok_or("`spiffe` must begin with spiffe://")?;
            return Ok((Proof::Spiffe(folder.join(self.required("ca")?)), pattern));
        }
        let pattern = self.optional("subject").ok_or("it needs `subject`, `common_name` or `spiffe`")?;
        let duration = |text: String| GoDuration::parse(&text).ok()?.unsigned().filter(|it| it.as_secs() > 0);
        let lifetime_max = self.optional("lifetime_max").map_or(Some(LIFETIME_MAX_DEFAULT), duration);
        let proof = Proof::Jwt {
            issuer: self.required("issuer")?,
            audience: self.required("audience")?,
            keys: self.key_source(folder)?,
            lifetime_max: lifetime_max
                .ok_or("`lifetime_max` must be a duration of at least 1s, such as \"24h\"")?,
        };
        Ok((proof, pattern))
    }
}

impl Binding {
    fn parse(mut fields: Fields, folder: &Path) -> Result<Binding, String> {
        let (proof, pattern) = fields.identity(folder)?;
        let roles: Vec<_> = Role::KNOWN.iter().map(|role| role.as_str()).collect();
        let role = Role::parse(&fields.required("role")?.to_lowercase());
        let role = role.ok_or_else(|| format!("`role` must be one of {}", roles.join(", ")))?;
        let namespace = fields.optional("namespace");
        let name = fields.required("name")?;
        let binding = Binding { proof, pattern, prefers_exact: true, role, namespace, name };
        if let Some(key) = fields.0.keys().next() {
            return Err(format!("the field {} is unknown, or does not fit the other fields", Quoted(key)));
        }
        binding.check()?;
        Ok(binding)
    }

    fn check(&self) -> Result<(), String> {
        Holder::parse(&composed(&self.name)).map_err(|why| format!("`name` is invalid: {why}"))?;
        if let Some(namespace) = &self.namespace {
            Namespace::parse(&composed(namespace)).map_err(|why| format!("`namespace` is invalid: {why}"))?;
        }
        let head = self.open_prefix().unwrap_or(&self.pattern);
        let wildcards = head.matches('*').count();
        let whole_segments = head.split(self.separators()).filter(|segment| *segment == "*").count();
        let rules = [
            (!self.pattern.is_empty(), "the identity is empty"),
            (!head.contains("**"), "a ** must end `subject` or `spiffe`, and follow a : or /"),
            (wildcards == whole_segments, "a * must be a whole segment"),
            (
                self.name.matches('*').count() <= wildcards,
                "`name` has more * than the identity, where a ** does not count",
            ),
            (self.namespace.as_ref().is_none_or(|it| !it.contains('*')), "`namespace` cannot have a *"),
            (
                self.is_exact() || matches!(self.role, Role::App | Role::Unit | Role::Reader),
                "an identity with a * can only have the role app, unit or reader",
            ),
            (
                self.namespace.is_some() || (self.is_exact() && !self.role.needs_namespace()),
                "`namespace` is missing",
            ),
            (self.namespace.is_none() || self.role != Role::Backup, "the role backup has no namespace"),
            (
                !self.admits_any_owner(),
                "anyone can get a JWT with this `subject` from this issuer: name your own organization, \
                 group or account in place of the first *",
            ),
            (
                !self.admits_pull_requests(),
                "the final wildcard admits GitHub's pull requests: write repo:ORG/REPO:ref:refs/heads/** for \
                 all branches, and another binding with repo:ORG/REPO:pull_request if you mean those too",
            ),
        ];
        rules.iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, fault)| Err((*fault).to_owned()))
    }

    fn admits_any_owner(&self) -> bool {
        matches!(&self.proof, Proof::Jwt { issuer, .. } if PUBLIC_ISSUERS.contains(&issuer.as_str()))
            && ANY_OWNER.iter().any(|start| self.pattern.starts_with(start))
    }

    /// Whether a final wildcard matches the subject that GitHub Actions gives to a pull request's jobs.
    fn admits_pull_requests(&self) -> bool {
        let subject = self.filled_from("repo:*/*:pull_request");
        let is_pull_request = subject.starts_with("repo:") && subject.ends_with(":pull_request");
        let is_jwt = matches!(self.proof, Proof::Jwt { .. });
        is_jwt && is_pull_request && self.pattern.ends_with('*') && self.apply(&subject).is_some()
    }

    /// Fills the wildcards from another pattern. If any identity matches both, then the result does.
    pub(super) fn filled_from(&self, pattern: &str) -> String {
        let mut others = pattern.split_inclusive(self.separators());
        let mut identity = String::new();
        for segment in self.pattern.split_inclusive(self.separators()) {
            let other = others.next().filter(|other| segment.starts_with('*') && *other != "**");
            identity += other.unwrap_or(segment);
        }
        identity.extend(others);
        identity
    }

    fn has_other_keys(&self, other: &Binding) -> bool {
        match (&self.proof, &other.proof) {
            (Proof::Jwt { issuer, keys, .. }, Proof::Jwt { issuer: theirs, keys: their_keys, .. }) => {
                issuer == theirs && keys != their_keys
            }
            _ => false,
        }
    }

    /// The files that the binding names.
    pub fn files(&self) -> Vec<&Path> {
        match &self.proof {
            Proof::CommonName(file) | Proof::Spiffe(file) => vec![file],
            Proof::Jwt { keys: KeySource::File(file), .. } => vec![file],
            Proof::Jwt { keys: KeySource::Url { ca, token_file, .. }, .. } => {
                ca.iter().chain(token_file).map(PathBuf::as_path).collect()
            }
        }
    }

    fn is_exact(&self) -> bool {
        !self.pattern.contains('*')
    }

    /// Whether it wins over a pattern that also matches.
    pub(super) fn has_priority(&self) -> bool {
        self.prefers_exact && self.is_exact()
    }

    /// The pattern before a final `**`. A common name has none, because its end names its owner.
    fn open_prefix(&self) -> Option<&str> {
        let prefix = self.pattern.strip_suffix("**")?;
        (prefix.ends_with([':', '/']) && !matches!(self.proof, Proof::CommonName(_))).then_some(prefix)
    }

    /// A slash always ends a segment, so that a wildcard cannot reach under another app's lease.
    fn separators(&self) -> &'static [char] {
        if matches!(self.proof, Proof::CommonName(_)) { &['.', ':', '/'] } else { &[':', '/'] }
    }

    /// Matches an identity byte for byte, because its issuer may tell spellings apart.
    pub(super) fn apply(&self, identity: &str) -> Option<Match<'_>> {
        let mut literals = self.open_prefix().unwrap_or(&self.pattern).split('*');
        let mut name_parts = self.name.split('*');
        let mut rest = identity.strip_prefix(literals.next()?)?;
        let mut name = name_parts.next()?.to_owned();
        for literal in literals {
            let segment = rest.split(self.separators()).next()?;
            // Two spellings of a segment would become one principal.
            if segment.is_empty() || composed(segment) != segment {
                return None;
            }
            rest = rest[segment.len()..].strip_prefix(literal)?;
            if let Some(part) = name_parts.next() {
                name.extend([segment, part]);
            }
        }
        let rest_fits = if self.open_prefix().is_some() { !rest.is_empty() } else { rest.is_empty() };
        let is_match = rest_fits && Holder::parse(&composed(&name)).is_ok();
        is_match.then_some(Match { role: self.role, namespace: self.namespace.as_deref(), name })
    }

    /// The CA file of a binding for certificates.
    pub fn ca(&self) -> Option<&Path> {
        match &self.proof {
            Proof::CommonName(ca) | Proof::Spiffe(ca) => Some(ca),
            Proof::Jwt { .. } => None,
        }
    }

    /// Reads the files of a binding for JWTs, without using the network.
    pub fn check_files(&self) -> Result<(), String> {
        if let Proof::Jwt { keys, .. } = &self.proof { keys.check_files() } else { Ok(()) }
    }

    /// What members must agree on. Paths may differ. Members of two versions compare this text.
    pub(super) fn rule(&self, with_priority: bool) -> String {
        let proof = match &self.proof {
            Proof::Jwt { issuer, audience, lifetime_max, .. } => {
                format!("{issuer}\t{audience}\t{}", lifetime_max.as_secs())
            }
            Proof::CommonName(_) => "common_name".to_owned(),
            Proof::Spiffe(_) => "spiffe".to_owned(),
        };
        let namespace = self.namespace.as_deref().unwrap_or_default();
        let rule = [&proof, &self.pattern, self.role.as_str(), namespace, &self.name].join("\t");
        if with_priority && self.has_priority() { rule + "\tpriority" } else { rule }
    }
}
