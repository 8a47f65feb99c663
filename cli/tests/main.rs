//! The tests of the binary, as real processes.
//!
//! They form one binary, because each binary compiles and links its generic code again. A new file
//! needs a line below.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod backup;
mod bad_input;
mod bench;
mod ca_change;
mod claimer;
mod cluster;
mod commands;
mod contention;
mod escapes;
mod etcd_port;
mod extends;
mod guard;
mod jobs;
mod juju;
mod killed;
mod long_lists;
mod node;
mod operating;
mod outage;
mod peers_tls;
mod places;
mod plot;
mod postgres;
mod process;
mod queue;
mod recover_tls;
mod reload;
mod resumption;
mod run;
mod rust_client;
mod secrets;
mod secured;
mod status;
mod steps;
mod test_server;
mod tls;
mod token_rotation;
mod tokens;
