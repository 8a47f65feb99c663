//! The payload of a log entry.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    replica::parsers::payload(bytes);
});
