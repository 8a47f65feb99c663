//! A bearer token with a valid checksum.

#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    server::parsers::sealed_bearer_token(text);
});
