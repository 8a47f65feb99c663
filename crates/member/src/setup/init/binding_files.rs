//! The files that bindings name inside a member's folder. They must move with its settings.

use std::collections::BTreeSet;
use std::path::{Component, Path};

use toml::Table;

/// The fields of a binding that can name a file.
pub(in crate::setup) const FILE_FIELDS: [&str; 4] = ["ca", "keys", "keys_ca", "keys_token_file"];

/// The values of `fields` that are paths below the folder of `settings`.
pub(in crate::setup) fn binding_files<'a>(settings: &'a Table, fields: &[&str]) -> BTreeSet<&'a str> {
    let bindings =
        settings.get("auth").and_then(|auth| auth.get("bindings")?.as_array()).into_iter().flatten();
    let values = bindings.flat_map(|binding| fields.iter().filter_map(|field| binding.get(field)?.as_str()));
    let is_below = |path: &&str| {
        Path::new(path).components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
    };
    values.filter(|value| !value.contains("://")).filter(is_below).collect()
}
