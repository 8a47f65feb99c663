//! A join token with a valid checksum.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    server::parsers::sealed_join_token(bytes);
});
