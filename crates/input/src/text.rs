//! Decodes text files saved by editors, PowerShell and secret stores.

/// The byte-order mark, which Windows editors write at the start of UTF-8 files.
const BYTE_ORDER_MARK: &str = "\u{feff}";
/// How many bytes are examined to detect UTF-16 without a byte-order mark.
const SAMPLE_BYTES: usize = 256;

/// Why a file is not UTF-8 text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EncodingError {
    /// The file is UTF-16, which Windows calls Unicode and PowerShell writes with `>`.
    #[error("it is UTF-16, which Windows calls Unicode and PowerShell writes with `>`: save it as UTF-8")]
    Utf16,
    /// The file is binary or in another encoding.
    #[error("it is not UTF-8 at byte {at}, in line {line}: save it as UTF-8")]
    NotUtf8 {
        /// The offset of the first invalid byte, from 0.
        at: usize,
        /// Its line, from 1.
        line: usize,
    },
}

/// Decodes UTF-8 and strips the byte-order mark.
///
/// # Errors
/// The bytes are in another encoding.
pub fn read(bytes: &[u8]) -> Result<&str, EncodingError> {
    if is_utf16(bytes) {
        return Err(EncodingError::Utf16);
    }
    let text = str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        let line = bytes[..at].iter().filter(|byte| **byte == b'\n').count() + 1;
        EncodingError::NotUtf8 { at, line }
    })?;
    Ok(text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text))
}

/// Detects UTF-16 by its byte-order mark, or by the zero in every other byte of ASCII text.
pub fn is_utf16(bytes: &[u8]) -> bool {
    if matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
        return true;
    }
    let pairs = &bytes[..bytes.len().min(SAMPLE_BYTES)];
    let pairs = pairs.as_chunks::<2>().0;
    let zeros = |at: usize| pairs.iter().filter(|pair| pair[at] == 0 && pair[1 - at] != 0).count();
    pairs.len() > 1 && zeros(0).max(zeros(1)) * 4 > pairs.len() * 3
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn byte_order_mark_is_stripped() {
        assert_eq!(read("\u{feff}a = 1".as_bytes()), Ok("a = 1"));
        assert_eq!(read(b"a = 1"), Ok("a = 1"));
        assert_eq!(read(b""), Ok(""));
    }

    #[test]
    fn utf16_is_detected_with_and_without_a_mark() {
        for text in ["\u{feff}listen = \"é\"", "listen = \"127.0.0.1:7400\"\r\n"] {
            for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(read(&utf16(text, bytes)), Err(EncodingError::Utf16));
            }
        }
    }

    #[test]
    fn invalid_utf8_is_reported_with_its_position() {
        assert_eq!(read(b"a = 1\nb = \"M\xfcller\""), Err(EncodingError::NotUtf8 { at: 12, line: 2 }));
        assert_eq!(
            read(b"\0\0\0\0\xff"),
            Err(EncodingError::NotUtf8 { at: 4, line: 1 }),
            "zeros alone are not UTF-16"
        );
    }
}
