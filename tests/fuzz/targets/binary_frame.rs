//! A binary call or reply.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    fuzz::binary_frame(bytes);
});
