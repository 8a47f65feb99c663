//! A session frame from a server.

#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    fuzz::server_frame(text);
});
