//! The tests of the binary, as real processes.
//!
//! They form one binary, because each binary compiles and links its generic code again. A new file
//! needs a line below.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod access_file;
mod backup;
mod bad_input;
mod bindings;
mod cluster;
mod commands;
mod common;
mod contention;
mod escapes;
mod etcd_port;
mod extends;
mod help;
mod jobs;
mod juju;
mod juju_limits;
mod limits;
mod plot;
mod process;
mod queue;
mod reload;
mod run;
mod rust_client;
mod rust_schedules;
mod scope;
mod status;
mod store_usage;
mod test_server;
mod tls;
mod tls_algorithms;
mod token_rotation;
mod tokens;

#[path = "."]
mod slow {
    mod activity;
    mod aged;
    mod backup_tokens;
    mod ca_change;
    mod claimer;
    mod inheritance;
    mod killed;
    mod long_lists;
    mod managed;
    mod outage;
    mod peers_tls;
    mod places;
    mod recover_tls;
    mod restore_managed;
    mod secrets;
    mod silence;
    mod ticket_deadlines;
}
