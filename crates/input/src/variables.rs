//! Finds likely mistakes in `TENURE_NAMESPACE`. A client with such a mistake uses another namespace
//! than its peers, and so holds a lease at the same time as they do.

use lease::{EscapedText, Quoted};

/// The characters of quotes, comments and references to variables.
const SYNTAX: &str = "'\"`$#{}%‘’‚‛“”„‟«»‹›";

/// A warning if a variable may be a misspelt `TENURE_NAMESPACE`. It omits the value.
pub fn name_warning(name: &str) -> Option<String> {
    (name.starts_with("TENURE_N") && name != "TENURE_NAMESPACE")
        .then(|| format!("ignoring unknown variable {}; did you mean TENURE_NAMESPACE?", Quoted(name)))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unknown_name_with_n_is_reported() {
        for name in ["TENURE_NAMSPACE", "TENURE_NS"] {
            assert!(name_warning(name).unwrap().contains("TENURE_NAMESPACE"), "{name}");
        }
        for name in ["TENURE_NAMESPACE", "TENURE_CRT", "NAMESPACE", ""] {
            assert_eq!(name_warning(name), None, "{name}");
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
