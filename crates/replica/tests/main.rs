//! The tests of the replica and of its log, through the crate's public interface.
//!
//! They form one binary, because each binary compiles and links its generic code again. A new file
//! needs a line below.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod any_member;
mod cluster;
mod common;
mod cuts;
mod direct;
mod keys;
mod locks;
mod log_append_and_reopen;
mod log_disk_full;
mod log_failed_sync;
mod log_odd_records;
mod log_support;
mod log_wrong_files;
mod one_node;
mod queue;
mod removed;
mod restore;
mod revoked;

#[path = "."]
mod slow {
    mod faults;
    mod log_bit_flips;
    mod log_kill;
    mod log_power_cut;
    mod log_sealed_records;
    mod log_torn_write;
    mod sweep;
}
