//! A secret invitation, as text and with a valid checksum.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    server::parsers::invitation(&String::from_utf8_lossy(bytes));
    server::parsers::sealed_invitation(bytes);
});
