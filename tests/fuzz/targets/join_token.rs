//! A join token.

#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    server::parsers::join_token(text);
});
