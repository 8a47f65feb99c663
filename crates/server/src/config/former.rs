//! Parses `tls.former_clusters`: the predecessors of a restored cluster. Their client certificates
//! stay valid.

use std::collections::BTreeSet;

use super::value::{self, RawValue};

const FORM: &str = "a comma-separated list of cluster ids, 32 hexadecimal digits each";

/// Parses a list of cluster ids.
pub(super) fn clusters(raw: &RawValue) -> Result<BTreeSet<u128>, String> {
    let words = raw.words().filter(|words| !words.is_empty()).ok_or_else(|| FORM.to_owned())?;
    let id =
        |word: &str| value::cluster(&RawValue::Word(word.trim().to_owned())).map_err(|_| FORM.to_owned());
    words.split(',').map(id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_cluster_ids_are_accepted() {
        let id = "000102030405060708090a0b0c0d0e0f";
        let read = |words: &str| clusters(&RawValue::Word(words.to_owned()));
        assert_eq!(read(&format!("{id}, {}", "f".repeat(32))).unwrap().len(), 2);
        for words in ["", ",", "12", &format!("{id},")] {
            assert_eq!(read(words), Err(FORM.to_owned()), "{words:?}");
        }
    }
}
