//! A snapshot with valid checksums.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    replica::parsers::sealed_snapshot(bytes);
});
