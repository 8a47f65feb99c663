//! Generates the reference in `docs/reference/configuration.md` from the table of settings.

use std::fs;

use crate::config::{DefaultValue, KEYS, Setting};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/configuration.md");
/// Everything after this line of the page is generated.
const MARKER: &str =
    "<!-- The rest is generated from crates/server/src/config/keys.rs: run `just fix`. -->\n";

/// The TOML table that a setting belongs to, or `None` at the top level.
fn table(setting: &Setting) -> Option<&'static str> {
    setting.key.split_once('.').map(|(table, _)| table)
}

fn reference() -> String {
    let mut settings = KEYS.to_vec();
    settings.sort_by_key(table);
    let mut text = String::new();
    for group in settings.chunk_by(|a, b| table(a) == table(b)) {
        let title = table(&group[0]).map_or("Top level".to_owned(), |table| format!("`[{table}]`"));
        text +=
            &format!("\n### {title}\n\n| setting and variable | default | description |\n|---|---|---|\n");
        for setting in group {
            let default = match setting.default {
                DefaultValue::Fixed(value) => format!("`{value}`"),
                DefaultValue::Varies(_) => "see description".to_owned(),
            };
            text += &format!("| `{}`<br>`{}` | {default} | {} |\n", setting.key, setting.env(), setting.doc);
        }
    }
    text
}

/// `UPDATE_GOLDENFILES=1` rewrites the page.
#[test]
fn configuration_page_matches_the_settings() {
    let page = fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("the page contains the marker");
    let expected = format!("{introduction}{MARKER}{}", reference());
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        fs::write(PAGE, expected).unwrap();
    } else {
        assert!(
            page == expected,
            "docs/reference/configuration.md is out of date: run `just fix` and review the diff"
        );
    }
}
