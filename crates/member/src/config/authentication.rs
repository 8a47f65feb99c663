//! The settings of bindings.

use std::path::{Path, PathBuf};

use auth::bindings::{self, Binding};

use super::error::ConfigError;
use super::raw::RawSettings;
use super::value::{self, RawValue};

const KEY: &str = "auth.bindings";

pub(super) fn list(raws: &RawSettings) -> Vec<Binding> {
    let prefers_exact = raws.get("auth.prefer_exact_bindings", value::yes_or_no).unwrap_or(true);
    let parsed = match raws.effective(KEY) {
        None => return Vec::new(),
        Some((RawValue::Array(text), _)) => bindings::parse(text, raws.folder_of(KEY)),
        Some((other, _)) => bindings::parse(other.words().unwrap_or_default(), raws.folder_of(KEY)),
    };
    let mut list = parsed.inspect_err(|fault| note(raws, fault)).unwrap_or_default();
    for binding in &mut list {
        binding.prefers_exact = prefers_exact;
    }
    if list.iter().any(|binding| binding.ca().is_some()) && raws.effective("tls.cert").is_none() {
        note(raws, "a binding for certificates needs tls.cert");
    }
    list
}

/// Records a mistake in the list.
pub(super) fn note(raws: &RawSettings, fault: &str) {
    if let Some((_, origin)) = raws.effective(KEY) {
        raws.mistake(
            Some(origin.clone()),
            ConfigError::Binding { origin: origin.clone(), fault: fault.to_owned() },
        );
    }
}

/// The CA files of all bindings, each once.
pub(super) fn cas(list: &[Binding]) -> Vec<PathBuf> {
    let mut cas: Vec<_> = list.iter().filter_map(Binding::ca).map(Path::to_owned).collect();
    cas.sort();
    cas.dedup();
    cas
}

pub(super) fn keys_cache(raws: &RawSettings, data: Option<&Path>) -> PathBuf {
    let of_systemd = || std::env::split_paths(&std::env::var_os("STATE_DIRECTORY")?).next();
    let folder = raws.get_path("auth.keys_cache").or(data.map(Path::to_owned)).or_else(of_systemd);
    folder.unwrap_or_else(|| raws.folder_of(KEY).to_owned())
}
