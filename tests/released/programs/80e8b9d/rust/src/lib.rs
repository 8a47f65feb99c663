//! A program written against the Rust client of the first release. It must keep compiling and
//! behaving the same. It calls every function, names all fields in struct literals, and matches
//! without wildcards. Never change it. An `address` is that of a new server.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use client::{
    Acquire, Bearer, BrokenOff, Claim, Clock, Endpoint, Failure, Fetched, Grant, Guard, HolderClock, Instant,
    InvalidEndpoint, InvalidToken, LinkNews, Lost, LostWhy, OnLink, Options, Outcome, OwnFiles, Revoked,
    Session, Step, Stepped, Tls, TlsError, TlsFiles, Transfer, Try, Unavailable, Unknown, Watcher, fetch,
};

const TTL: Duration = Duration::from_secs(60);
const PATIENCE: Duration = Duration::from_secs(20);

fn namespace() -> String {
    api::NAMESPACE_DEFAULT.to_owned()
}

fn claim(name: &str) -> Claim {
    let (namespace, holder) = ("default".to_owned(), "h".to_owned());
    Claim { namespace, name: name.to_owned(), holder, ttl: TTL, value: Some("here".to_owned()) }
}

fn acquire(name: &str, holder: &str) -> Acquire {
    let (namespace, name, holder) = ("default".to_owned(), name.to_owned(), holder.to_owned());
    // A holder learns of a revoke at its next extend, after a third of the ttl.
    let ttl = Duration::from_secs(15);
    Acquire { namespace, name, holder, ttl, value: None, timeout: Some(PATIENCE) }
}

/// Options with every field named, and a counter of the links that they report.
fn options(address: &str) -> (Options, Arc<AtomicUsize>) {
    let reached = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&reached);
    let on_link: OnLink = Arc::new(move |news: LinkNews<'_>| match news {
        LinkNews::Reached { endpoint: _ } => drop(counter.fetch_add(1, Ordering::SeqCst)),
        LinkNews::Lost { endpoint: _, cause: _ } => {}
    });
    let clock: Arc<dyn Clock> = Arc::new(HolderClock::start().unwrap());
    let options = Options {
        endpoints: Endpoint::parse_list(address).unwrap(),
        home_after: Duration::from_secs(30),
        tls: None,
        token: None,
        agent: Some("released 0.1.0".to_owned()),
        deadline: Duration::from_secs(10),
        connect_timeout: Duration::from_secs(5),
        on_link: Some(on_link),
        clock: Some(clock),
    };
    (options, reached)
}

async fn connect(address: &str) -> Session {
    Session::connect(options(address).0).await.unwrap()
}

pub async fn claims_extends_and_releases(address: &str) {
    let (options, reached) = options(address);
    let session: Session = Session::open(options).unwrap().with_deadline(PATIENCE);
    let grant: Grant = session.claim(claim("a")).await.into_result().unwrap();
    assert_eq!((grant.namespace(), grant.name(), grant.token(), grant.ttl()), ("default", "a", 1, TTL));
    assert!(grant.is_held() && !grant.is_over() && grant.remaining() > Duration::ZERO);
    assert!(grant.extend_after() < TTL && grant.safe_until() > Some(session.now()));
    let grant = session.extend(&grant, 2 * TTL).await.into_result().unwrap();
    assert_eq!((grant.token(), grant.ttl()), (1, 2 * TTL));
    let lease: api::Lease = session.get("default", "a").await.into_result().unwrap();
    assert_eq!(lease.held.unwrap().value.as_deref(), Some("here"));
    session.release(&grant).await.into_result().unwrap();
    assert!(grant.is_over() && session.instance() > 0 && reached.load(Ordering::SeqCst) == 1);
    session.close().await;
}

pub async fn guards_wait_and_hear_of_their_loss(address: &str) {
    let (first, second) = (connect(address).await, connect(address).await);
    let guard: Guard = first.hold(acquire("a", "h1")).await.into_result().unwrap();
    assert!(guard.is_held() && guard.ending().is_none() && guard.safe_until().is_some());
    assert!(guard.remaining() > Duration::ZERO && guard.token() == guard.grant().token());
    let waiting = tokio::spawn(async move { second.hold(acquire("a", "h2")).await.into_result() });
    guard.release().await.into_result().unwrap();
    let next = waiting.await.unwrap().unwrap();
    let lost = next.lost();
    let session = connect(address).await;
    let revoke = api::Revoke {
        name: "a".to_owned(),
        token: next.token(),
        why: "maintenance".to_owned(),
        now: true,
        namespace: namespace(),
        ..api::Revoke::default()
    };
    match session.revoke(revoke).await.into_result().unwrap() {
        Revoked::Ended(released) => assert_eq!(released.token, next.token()),
        Revoked::Ending(_) => panic!("it was to end at once"),
    }
    let Lost { token, why } = tokio::time::timeout(PATIENCE, lost).await.unwrap();
    assert_eq!((token, why.reason(), why.end().is_some()), (next.token(), Some("maintenance"), true));
    match why {
        LostWhy::Ended(problem) => assert_eq!(problem.code, api::Code::Lost),
        LostWhy::Released
        | LostWhy::Revoked { reason: _ }
        | LostWhy::Replaced { by: _ }
        | LostWhy::Expired => {
            panic!("the cluster said that it had ended")
        }
    }
}

pub async fn reads_pins_hands_on_and_watches(address: &str) {
    let session = connect(address).await;
    let watch = api::Watch { name: Some("a".to_owned()), namespace: namespace(), ..api::Watch::default() };
    let mut watcher: Watcher = session.watch(watch).await.into_result().unwrap();
    let grant = session.acquire(acquire("a", "h")).await.into_result().unwrap();
    let event = watcher.next().await.unwrap().unwrap();
    assert_eq!((event.name.as_str(), event.revision), ("a", watcher.revision()));
    let (name, entity) = ("a".to_owned(), "machine-0".to_owned());
    let pin = api::Pin {
        name: name.clone(),
        entity: entity.clone(),
        namespace: namespace(),
        ..api::Pin::default()
    };
    session.pin(pin).await.into_result().unwrap();
    session
        .unpin(api::Unpin { name, entity, namespace: namespace(), ..api::Unpin::default() })
        .await
        .into_result()
        .unwrap();
    assert_eq!(session.count(api::Count::default()).await.into_result().unwrap().held, 1);
    assert_eq!(session.list(api::List::default()).await.into_result().unwrap().leases.len(), 1);
    let checked = session.check("default", "a", grant.token()).await.into_result().unwrap();
    assert_eq!(checked.holder, "h");
    let transfer = Transfer { to: "h2".to_owned(), force: true, ttl: Some(TTL) };
    session.transfer(&grant, transfer).await.into_result().unwrap();
    let history =
        api::History { name: Some("a".to_owned()), namespace: namespace(), ..api::History::default() };
    // The heir's unconfirmed grant may have ended too.
    let oldest = session.history(history).await.into_result().unwrap().ends.pop().unwrap();
    assert_eq!((oldest.end.token, oldest.end.why.as_str()), (grant.token(), "transferred"));
    let free = session.wait("default", "b", None, Some(TTL)).await.into_result().unwrap();
    assert!(free.revision > 0);
    let guard = session.guard(session.claim(claim("kept")).await.into_result().unwrap());
    session.keep(&guard.into_grant());
}

pub async fn steps_of_a_bulk_call_stand_each_for_itself(address: &str) {
    let session = connect(address).await;
    let grant = session.claim(claim("a")).await.into_result().unwrap();
    let steps = vec![Step::Extend(grant, TTL), Step::Claim(claim("b"))];
    for outcome in session.bulk(steps).await.unwrap() {
        match outcome {
            Outcome::Done(Stepped::Granted(grant)) => assert!(grant.is_held()),
            Outcome::Done(Stepped::Released)
            | Outcome::Refused(_)
            | Outcome::Unavailable(_)
            | Outcome::Unknown(_) => {
                panic!("both were granted")
            }
        }
    }
    let get = api::Get { name: "b".to_owned(), namespace: namespace(), ..api::Get::default() };
    let api::Reply::Lease(lease) = session.call(api::Call::Get(get), PATIENCE).await.unwrap() else {
        panic!("a lease answers a get")
    };
    assert_eq!(lease.held.unwrap().holder, "h");
}

pub async fn failures_are_told_apart(address: &str) {
    let session = connect(address).await;
    let _held = session.claim(claim("a")).await.into_result().unwrap();
    let other = connect(address).await;
    assert_eq!(kind(other.claim(claim("a")).await.into_result()), "refused");
    let nowhere = Options {
        deadline: Duration::from_millis(300),
        ..Options::new(Endpoint::parse_list("127.0.0.1:1").unwrap())
    };
    assert_eq!(kind(Session::connect(nowhere).await), "unreachable");
}

fn kind<T>(result: Result<T, Failure>) -> &'static str {
    match result {
        Ok(_) => "done",
        Err(Failure::Refused(_)) => "refused",
        Err(Failure::Unavailable(cause)) => match cause {
            Unavailable::Answered(_) => "answered",
            Unavailable::Unreachable(tries) => {
                assert!(
                    tries.iter().all(|Try { endpoint, cause }| !endpoint.is_empty() && !cause.is_empty())
                );
                "unreachable"
            }
            Unavailable::Unanswered { endpoint: _, waited: _ } => "unanswered",
            Unavailable::LetGo { token: _ } => "let go",
            Unavailable::Closed => "closed",
            Unavailable::NoClock { cause: _ } => "no clock",
            Unavailable::Unread { limit: _ } => "unread",
        },
        Err(Failure::Unknown(Unknown { unanswered: _, last: _ })) => "unknown",
    }
}

pub async fn a_backup_is_fetched(address: &str) {
    let endpoints = Endpoint::parse_list(address).unwrap();
    let mut fetched: Fetched = fetch(&endpoints, (None, None), "/v1/backup", PATIENCE).await.unwrap();
    assert_eq!(fetched.endpoint(), &endpoints[0]);
    let mut bytes = 0;
    let whole: Result<(), BrokenOff> = loop {
        match fetched.piece(PATIENCE).await {
            Ok(Some(piece)) => bytes += piece.len(),
            Ok(None) => break Ok(()),
            Err(broken) => break Err(broken),
        }
    };
    whole.unwrap();
    assert!(bytes > 0);
}

pub fn values_are_parsed_and_compared() {
    let endpoint: Result<Endpoint, InvalidEndpoint> = "https://tenure.example".parse();
    let endpoint = endpoint.unwrap();
    assert_eq!(
        (endpoint.host(), endpoint.port(), endpoint.is_tls()),
        ("tenure.example", client::PORT_DEFAULT, true)
    );
    let token: Result<Bearer, InvalidToken> = Bearer::parse("no token");
    assert!(token.is_err() && client::BEARER_START == "tenure-token-");
    let own = Some(OwnFiles { cert: "no.crt".into(), key: "no.key".into() });
    let tls: Result<Tls, TlsError> = Tls::load(TlsFiles { ca: "no-such.crt".into(), own });
    assert!(tls.unwrap_err().to_string().contains("no-such.crt"));
    let instant = Instant::ZERO.after(TTL);
    assert_eq!(instant, Instant::from_millis(60_000));
    assert_eq!((Instant::ZERO.until(instant), Instant::from_nanos(7).as_nanos()), (TTL, 7));
}
