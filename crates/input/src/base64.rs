//! A tolerant decoder for Base64, for text that is only inspected.

/// Accepts both alphabets, white space, and input that was cut off.
pub(crate) fn decode(text: &str) -> Option<Vec<u8>> {
    let symbols = text.bytes().filter(|symbol| *symbol != b'=' && !symbol.is_ascii_whitespace());
    let values: Vec<u8> = symbols.map(value_of).collect::<Option<_>>()?;
    let mut bytes = Vec::new();
    for group in values.chunks(4) {
        for (index, pair) in group.windows(2).enumerate() {
            bytes.push((pair[0] << (2 + 2 * index)) | (pair[1] >> (4 - 2 * index)));
        }
    }
    Some(bytes)
}

fn value_of(symbol: u8) -> Option<u8> {
    match symbol {
        b'A'..=b'Z' => Some(symbol - b'A'),
        b'a'..=b'z' => Some(symbol - b'a' + 26),
        b'0'..=b'9' => Some(symbol - b'0' + 52),
        b'+' | b'-' => Some(62),
        b'/' | b'_' => Some(63),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_alphabets_are_decoded_with_or_without_padding() {
        assert_eq!(decode("Pj4+\r\nPz8/YQ==").unwrap(), b">>>???a");
        assert_eq!(decode("Pj4-Pz8_YWI").unwrap(), b">>>???ab");
        assert_eq!(decode("a.json"), None);
    }
}
