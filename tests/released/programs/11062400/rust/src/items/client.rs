//! The new public items of `tenure_client`.

use std::error::Error as StdError;
use std::fmt::Debug;
use std::ops::Deref;
use std::str::FromStr;
use std::time::Duration;

use tenure_client::api::wire;
use tenure_client::{
    Acquire, Claim, Election, Endpoint, EnvError, Error, GetQueue, Guard, Guards, Health, Instant,
    InvalidTimeUnit, Job, JobEnd, JobReceipt, Leader, LeaseQueue, LeaseSet, Loss, LossReason, Namespace,
    Observer, Once, OnceOptions, Period, Session, Term, TimeUnit, marker_name,
};

use super::Shared;

constants! {
    JobEnd::SUCCEEDED: JobEnd;
    JobEnd::FAILED: JobEnd;
    JobEnd::TERMINATED: JobEnd;
    TimeUnit::DAY: TimeUnit;
    TimeUnit::WEEK: TimeUnit;
    TimeUnit::MONTH: TimeUnit;
}

aliases! {
    GetQueue = wire::GetQueue;
    LeaseQueue = wire::LeaseQueue;
}

exact_structs! {
    Leader { holder: String, token: u64, value: Option<String> }
}

growing_structs! {
    Health { healthy: bool, leading: bool, reason: String }
    JobReceipt { cooldown: Result<Option<Duration>, Error>, release: Result<(), Error> }
}

functions! {
    fn Election::namespace(Election, &str) -> Election;
    fn Election::holder(Election, &str) -> Election;
    fn Election::ttl(Election, Duration) -> Election;
    fn Election::value(Election, &str) -> Election;
    async Election::campaign(&Election) -> Result<Term, Error>;
    async Election::proclaim(&Election, &str) -> Result<(), Error>;
    async Election::resign(&Election) -> Result<(), Error>;
    async Election::leader(&Election) -> Result<Option<Leader>, Error>;
    fn Election::observe(&Election) -> Observer;
    fn Election::health(&Election) -> Health;
    fn Endpoint::prefix(&Endpoint) -> &str;
    fn Error::is_cooldown_refused(&Error) -> bool;
    fn Error::is_other_cluster(&Error) -> bool;
    fn Error::may_count_as_done(&Error) -> bool;
    async Guard::until_ending(&Guard) -> LossReason;
    async Guards::until_ending(&Guards) -> LossReason;
    fn Job::key(&Job) -> Option<&str>;
    fn Job::marker(&Job) -> Option<&Guard>;
    fn Job::is_held(&Job) -> bool;
    fn Job::safe_until(&Job) -> Option<Instant>;
    fn Job::remaining(&Job) -> Duration;
    fn Job::ending(&Job) -> Option<LossReason>;
    async Job::until_ending(&Job) -> LossReason;
    async Job::lost(&Job) -> Loss;
    async Job::fail(Job) -> Result<(), Error>;
    async Job::end(Job, JobEnd) -> JobReceipt;
    fn JobEnd::exit_code(JobEnd, Option<u8>) -> JobEnd;
    fn JobEnd::count_as_done(JobEnd) -> JobEnd;
    fn Namespace::from_env() -> Result<Namespace, EnvError>;
    fn Namespace::as_str(&Namespace) -> &str;
    fn Namespace::claim(&Namespace, &str, &str) -> Claim;
    fn Namespace::acquire(&Namespace, &str, &str) -> Acquire;
    fn Namespace::lease_set(&Namespace, Vec<&str>, &str) -> LeaseSet;
    async Observer::next(&mut Observer) -> Result<Option<Leader>, Error>;
    fn OnceOptions::remember(OnceOptions, Option<Duration>) -> OnceOptions;
    fn OnceOptions::at_most_once(OnceOptions, bool) -> OnceOptions;
    fn Period::may_drop_run(Period, &wire::Problem) -> bool;
    fn Session::election(&Session, &str) -> Election;
    async Session::hold_queued(&Session, Acquire) -> Result<Guard, Error>;
    fn Session::with_holder(&Session, &str) -> Session;
    async Session::default_holder(&Session) -> Result<String, Error>;
    async Session::credential_holder(&Session) -> Result<Option<String>, Error>;
    async Session::once_each(&Session, Acquire, TimeUnit, OnceOptions) -> Result<Once, Error>;
    async Session::once_for(&Session, Acquire, &str, OnceOptions) -> Result<Once, Error>;
    async Session::queue(&Session, wire::GetQueue) -> Result<wire::LeaseQueue, Error>;
    async Term::cancelled(&Term) -> ();
    fn Term::is_cancelled(&Term) -> bool;
    fn TimeUnit::every(Duration) -> Result<TimeUnit, InvalidTimeUnit>;
    fn TimeUnit::length(TimeUnit) -> Duration;
    fn TimeUnit::is_local(TimeUnit) -> bool;
    fn TimeUnit::default_remember(TimeUnit) -> Duration;
    fn TimeUnit::current_key(TimeUnit) -> String;
    fn TimeUnit::key_at(TimeUnit, i64) -> String;
    fn marker_name(&str, &str) -> Result<String, Error>;
}

traits! {
    Election: [Clone + Debug + Shared];
    Health, JobReceipt, Leader, Namespace: [Clone + Debug + Eq + Shared];
    InvalidTimeUnit: [Clone + Eq + StdError + Shared];
    JobEnd: [Copy + Debug + Eq + Shared];
    Observer: [Debug + Shared];
    OnceOptions: [Copy + Debug + Default + Eq + Shared];
    Term: [Clone + Debug + Deref<Target = Guard> + Shared];
    TimeUnit: [Copy + Debug + Eq + FromStr + Shared];
}

check! {
    let election = any::<Election>();
    let leading = election.lead(async {}, |_: Term| async { any::<Result<u8, Error>>() });
    let _: Result<Option<u8>, Error> = super::output(leading);
}
