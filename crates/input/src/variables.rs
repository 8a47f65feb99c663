//! Finds likely mistakes in a client's environment. A client with such a mistake uses another
//! namespace or cluster than its peers, and so holds a lease at the same time as they do.

use lease::{EscapedText, Quoted};

/// The variables that clients read.
pub const CLIENT_VARIABLES: [&str; 10] = [
    "TENURE_ACCESS_FILE",
    "TENURE_CA",
    "TENURE_CERT",
    "TENURE_CREDENTIAL",
    "TENURE_ENDPOINTS",
    "TENURE_HOLDER",
    "TENURE_KEY",
    "TENURE_NAMESPACE",
    "TENURE_TOKEN",
    "TENURE_TOKEN_FILE",
];

/// The other variables that the program reads or sets, except for a server's settings.
pub const OTHER_VARIABLES: [&str; 8] = [
    "TENURE_CONFIG",
    "TENURE_HELD",
    "TENURE_LEASE",
    "TENURE_LEASES",
    "TENURE_OCCURRENCE",
    "TENURE_SCHEDULED_AT",
    "TENURE_SLOT",
    "TENURE_TOKENS",
];

/// The characters of quotes, comments and references to variables.
const SYNTAX: &str = "'\"`$#{}%‘’‚‛“”„‟«»‹›";

/// The client's variable of which `name` is probably a misspelling.
pub fn intended(name: &str) -> Option<&'static str> {
    if CLIENT_VARIABLES.contains(&name) || OTHER_VARIABLES.contains(&name) {
        return None;
    }
    let name = name.to_ascii_uppercase();
    // SECURE_TOKEN is only two edits from TENURE_TOKEN. Swapped or missing letters are a typo.
    if name.chars().take(6).filter(|letter| !"TENURE_".contains(*letter)).count() > 1 {
        return None;
    }
    // Short names may differ by only one letter: PORT is two edits from CERT, and unrelated.
    let limit = |known: &str| if known.len() <= "TENURE_CERT".len() { 1 } else { 2 };
    let candidates =
        CLIENT_VARIABLES.into_iter().filter(|known| known.len().abs_diff(name.chars().count()) <= 2);
    let distances = candidates.map(|known| (distance(&name, known), known));
    distances.filter(|(edits, known)| *edits <= limit(known)).min().map(|(_, known)| known)
}

/// The warning about a misspelt variable. It omits the value, which may be a secret.
pub fn name_warning(name: &str, intended: &str) -> String {
    format!("ignoring unknown variable {}; did you mean {intended}?", Quoted(name))
}

/// A warning if the value of `TENURE_NAMESPACE` has syntax that a shell would have removed.
pub fn namespace_warning(value: &str) -> Option<String> {
    let has_syntax = value.contains(|it: char| it.is_whitespace() || SYNTAX.contains(it));
    has_syntax.then(|| {
        format!(
            "TENURE_NAMESPACE is <{}>, which seems to have quotes, a comment or an unexpanded variable. \
             That whole text is the namespace, and its leases do not exclude those of any other; set the \
             variable to the bare name",
            EscapedText(value)
        )
    })
}

/// The Levenshtein distance between two words.
pub fn distance(from: &str, to: &str) -> usize {
    let to: Vec<char> = to.chars().collect();
    let mut row: Vec<usize> = (0..=to.len()).collect();
    // A word much longer than any known one matches none, so its first 64 characters are enough.
    for (above, letter) in from.chars().take(64).enumerate() {
        let mut diagonal = std::mem::replace(&mut row[0], above + 1);
        for (column, other) in to.iter().enumerate() {
            let changed = diagonal + usize::from(letter != *other);
            diagonal = row[column + 1];
            row[column + 1] = changed.min(diagonal + 1).min(row[column] + 1);
        }
    }
    row[to.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_names_are_misspellings() {
        for name in ["TENURE_NAMSPACE", "TENURE_NAMESAPCE", "tenure_namespace", "TENUR_NAME_SPACE"] {
            assert_eq!(intended(name), Some("TENURE_NAMESPACE"), "{name}");
        }
        assert_eq!(intended("TENURE_CRT"), Some("TENURE_CERT"));
        for name in
            ["TENURE_TOKEN", "TENURE_TOKENS", "TENURE_PORT", "TENURE_BIN", "TENURE_ID", "SECURE_TOKEN", ""]
        {
            assert_eq!(intended(name), None, "{name}");
        }
    }

    #[test]
    fn namespace_with_shell_syntax_is_reported() {
        for value in ["\"prod\"", "'prod'", "“prod”", "prod#live", "a b", "$(NS)", "{{ns}}", "%NS%", "`ns`"]
        {
            assert!(namespace_warning(value).unwrap().contains(value), "{value}");
        }
        assert_eq!(namespace_warning("team-a/prod_1.é:x"), None);
    }
}
