//! The public items of `tenure_client`.

use std::error::Error as StdError;
use std::fmt::Debug;
use std::fmt::Display;
use std::hash::Hash;
use std::ops::Deref;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use tenure_client::api;
use tenure_client::api::wire;
use tenure_client::machine;
use tenure_client::{
    Acquire, BEARER_START, Bearer, Checked, Claim, ClientCertFiles, Clock, ClusterBinding, Code,
    ConnectionEvent, Count, Counted, Download, DownloadError, Endpoint, EndpointError, Ends, EnvError, Error,
    Event, ForeignEndpoint, Free, Grant, Guard, Guards, History, HolderClock, Instant, InvalidEndpoint,
    InvalidPeriod, InvalidToken, Job, Kind, Lease, LeaseSet, LeaseSetError, List, Loss, LossReason,
    NAMESPACE_DEFAULT, OnForeign, OnLink, Once, Options, PORT_DEFAULT, Page, Period, Pin, PoolSizeWarning,
    Problem, Revocation, Revoke, Session, Step, StepOutput, Tls, TlsError, TlsFiles, Transfer, Unavailable,
    Unknown, Unpin, Watch, Watcher, What, fetch, normalized,
};

use super::Shared;

constants! {
    BEARER_START: &str;
    Instant::ZERO: Instant;
    NAMESPACE_DEFAULT: &str;
    PORT_DEFAULT: u16;
}

aliases! {
    Checked = api::Checked;
    Code = api::Code;
    Count = api::Count;
    Counted = api::Counted;
    Ends = api::Ends;
    Event = api::Event;
    Free = api::Free;
    History = api::History;
    Kind = api::Kind;
    Lease = wire::Lease;
    List = api::List;
    OnForeign = Arc<dyn Fn(&ForeignEndpoint) + Send + Sync>;
    OnLink = Arc<dyn Fn(ConnectionEvent<'_>) + Send + Sync>;
    Page = wire::Page;
    Pin = api::Pin;
    Problem = api::Problem;
    Revoke = api::Revoke;
    Unpin = api::Unpin;
    Watch = api::Watch;
    What = api::What;
}

exact_structs! {
    Acquire { namespace: String, name: String, holder: String, ttl: Duration, value: Option<String>, timeout:
        Option<Duration> }
    Claim { namespace: String, name: String, holder: String, ttl: Duration, value: Option<String> }
    ClientCertFiles { cert: PathBuf, key: PathBuf }
    ClusterBinding { cluster: Option<String>, on_foreign: Option<OnForeign> }
    DownloadError { endpoint: String, cause: String }
    EndpointError { endpoint: String, cause: String }
    ForeignEndpoint { endpoint: String, cluster: String, own: String }
    InvalidToken {}
    Loss { token: u64, why: LossReason }
    Options { endpoints: Vec<Endpoint>, home_after: Duration, tls: Option<Tls>, token: Option<Bearer>, agent:
        Option<String>, deadline: Duration, connect_timeout: Duration, on_link: Option<OnLink>, clock:
        Option<Arc<dyn Clock>> }
    TlsFiles { ca: PathBuf, own: Option<ClientCertFiles> }
    Transfer { to: String, force: bool, ttl: Option<Duration> }
    Unknown { unanswered: u32, last: Option<Problem> }
}

growing_structs! {
    LeaseSetError { error: Error, name: Option<String> }
    PoolSizeWarning { pool: String, slots: u32, holder: String }
}

exact_enums! {
    ConnectionEvent { Reached { endpoint: &str }, Lost { endpoint: &str, cause: &str } }
    Error { Refused(Problem), Unavailable(Unavailable), Unknown(Unknown) }
    LossReason { Released, Ended(Problem), Revoked { reason: Option<String> }, Replaced { by: u64 }, Expired }
    Once { Due(Job), Done(Problem) }
    Revocation { Ended(api::Released), Ending(api::Ending) }
    Step { Claim(Claim), Extend(Grant, Duration), Release(Grant) }
    StepOutput { Granted(Grant), Released }
    Unavailable { Answered(Problem), Unreachable(Vec<EndpointError>), Unanswered { endpoint: String, waited:
        Duration }, LetGo { token: u64 }, Closed, NoClock { cause: String }, Unread { limit: usize } }
}

functions! {
    fn Acquire::new(&str, &str) -> Acquire;
    fn Acquire::new(String, String) -> Acquire;
    fn Bearer::parse(&str) -> Result<Bearer, InvalidToken>;
    fn Claim::new(&str, &str) -> Claim;
    fn Claim::new(String, String) -> Claim;
    fn Download::endpoint(&Download) -> &Endpoint;
    async Download::piece(&mut Download, Duration) -> Result<Option<bytes::Bytes>, DownloadError>;
    fn Endpoint::parse_list(&str) -> Result<Vec<Endpoint>, InvalidEndpoint>;
    fn Endpoint::host(&Endpoint) -> &str;
    fn Endpoint::port(&Endpoint) -> u16;
    fn Endpoint::is_tls(&Endpoint) -> bool;
    fn EnvError::variable(&EnvError) -> &str;
    fn Grant::namespace(&Grant) -> &str;
    fn Grant::name(&Grant) -> &str;
    fn Grant::token(&Grant) -> u64;
    fn Grant::slot(&Grant) -> Option<u32>;
    fn Grant::instance(&Grant) -> u64;
    fn Grant::held_for(&Grant) -> Duration;
    fn Grant::ttl(&Grant) -> Duration;
    fn Grant::extend_after(&Grant) -> Duration;
    fn Grant::is_held(&Grant) -> bool;
    fn Grant::safe_until(&Grant) -> Option<Instant>;
    fn Grant::remaining(&Grant) -> Duration;
    fn Grant::is_over(&Grant) -> bool;
    fn Guard::token(&Guard) -> u64;
    fn Guard::grant(&Guard) -> &Grant;
    fn Guard::slot(&Guard) -> Option<u32>;
    fn Guard::pool_warning(&Guard) -> Option<&PoolSizeWarning>;
    fn Guard::held_for(&Guard) -> Duration;
    async Guard::set_value(&Guard, &str) -> Result<(), Error>;
    async Guard::set_value(&Guard, String) -> Result<(), Error>;
    fn Guard::is_held(&Guard) -> bool;
    fn Guard::safe_until(&Guard) -> Option<Instant>;
    fn Guard::remaining(&Guard) -> Duration;
    fn Guard::ending(&Guard) -> Option<LossReason>;
    async Guard::lost(&Guard) -> Loss;
    fn Guard::into_grant(Guard) -> Grant;
    async Guard::release(Guard) -> Result<(), Error>;
    async Guard::release_with_cooldown(Guard, Duration) -> Result<(), Error>;
    fn Guards::named(&Guards, &str) -> Option<&Guard>;
    fn Guards::is_held(&Guards) -> bool;
    async Guards::lost(&Guards) -> Loss;
    async Guards::release(Guards) -> Result<(), Error>;
    fn HolderClock::start() -> std::io::Result<HolderClock>;
    fn Instant::from_nanos(u64) -> Instant;
    fn Instant::from_millis(u64) -> Instant;
    fn Instant::as_nanos(Instant) -> u64;
    fn Instant::after(Instant, Duration) -> Instant;
    fn Instant::until(Instant, Instant) -> Duration;
    async Job::finish(Job) -> Result<(), Error>;
    fn Job::into_guard(Job) -> Guard;
    fn LeaseSet::new([&str; 2], &str) -> LeaseSet;
    fn LeaseSet::new(Vec<String>, String) -> LeaseSet;
    fn LeaseSet::namespace(LeaseSet, &str) -> LeaseSet;
    fn LeaseSet::namespace(LeaseSet, String) -> LeaseSet;
    fn LeaseSet::ttl(LeaseSet, Duration) -> LeaseSet;
    fn LeaseSet::value(LeaseSet, Option<String>) -> LeaseSet;
    fn LeaseSet::timeout(LeaseSet, Option<Duration>) -> LeaseSet;
    fn LossReason::end(&LossReason) -> Option<&api::End>;
    fn LossReason::reason(&LossReason) -> Option<&str>;
    fn Options::from_env() -> Result<Options, EnvError>;
    fn Options::new(Vec<Endpoint>) -> Options;
    fn Period::new(Duration) -> Result<Period, InvalidPeriod>;
    fn Period::counted(Period) -> Duration;
    fn Period::cooldown(Period, Duration) -> Duration;
    fn Period::retry_after(Period, &Problem) -> Option<Duration>;
    async Session::acquire(&Session, Acquire) -> Result<Grant, Error>;
    async Session::hold(&Session, Acquire) -> Result<Guard, Error>;
    async Session::try_hold(&Session, Acquire) -> Result<Guard, Error>;
    fn Session::guard(&Session, Grant) -> Guard;
    async Session::hold_all(&Session, LeaseSet) -> Result<Guards, LeaseSetError>;
    async Session::try_hold_all(&Session, LeaseSet) -> Result<Guards, LeaseSetError>;
    async Session::once(&Session, Acquire, Period) -> Result<Once, Error>;
    async Session::transfer(&Session, &Grant, Transfer) -> Result<(), Error>;
    async Session::revoke(&Session, Revoke) -> Result<Revocation, Error>;
    async Session::pin(&Session, Pin) -> Result<(), Error>;
    async Session::unpin(&Session, Unpin) -> Result<(), Error>;
    async Session::get(&Session, &str, &str) -> Result<Lease, Error>;
    async Session::list(&Session, List) -> Result<Page, Error>;
    async Session::count(&Session, Count) -> Result<Counted, Error>;
    async Session::history(&Session, History) -> Result<Ends, Error>;
    async Session::check(&Session, &str, &str, u64) -> Result<Checked, Error>;
    async Session::wait(&Session, &str, &str, Option<u64>, Option<Duration>) -> Result<Free, Error>;
    async Session::require_cluster_version(&Session, u32) -> Result<(), Error>;
    async Session::hold_slot(&Session, Acquire, u32) -> Result<Guard, Error>;
    async Session::connect(Options) -> Result<Session, Error>;
    async Session::connect_in(Options, ClusterBinding) -> Result<Session, Error>;
    fn Session::open(Options) -> Result<Session, Error>;
    fn Session::open_in(Options, ClusterBinding) -> Result<Session, Error>;
    fn Session::with_deadline(&Session, Duration) -> Session;
    fn Session::instance(&Session) -> u64;
    fn Session::cluster(&Session) -> Option<Arc<str>>;
    fn Session::now(&Session) -> Instant;
    async Session::claim(&Session, Claim) -> Result<Grant, Error>;
    async Session::extend(&Session, &Grant, Duration) -> Result<Grant, Error>;
    async Session::release(&Session, &Grant) -> Result<(), Error>;
    async Session::release_with_cooldown(&Session, &Grant, Duration) -> Result<(), Error>;
    fn Session::keep(&Session, &Grant);
    async Session::bulk(&Session, Vec<Step>) -> Result<Vec<Result<StepOutput, Error>>, Error>;
    async Session::call(&Session, wire::Call, Duration) -> Result<wire::Reply, Error>;
    async Session::close(Session);
    async Session::watch(&Session, Watch) -> Result<Watcher, Error>;
    fn Tls::load(TlsFiles) -> Result<Tls, TlsError>;
    fn Tls::with_own_tickets(&Tls) -> Tls;
    fn Transfer::to(&str) -> Transfer;
    fn Transfer::to(String) -> Transfer;
    async Watcher::next(&mut Watcher) -> Option<Result<Event, Error>>;
    fn Watcher::revision(&Watcher) -> u64;
    async fetch(&[Endpoint], (Option<&Tls>, Option<&Bearer>), &str, Duration) -> Result<Download, Error>;
    fn normalized(&str) -> String;
}

traits! {
    Acquire, Claim, ClientCertFiles, EndpointError, LeaseSet, Revocation, TlsFiles, Transfer: [Clone + Debug +
        Eq + Shared];
    Bearer: [Clone + Eq + Debug + Shared];
    ClusterBinding: [Clone + Default + Debug + Shared];
    ConnectionEvent<'_>, Period: [Copy + Debug + Eq + Shared];
    Download, Guard, Once, Watcher: [Debug + Shared];
    DownloadError, EnvError, ForeignEndpoint, InvalidEndpoint, PoolSizeWarning, TlsError, Unavailable: [Clone
        + Eq + StdError + Shared];
    Endpoint: [Clone + Debug + Ord + Hash + Display + FromStr + Shared];
    Error: [Clone + Eq + StdError + From<LeaseSetError> + Shared];
    Grant, Options, Session, Step, StepOutput, Tls: [Clone + Debug + Shared];
    Guards: [Debug + Deref<Target = [Guard]> + IntoIterator<Item = Guard> + Shared];
    HolderClock: [Debug + Clock + Shared];
    Instant: [Copy + Debug + Default + Ord + Hash + Display + Shared];
    InvalidPeriod, InvalidToken: [Copy + Eq + StdError + Shared];
    Job: [Debug + Deref<Target = Guard> + Shared];
    LeaseSetError: [Clone + Eq + StdError + From<Error> + Shared];
    Loss, Unknown: [Clone + Debug + Eq + Display + Shared];
    LossReason: [Clone + Debug + Eq + Display + From<machine::End> + Shared];
}

/// A program can implement the trait with only this method.
impl Clock for super::Own {
    fn now(&self) -> Instant {
        Instant::ZERO
    }
}
