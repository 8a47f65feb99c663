//! Unicode normalization of names.
//!
//! One text can have several *spellings*: `ä` is one character on Linux, but may be `a` and a
//! combining mark on macOS. Names are compared as bytes, so each name is converted to the composed
//! form (NFC, [UAX 15]) before it is looked up, compared or stored.
//!
//! [UAX 15]: https://www.unicode.org/reports/tr15/

use std::borrow::Cow;
use std::iter::once;
use std::sync::OnceLock;

use lease::NAME_BYTES_MAX;
use unicode_normalization::char::{canonical_combining_class, compose};
use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfc_quick};

/// A longer text cannot be a name, because composing shrinks no text to less than a quarter.
const SPELLING_BYTES_MAX: usize = 4 * NAME_BYTES_MAX;
/// The characters in one block of [`PROPERTIES`].
const BLOCK: usize = 64;
const BLOCKS: usize = 0x1_0000 / BLOCK;

/// The properties of each character in the Basic Multilingual Plane. A block is filled at its first
/// use. This is several times faster than the library's tables.
static PROPERTIES: [OnceLock<[Properties; BLOCK]>; BLOCKS] = [const { OnceLock::new() }; BLOCKS];

/// What normalization can do to a character.
struct Properties {
    /// Its canonical combining class, which orders the marks on one letter. Letters have 0.
    class: u8,
    /// Whether it can occur in a composed text. `Maybe` if it combines with some predecessors.
    quick_check: IsNormalized,
}

/// `text` in its composed form. A text that is too long for a name in any spelling is returned as it
/// is, because normalizing a megabyte would stall other clients.
pub fn composed(text: &str) -> Cow<'_, str> {
    if text.len() > SPELLING_BYTES_MAX || text.is_ascii() || is_surely_composed(text) {
        return Cow::Borrowed(text);
    }
    let mut normalized = String::with_capacity(text.len());
    normalized.extend(text.nfc());
    if normalized == text { Cow::Borrowed(text) } else { Cow::Owned(normalized) }
}

/// The quick check of UAX 15. It also decides the vowel signs of Indic scripts, which the standard
/// one leaves open.
fn is_surely_composed(text: &str) -> bool {
    let (mut previous, mut previous_class) = (' ', 0);
    for character in text.chars() {
        let index = character as usize;
        let block = PROPERTIES.get(index / BLOCK).map(|block| block.get_or_init(|| block_of(index)));
        let Properties { class, quick_check } = match block {
            Some(block) => &block[index % BLOCK],
            None => &Properties::of(character),
        };
        let is_so = match quick_check {
            IsNormalized::Yes => *class == 0 || previous_class <= *class,
            // Outside the basic plane, such a character can itself be a composition.
            IsNormalized::Maybe => *class == 0 && block.is_some() && compose(previous, character).is_none(),
            IsNormalized::No => false,
        };
        if !is_so {
            return false;
        }
        (previous, previous_class) = (character, *class);
    }
    true
}

impl Properties {
    fn of(character: char) -> Properties {
        Properties { class: canonical_combining_class(character), quick_check: is_nfc_quick(once(character)) }
    }
}

/// The block with the character of this number.
fn block_of(index: usize) -> [Properties; BLOCK] {
    let character =
        |offset: usize| char::from_u32((index - index % BLOCK + offset) as u32).unwrap_or_default();
    std::array::from_fn(|offset| Properties::of(character(offset)))
}

/// Whether both are spellings of one text.
pub fn is_same(one: &str, other: &str) -> bool {
    one == other || (!(one.is_ascii() && other.is_ascii()) && composed(one) == composed(other))
}

// promise:one-believer
#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn spellings_normalize_to_one_form() {
        let spellings = ["\u{e4}", "a\u{308}"];
        assert!(spellings.iter().all(|text| composed(text) == "\u{e4}"));
        assert!(is_same(spellings[0], spellings[1]) && !is_same("a", "\u{e4}"));
        assert!(matches!(composed("db/primary"), Cow::Borrowed(_)), "plain names are not copied");
    }

    #[test]
    fn longest_spelling_of_a_name_is_still_composed() {
        for (spelling, letter) in [("\u{212a}", "K"), ("\u{1fbe}\u{308}\u{301}", "\u{390}")] {
            let count = NAME_BYTES_MAX / letter.len();
            assert_eq!(composed(&spelling.repeat(count)), letter.repeat(count));
        }
    }

    #[test]
    fn every_decomposition_is_composed_again() {
        for character in '\u{80}'..='\u{1ffff}' {
            let parts: Vec<char> = once(character).nfd().collect();
            for split in 1..parts.len() {
                let text: String =
                    parts[..split].iter().copied().nfc().chain(parts[split..].iter().copied()).collect();
                assert_eq!(composed(&text), text.nfc().collect::<String>(), "{character:?}");
            }
        }
    }

    #[test]
    fn common_scripts_need_no_normalization() {
        let names = ["données", "작업", "dữ-liệu", "ジョブ", "காப்பு", "बैकअप्स", "ব্যাকআপ", "ข้อมูล", "\u{1f600}"];
        assert!(names.into_iter().all(is_surely_composed));
    }

    proptest! {
        #[test]
        fn composed_agrees_with_the_library(
            text in "[a-eK\u{e0}-\u{ff}\u{300}-\u{345}\u{930}-\u{95f}\u{b92}-\u{bd7}\u{1100}-\u{11c2}\u{1ea0}-\u{1ef9}\
                     \u{2126}-\u{212b}\u{3099}-\u{30c0}\u{ac00}-\u{ac40}\u{f900}\u{1d15e}\u{1f600}]{0,4}"
        ) {
            prop_assert_eq!(composed(&text), text.nfc().collect::<String>());
        }
    }
}
