//! The body of a gRPC call to the etcd port.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    etcd::parsers::grpc(bytes);
});
