//! The outcome of a forwarded request.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    fuzz::outcome(bytes);
});
