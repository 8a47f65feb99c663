//! Unicode normalization of names.
//!
//! One text can have several *spellings*: `ä` is one character on Linux, but may be `a` and a
//! combining mark on macOS. Names are compared as bytes, so each name is converted to the composed
//! form (NFC, [UAX 15]) before it is looked up, compared or stored.
//!
//! Versions before 0.2 did not normalize names. [`others`] lists the spellings under which a name
//! may still be stored, and `service::legacy_keys` searches them.
//!
//! [UAX 15]: https://www.unicode.org/reports/tr15/

use std::borrow::Cow;

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::canonical_combining_class;

/// The maximum number of spellings that are enumerated exhaustively.
const TRIED_MAX: usize = 32;

/// `text` in its composed form.
pub(crate) fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() || unicode_normalization::is_nfc(text) {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(text.nfc().collect())
    }
}

/// Whether `text` contains an ASCII character that has a non-ASCII spelling: K (U+212A), `;`
/// (U+037E) or the backtick (U+1FEF).
pub(crate) fn is_odd_ascii(text: &str) -> bool {
    text.bytes().any(|byte| matches!(byte, b'K' | b';' | b'`'))
}

/// Whether both are spellings of one text.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    one == other || (!(one.is_ascii() && other.is_ascii()) && composed(one) == composed(other))
}

/// The other common spellings of composed `text`, with each letter composed, decomposed or partly
/// composed.
///
/// If there are more than [`TRIED_MAX`], returns only those that switch between composed and
/// decomposed at most once. These arise when two texts are concatenated.
pub(crate) fn others(text: &str) -> Vec<String> {
    if text.is_ascii() {
        return Vec::new();
    }
    let letters: Vec<Vec<String>> = letters(text).into_iter().map(spellings).collect();
    let count = letters.iter().try_fold(1_usize, |count, letter| count.checked_mul(letter.len()));
    let all = match count {
        Some(1) => return Vec::new(),
        Some(count) if count <= TRIED_MAX => each_its_own(&letters),
        _ => changing_once(&letters),
    };
    all.into_iter().filter(|other| other != text).collect()
}

/// Splits a text into letters, each with its combining marks.
fn letters(text: &str) -> Vec<&str> {
    let starts = text.char_indices().filter(|(_, character)| canonical_combining_class(*character) == 0);
    let mut bounds: Vec<usize> = starts.map(|(at, _)| at).filter(|at| *at > 0).collect();
    bounds.push(text.len());
    let mut start = 0;
    bounds.into_iter().map(|end| &text[std::mem::replace(&mut start, end)..end]).collect()
}

/// The spellings of one letter, from composed to fully decomposed.
fn spellings(letter: &str) -> Vec<String> {
    let marks: Vec<char> = letter.nfd().collect();
    let mut spellings: Vec<String> = (1..=marks.len())
        .rev()
        .map(|composed| {
            let (start, rest) = marks.split_at(composed);
            start.iter().copied().nfc().chain(rest.iter().copied()).collect()
        })
        .collect();
    spellings.dedup();
    spellings
}

fn each_its_own(letters: &[Vec<String>]) -> Vec<String> {
    letters.iter().fold(vec![String::new()], |texts, letter| {
        texts.iter().flat_map(|text| letter.iter().map(move |spelt| format!("{text}{spelt}"))).collect()
    })
}

fn changing_once(letters: &[Vec<String>]) -> Vec<String> {
    let spelt = |range: &[Vec<String>], decomposed: bool| -> String {
        let one =
            |letter: &Vec<String>| if decomposed { letter.last().cloned() } else { letter.first().cloned() };
        range.iter().filter_map(one).collect()
    };
    let at_each = (0..=letters.len()).flat_map(|at| {
        let (start, rest) = letters.split_at(at);
        [true, false].map(|decomposed| spelt(start, decomposed) + &spelt(rest, !decomposed))
    });
    let mut texts: Vec<String> = at_each.collect();
    texts.sort_unstable();
    texts.dedup();
    texts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_normalize_to_one_form() {
        let spellings = ["\u{e4}", "a\u{308}"];
        assert!(spellings.iter().all(|text| composed(text) == "\u{e4}"));
        assert!(is_same(spellings[0], spellings[1]) && !is_same("a", "\u{e4}"));
        assert!(matches!(composed("db/primary"), Cow::Borrowed(_)), "plain names are not copied");
    }

    #[test]
    fn others_lists_the_equivalent_spellings() {
        assert_eq!(others("db/primary"), [""; 0]);
        assert_eq!(others("\u{4e2d}"), [""; 0], "a character with one spelling");
        assert_eq!(others("x\u{e4}"), ["xa\u{308}"]);
        let mixed = others("\u{fc}/\u{e4}");
        assert_eq!(mixed, ["\u{fc}/a\u{308}", "u\u{308}/\u{e4}", "u\u{308}/a\u{308}"]);
        // A letter with two marks can be partly composed.
        assert_eq!(others("\u{1ebf}"), ["\u{ea}\u{301}", "e\u{302}\u{301}"]);
        // Hangul: a syllable of three letters.
        assert!(others("\u{d55c}").contains(&"\u{1112}\u{1161}\u{11ab}".to_owned()));
    }

    #[test]
    fn spellings_of_long_names_are_bounded() {
        let name = "\u{e4}".repeat(100);
        let (decomposed, tried) = ("a\u{308}".repeat(100), others(&name));
        assert!(tried.contains(&decomposed) && tried.len() <= 2 * 101, "{}", tried.len());
        assert!(tried.contains(&format!("{}{}", "a\u{308}".repeat(40), "\u{e4}".repeat(60))));
        assert!(tried.iter().all(|text| is_same(text, &name) && *text != name));
    }
}
