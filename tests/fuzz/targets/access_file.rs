//! A client's access file.

#![no_main]

use input::access::AccessFile;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(access) = AccessFile::parse(bytes) {
        assert!(AccessFile::parse(access.to_json().as_bytes()) == Ok(access));
    }
});
