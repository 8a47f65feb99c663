//! A session frame from a client.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    server::parsers::client_frame(bytes);
});
