//! The signatures of the functions that the release added to `tenure_client`, except the hidden
//! ones. The code is only type-checked, and never runs.

use std::fmt::Debug;
use std::future::{pending, ready};
use std::io;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use tenure_client::machine::Machine;
use tenure_client::testing::TestServer;
use tenure_client::{
    Acquire, Bearer, Election, EnvError, Error, Guard, Job, JobEnd, LossReason, Namespace, OnceOptions,
    Period, Schedule, ScheduledRun, Session, TimeUnit,
};

const _: JobEnd = JobEnd::TIMED_OUT;
const _: fn(Bearer, PathBuf) -> Bearer = Bearer::follow_access_file;
const _: fn(Bearer, &'static str) -> Bearer = Bearer::follow_file;
const _: fn(Election, Duration) -> Election = Election::stop_margin;
const _: fn(&Guard) -> u64 = Guard::instance;
const _: fn(&Job) -> bool = Job::is_cancelled;
const _: fn(&mut Machine, u32) = Machine::assume_cluster_version;
const _: fn(OnceOptions, TimeUnit) -> Result<OnceOptions, Error> = OnceOptions::for_unit;
const _: fn(OnceOptions, Duration) -> OnceOptions = OnceOptions::max_time;
const _: fn(OnceOptions, Option<Duration>) -> OnceOptions = OnceOptions::max_time;
const _: fn(OnceOptions, Duration) -> OnceOptions = OnceOptions::stop_margin;
const _: fn(Period, Duration) -> Period = Period::stop_margin;
const _: fn(Schedule, bool) -> Schedule = Schedule::at_most_once;
const _: fn(Schedule, Duration) -> Schedule = Schedule::catch_up;
const _: fn(Schedule, String) -> Schedule = Schedule::holder;
const _: fn(Schedule, Duration) -> Schedule = Schedule::max_time;
const _: fn(Schedule, String) -> Schedule = Schedule::namespace;
const _: fn(Schedule, Duration) -> Schedule = Schedule::stop_margin;
const _: fn(Schedule, Duration) -> Schedule = Schedule::ttl;
const _: fn(&ScheduledRun) -> &str = ScheduledRun::key;
const _: fn(&ScheduledRun) -> SystemTime = ScheduledRun::scheduled_at;
const _: fn(&ScheduledRun) -> u64 = ScheduledRun::token;
const _: fn(&Session, String, String, String) -> Schedule = Session::schedule;
const _: fn(&Session) -> Session = Session::without_direct_acquires;
const _: fn(&str) -> io::Result<TestServer> = TestServer::attach;
const _: fn(&TestServer) -> Result<Namespace, EnvError> = TestServer::namespace;

pub fn hold_as_standby(
    session: &Session,
    acquire: Acquire,
) -> impl Future<Output = Result<Guard, Error>> + Send {
    session.hold_as_standby(acquire)
}

pub fn job_cancelled(job: &Job) -> impl Future<Output = LossReason> + Send + use<> {
    job.cancelled()
}

pub fn run(schedule: &Schedule) -> impl Future<Output = Result<(), Error>> + Send {
    schedule.run(pending::<io::Result<()>>(), |_: ScheduledRun| ready(Ok::<(), String>(())))
}

pub fn run_cancelled(run: &ScheduledRun) -> impl Future<Output = ()> + Send {
    run.cancelled()
}

pub fn traits(schedule: Schedule, run: ScheduledRun) -> impl Clone + Debug + Send + Sync + Unpin {
    (schedule, run)
}
