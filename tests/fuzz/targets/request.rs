//! A request from another member.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    replica::parsers::request::<openraft_rt_tokio::TokioRuntime>(bytes);
});
