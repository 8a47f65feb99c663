//! A log segment with arbitrary records and valid checksums.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    replica::parsers::records(bytes);
});
