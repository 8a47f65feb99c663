//! The signatures of the functions that the release added to `tenure_client`, except the hidden
//! ones. The code is only type-checked, and never runs.

use std::time::Duration;

use tenure_client::api::calls::{Call, Reply};
use tenure_client::machine::{Machine, steps};
use tenure_client::testing::{FiredRun, TestServer};
use tenure_client::{Election, Error, Grant, Instant, Schedule, Session};

const _: fn(Election, Duration) -> Election = Election::restart_after;
const _: fn(&Grant) -> Option<String> = Grant::extend_failure;
const _: fn(&mut Machine) = Machine::avoid_silent_members;
const _: fn(&mut Machine, Instant, steps::Input, &mut Vec<steps::Effect>) = Machine::handle;
const _: fn(Schedule, u32) -> Schedule = Schedule::attempts;
const _: fn(Schedule, Duration) -> Schedule = Schedule::finish_within;
const _: fn(Schedule, bool) -> Schedule = Schedule::report_messages;
const _: fn(Schedule, Duration) -> Schedule = Schedule::retry_after;

pub fn execute(session: &Session, call: Call) -> impl Future<Output = Result<Reply, Error>> + Send {
    session.execute(call, Duration::ZERO)
}

pub fn fire(server: &TestServer) -> impl Future<Output = Result<FiredRun, Error>> + Send {
    server.fire("name")
}

pub fn fire_in(server: &TestServer) -> impl Future<Output = Result<FiredRun, Error>> + Send {
    server.fire_in("namespace", "name", Duration::ZERO)
}
