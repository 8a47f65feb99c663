//! Sizes such as `64MiB`: a whole number and its unit.

/// The units, and how many bytes each has.
const UNITS: [(&str, u64); 3] = [("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)];

/// Parses a size into bytes. Returns `None` if it is malformed or overflows a `u64`.
pub fn parse(text: &str) -> Option<u64> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at(digits);
    let (_, scale) = UNITS.iter().find(|(name, _)| *name == unit)?;
    number.parse::<u64>().ok()?.checked_mul(*scale)
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn a_size_is_a_whole_number_with_a_binary_unit() {
        assert_eq!(parse("64MiB"), Some(64 << 20));
        for wrong in ["", "64", "MiB", "64MB", "64 MiB", "1.5GiB", "-1MiB", "99999999999GiB"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
