//! Decodes text files.

/// The byte-order mark, which Windows editors write at the start of UTF-8 files.
pub(crate) const BYTE_ORDER_MARK: &str = "\u{feff}";

/// A file is binary or in another encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not UTF-8; save it as UTF-8 (line {line} has the first invalid byte)")]
pub struct EncodingError {
    line: usize,
}

/// Decodes UTF-8, and drops a leading byte-order mark.
///
/// # Errors
/// The bytes are not UTF-8.
pub fn read(bytes: &[u8]) -> Result<&str, EncodingError> {
    let text = str::from_utf8(bytes).map_err(|error| EncodingError {
        line: bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count(),
    })?;
    Ok(text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_mark_is_stripped() {
        assert_eq!(read("\u{feff}a = 1".as_bytes()), Ok("a = 1"));
        assert_eq!(read(b"a = 1"), Ok("a = 1"));
        assert_eq!(read(b""), Ok(""));
    }

    #[test]
    fn other_encodings_are_reported_with_their_line() {
        assert_eq!(read(b"a = 1\nb = \"M\xfcller\""), Err(EncodingError { line: 2 }));
        assert_eq!(read(b"\xff\xfea\0"), Err(EncodingError { line: 1 }));
    }
}
