//! Sessions and guards with the signatures of the first release.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tenure_client::{api, compat};

use crate::machine::downgrade;
use crate::{
    Acquire, Belonging, Claim, Failure, Grant, Instant, Lost, LostWhy, Options, Outcome, Revoked, Step,
    Stepped, Transfer, Watcher,
};

/// Defines methods that call the wrapped type's method of the same name. An async method converts
/// the `Result` to an `Outcome`.
macro_rules! forward {
    ($owner:ident: $(fn $name:ident($($arg:ident: $type:ty),*) $(-> $output:ty)?;)+) => {$(
        #[doc = concat!("See [`tenure_client::", stringify!($owner), "::", stringify!($name), "`].")]
        pub fn $name(&self, $($arg: $type),*) $(-> $output)? {
            self.0.$name($($arg),*)
        }
    )+};
    ($owner:ident: $(async fn $name:ident($($arg:ident: $type:ty),*) -> $output:ty;)+) => {$(
        #[doc = concat!("See [`tenure_client::", stringify!($owner), "::", stringify!($name), "`].")]
        pub async fn $name(&self, $($arg: $type),*) -> $output {
            self.0.$name($($arg),*).await.into()
        }
    )+};
}

/// See [`tenure_client::Session`].
#[derive(Clone)]
pub struct Session(tenure_client::Session);

impl Session {
    /// Opens a session and waits until it has connected.
    pub async fn connect(options: Options) -> Result<Session, Failure> {
        Session::connect_in(options, Belonging::default()).await
    }

    /// Like [`Session::connect`], with an explicit cluster binding.
    pub async fn connect_in(options: Options, belonging: Belonging) -> Result<Session, Failure> {
        compat::connect(options, belonging).await.map(Session)
    }

    /// Opens a session without waiting for a connection.
    pub fn open(options: Options) -> Result<Session, Failure> {
        Session::open_in(options, Belonging::default())
    }

    /// Like [`Session::open`], with an explicit cluster binding.
    pub fn open_in(options: Options, belonging: Belonging) -> Result<Session, Failure> {
        compat::open(options, belonging).map(Session)
    }

    forward! { Session:
        fn instance() -> u64;
        fn cluster() -> Option<Arc<str>>;
        fn now() -> Instant;
        fn keep(grant: &Grant);
    }

    forward! { Session:
        async fn claim(claim: Claim) -> Outcome<Grant>;
        async fn acquire(acquire: Acquire) -> Outcome<Grant>;
        async fn extend(grant: &Grant, ttl: Duration) -> Outcome<Grant>;
        async fn release(grant: &Grant) -> Outcome<()>;
        async fn transfer(grant: &Grant, transfer: Transfer) -> Outcome<()>;
        async fn revoke(revoke: api::Revoke) -> Outcome<Revoked>;
        async fn pin(pin: api::Pin) -> Outcome<()>;
        async fn unpin(unpin: api::Unpin) -> Outcome<()>;
        async fn count(count: api::Count) -> Outcome<api::Counted>;
        async fn history(history: api::History) -> Outcome<api::Ends>;
        async fn check(namespace: &str, name: &str, token: u64) -> Outcome<api::Checked>;
        async fn wait(namespace: &str, name: &str, after: Option<u64>, timeout: Option<Duration>)
            -> Outcome<api::Free>;
        async fn watch(watch: api::Watch) -> Outcome<Watcher>;
    }

    /// See [`tenure_client::Session::get`].
    pub async fn get(&self, namespace: &str, name: &str) -> Outcome<api::Lease> {
        self.0.get(namespace, name).await.map(api::Lease::from).into()
    }

    /// See [`tenure_client::Session::list`].
    pub async fn list(&self, list: api::List) -> Outcome<api::Page> {
        self.0.list(list).await.map(api::Page::from).into()
    }

    /// See [`tenure_client::Session::with_deadline`].
    pub fn with_deadline(&self, deadline: Duration) -> Session {
        Session(self.0.with_deadline(deadline))
    }

    /// See [`tenure_client::Session::hold`].
    pub async fn hold(&self, acquire: Acquire) -> Outcome<Guard> {
        self.0.hold(acquire).await.map(Guard).into()
    }

    /// See [`tenure_client::Session::guard`].
    pub fn guard(&self, grant: Grant) -> Guard {
        Guard(self.0.guard(grant))
    }

    /// See [`tenure_client::Session::bulk`].
    pub async fn bulk(&self, steps: Vec<Step>) -> Result<Vec<Outcome<Stepped>>, Failure> {
        Ok(self.0.bulk(steps).await?.into_iter().map(Outcome::from).collect())
    }

    /// See [`tenure_client::Session::call`].
    pub async fn call(&self, call: api::Call, deadline: Duration) -> Result<api::Reply, Failure> {
        self.0.call(call.into(), deadline).await.map(downgrade)
    }

    /// See [`tenure_client::Session::close`].
    pub async fn close(self) {
        self.0.close().await;
    }
}

impl From<tenure_client::Session> for Session {
    fn from(session: tenure_client::Session) -> Session {
        Session(session)
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// See [`tenure_client::Guard`].
#[must_use = "a guard that is dropped releases its lease"]
pub struct Guard(tenure_client::Guard);

impl Guard {
    forward! { Guard:
        fn token() -> u64;
        fn grant() -> &Grant;
        fn is_held() -> bool;
        fn safe_until() -> Option<Instant>;
        fn remaining() -> Duration;
        fn ending() -> Option<LostWhy>;
        fn lost() -> impl Future<Output = Lost> + Send + use<>;
    }

    /// See [`tenure_client::Guard::into_grant`].
    pub fn into_grant(self) -> Grant {
        self.0.into_grant()
    }

    /// See [`tenure_client::Guard::release`].
    pub async fn release(self) -> Outcome<()> {
        self.0.release().await.into()
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
