//! The body of a JSON call to the etcd port.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    etcd::parsers::json(bytes);
});
