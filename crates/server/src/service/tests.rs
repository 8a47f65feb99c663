//! The service on a fake replica. `tests/messages.txt` covers the wording of errors.

mod cooldown_limit;
mod messages;
mod settings;

use std::sync::{Arc, mpsc};

use api::calls::{Call, Reply};
use api::wire::{Claim, Code, Extend, Get, Grant, Hello, List, Problem, Release, Stale, Step, Wait};
use replica::{Answer, Reading, TokenMismatch, Unavailable};

use super::fake::Fake;
use super::*;

pub(super) struct Bench {
    pub(super) fake: Arc<Fake>,
    pub(super) service: Arc<Service>,
}

impl Bench {
    pub(super) fn new() -> Bench {
        let fake = Arc::new(Fake::new());
        Bench { service: Arc::new(Service::new(Arc::clone(&fake) as Arc<dyn Backend>, 7, 1)), fake }
    }

    fn call(&self, call: Call) -> Reply {
        let (sender, receiver) = mpsc::channel();
        self.service.submit(&Caller::anyone(), call, sender);
        receiver.try_recv().expect("the fake responds at once").reply(&mut || u32::MAX / 2)
    }

    pub(super) fn granted(&self, call: Call) -> Grant {
        match self.call(call) {
            Reply::Granted(grant) => grant,
            other => panic!("not granted: {other:?}"),
        }
    }

    fn problem(&self, call: Call) -> Problem {
        match self.call(call) {
            Reply::Error(problem) => problem,
            other => panic!("no problem: {other:?}"),
        }
    }
}

pub(super) fn claim(name: &str, holder: &str, instance: u64) -> Claim {
    let (namespace, name, holder) = ("default".to_owned(), name.to_owned(), holder.to_owned());
    Claim { namespace, name, holder, instance: Some(instance), seq: Some(1), ..Claim::default() }
}

fn extend(grant: &Grant, instance: u64) -> Extend {
    let (namespace, name) = (grant.namespace.clone(), grant.name.clone());
    Extend { namespace, name, token: grant.token, instance: Some(instance), ..Extend::default() }
}

fn release(grant: &Grant, instance: u64) -> Release {
    let (namespace, name) = (grant.namespace.clone(), grant.name.clone());
    Release { namespace, name, token: grant.token, instance: Some(instance), ..Release::default() }
}

#[test]
fn grant_reports_hold_and_extend_times() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(claim("a", "h1", 1)));
    assert_eq!(
        (grant.ttl_ms, grant.hold_ms, grant.extend_after_ms, grant.confirmed),
        (15_000, 14_702, 4_750, true)
    );
    bench.fake.pass(Ttl::from_millis(4_760));
    let again = bench.granted(Call::Extend(extend(&grant, 1)));
    assert_eq!(again.extend_after_ms, 9_750 - 4_760, "the next extend is aligned to the lease clock");
    assert_eq!(again.token, grant.token);
    assert!(
        matches!(bench.call(Call::Release(release(&grant, 1))), Reply::Released(r) if r.token == grant.token)
    );
}

#[test]
fn extend_with_a_value_or_little_time_does_not_wait() {
    let patient = Extend { name: "a".to_owned(), token: 1, patience_ms: Some(250), ..Extend::default() };
    let patient = Extend { namespace: "default".to_owned(), ttl_ms: Some(15_000), ..patient };
    let waits = |extend| prepare::extend(extend).is_ok_and(|(_, draft)| draft.patience.is_some());
    assert!(waits(patient.clone()));
    assert!(!waits(Extend { value: Some("v".to_owned()), ..patient.clone() }));
    assert!(!waits(Extend { ttl_ms: None, ..patient.clone() }));
    assert!(!waits(Extend { deadline_ms: Some(3), ..patient }));
}

#[test]
fn extend_without_a_ttl_keeps_the_current_ttl() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(Claim { ttl_ms: Some(30_000), ..claim("a", "h1", 1) }));
    assert_eq!(bench.granted(Call::Extend(extend(&grant, 1))).ttl_ms, 30_000);
    let shorter = Extend { ttl_ms: Some(20_000), ..extend(&grant, 1) };
    assert_eq!(bench.granted(Call::Extend(shorter)).ttl_ms, 20_000);
}

#[test]
fn held_error_describes_the_current_grant() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(claim("a", "h1", 1)));
    bench.fake.pass(Ttl::from_millis(5_000));
    let problem = bench.problem(Call::Claim(claim("a", "h2", 2)));
    assert_eq!((problem.code, problem.by_you), (Code::Held, Some(false)));
    assert_eq!((problem.holder.as_deref(), problem.token), (Some("h1"), Some(grant.token)));
    assert_eq!(problem.remaining_ms, Some(10_000));
    assert!(problem.revision.is_some());
    assert!(problem.message.contains("\"a\"") && problem.message.contains("\"h1\""), "{}", problem.message);
    assert!(problem.message.contains("10s"), "{}", problem.message);
    let problem = bench.problem(Call::Claim(claim("a", "h1", 9)));
    assert_eq!(problem.by_you, Some(true));
    assert!(problem.message.contains("another incarnation"), "{}", problem.message);
}

#[test]
fn lost_and_stale_tokens_have_different_codes() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(claim("a", "h1", 1)));
    bench.fake.pass(Ttl::from_millis(16_000));
    let problem = bench.problem(Call::Extend(extend(&grant, 1)));
    let end = problem.end.clone().unwrap();
    assert_eq!((problem.code, end.why.as_str(), end.token), (Code::Lost, "expired", grant.token));
    assert!(problem.message.contains("expired"), "{}", problem.message);
    let newer = bench.granted(Call::Claim(Claim { seq: Some(2), ..claim("a", "h1", 1) }));
    let problem = bench.problem(Call::Extend(extend(&grant, 1)));
    assert_eq!((problem.code, problem.token), (Code::StaleToken, Some(newer.token)));
}

#[test]
fn unissued_token_is_not_reported_as_ended() {
    let bench = Bench::new();
    let never = |token| {
        Call::Release(Release { name: "a".into(), namespace: "default".into(), token, ..Release::default() })
    };
    let problem = bench.problem(never(5));
    assert_eq!((problem.code, problem.end), (Code::Lost, None));
    assert!(problem.message.contains("never issued"), "{}", problem.message);
    let grant = bench.granted(Call::Claim(claim("a", "h1", 1)));
    let problem = bench.problem(never(99_999));
    assert_eq!(problem.code, Code::Lost);
    assert!(
        problem.end.is_none() && problem.message.contains(&format!("newest is {}", grant.token)),
        "{problem}"
    );
    let problem = bench.problem(never(0));
    assert_eq!((problem.code, problem.field.as_deref()), (Code::BadRequest, Some("token")));
    assert!(problem.message.contains("tokens start at 1"), "{problem}");
}

/// A fencing resource must reject all of these tokens, but the reasons differ.
#[test]
fn check_reports_why_a_token_is_not_current() {
    let bench = Bench::new();
    let check = |name: &str, token| {
        bench.problem(Call::Check(api::wire::Check { namespace: "default".into(), name: name.into(), token }))
    };
    let one = bench.granted(Call::Claim(claim("one", "h1", 1)));
    let two = bench.granted(Call::Claim(claim("two", "h1", 1)));
    for name in ["two", "nosuch"] {
        let problem = check(name, one.token);
        assert_eq!(problem.code, Code::NotYours);
        assert!(problem.message.contains(name) && problem.message.ends_with("reject it"), "{problem}");
    }
    bench.call(Call::Release(release(&one, 1)));
    assert_eq!(check("two", one.token).code, Code::NotYours, "even after its grant has ended");
    let ended = check("one", one.token);
    assert!(ended.code == Code::Lost && ended.end.is_some(), "{ended}");
    assert!(ended.message.contains("released") && ended.message.ends_with("reject it"), "{ended}");
    let newer = bench.granted(Call::Claim(Claim { seq: Some(2), ..claim("one", "h1", 1) }));
    let stale = check("one", one.token);
    assert_eq!((stale.code, stale.token), (Code::StaleToken, Some(newer.token)));
    assert!(stale.message.ends_with(&format!("{}: reject it", newer.token)), "{stale}");
    assert!(two.token < newer.token, "the token of the other lease is also older");
    assert_eq!(check("one", two.token).code, Code::NotYours);
    let unknown = check("nosuch", 0);
    assert_eq!(unknown.code, Code::Lost);
    assert!(unknown.end.is_none() && unknown.message.ends_with("reject it"), "{unknown}");
    let never = check("one", 99);
    assert!(never.code == Code::Lost && never.message.ends_with("reject it"), "{never}");
}

#[test]
fn release_of_a_foreign_grant_is_refused() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(claim("a", "h1", 1)));
    let held = Some((Holder::parse("h1").unwrap(), lease::Token::from_u64(grant.token)));
    let not_yours = |mismatch| Answer::NotYours { mismatch, held: held.clone(), at: Reading::default() };
    bench.fake.answer_next(not_yours(TokenMismatch::OtherInstance));
    let problem = bench.problem(Call::Release(release(&grant, 2)));
    assert_eq!(problem.code, Code::NotYours);
    assert!(problem.message.contains(&format!("token {}", grant.token)), "{}", problem.message);
    let (namespace, name) = (grant.namespace.clone(), grant.name.clone());
    let revoke = api::wire::Revoke { namespace, name, token: 7, ..api::wire::Revoke::default() };
    let release = Release { token: 7, ..release(&grant, 2) };
    for call in [Call::Release(release), Call::Revoke(revoke)] {
        bench.fake.answer_next(not_yours(TokenMismatch::OtherLease));
        let problem = bench.problem(call);
        assert!(problem.code == Code::NotYours && problem.message.contains("another lease"), "{problem}");
        assert_eq!((problem.holder.as_deref(), problem.token), (Some("h1"), Some(grant.token)));
    }
}

#[test]
fn bad_ttl_names_the_range_of_the_namespace() {
    let bench = Bench::new();
    let problem = bench.problem(Call::Claim(Claim { ttl_ms: Some(500), ..claim("a", "h1", 1) }));
    assert_eq!((problem.code, problem.field.as_deref()), (Code::BadTtl, Some("ttl_ms")));
    assert!(
        problem.message.contains("500") && problem.message.contains("1000 to 86400000"),
        "{}",
        problem.message
    );
}

#[test]
fn unavailable_errors_are_retryable() {
    let bench = Bench::new();
    let cases = [
        (Unavailable::Overloaded { retry_after: Ttl::from_millis(100) }, Code::Overloaded),
        (Unavailable::NoLeader, Code::NoLeader),
        (Unavailable::Behind, Code::Behind),
        (Unavailable::Unanswered, Code::NoLeader),
        (Unavailable::Stopping, Code::Stopping),
        (Unavailable::DiskFull, Code::DiskFull),
    ];
    for (why, code) in cases {
        bench.fake.answer_next(Answer::Unavailable(why));
        let problem = bench.problem(Call::Claim(claim("a", "h1", 1)));
        assert_eq!(problem.code, code);
        assert!(problem.retry_after_ms.is_some_and(|millis| millis > 0), "{problem}");
        assert!(problem.message.contains("Nothing was done"), "{problem}");
    }
    bench.fake.answer_next(Answer::Unknown);
    assert_eq!(bench.problem(Call::Claim(claim("a", "h1", 1))).code, Code::Unknown);
}

#[test]
fn a_bulk_call_answers_each_step_in_order() {
    let bench = Bench::new();
    let held = bench.granted(Call::Claim(Claim { ttl_ms: Some(7_000), ..claim("held", "h1", 1) }));
    let steps = vec![
        Step::Claim(claim("a", "h1", 1)),
        Step::Claim(claim("", "h1", 1)),
        Step::Claim(claim("held", "h2", 2)),
        Step::Extend(extend(&held, 1)),
        Step::Release(release(&held, 1)),
    ];
    let Reply::Bulk(replies) = bench.call(Call::Bulk(steps)) else { panic!("not bulk") };
    let codes: Vec<_> = replies
        .iter()
        .map(|reply| match reply {
            Reply::Granted(grant) => format!("granted {}", grant.ttl_ms),
            Reply::Released(_) => "released".to_owned(),
            Reply::Error(problem) => problem.code.to_string(),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(codes, ["granted 15000", "bad_name", "held", "granted 7000", "released"]);
    assert_eq!(bench.call(Call::Bulk(Vec::new())), Reply::Bulk(Vec::new()));
}

#[test]
fn a_bulk_call_has_a_limit() {
    let bench = Bench::new();
    let steps = vec![Step::Claim(claim("a", "h1", 1)); 10_001];
    let problem = bench.problem(Call::Bulk(steps));
    assert_eq!(problem.code, Code::TooLarge);
    assert!(problem.message.contains("10001 steps, and the limit is 10000"), "{problem}");
    assert!(
        matches!(bench.call(Call::Get(Get { namespace: "default".into(), name: "a".into(), stale: false })),
        Reply::Lease(lease) if lease.held.is_none()),
        "no step was applied"
    );
}

#[test]
fn only_stale_replies_report_member_and_age() {
    let bench = Bench::new();
    bench.granted(Call::Claim(claim("a", "h1", 1)));
    let said = |stale: bool| {
        let get = Get { namespace: "default".into(), name: "a".into(), stale };
        let Reply::Lease(lease) = bench.call(Call::Get(get)) else { panic!("no lease") };
        let list = List { stale, ..List::default() };
        let Reply::Page(page) = bench.call(Call::List(list)) else { panic!("no page") };
        let count = api::wire::Count { stale, ..api::wire::Count::default() };
        let Reply::Counted(counted) = bench.call(Call::Count(count)) else { panic!("no count") };
        assert!(
            lease.held.is_some()
                && counted.held == 1
                && page.leases.iter().all(|lease| lease.stale.is_none())
        );
        [lease.stale, page.stale, counted.stale]
    };
    assert_eq!(said(true), [Some(Stale { member: 2, heard_ago_ms: Some(40) }); 3]);
    assert_eq!(said(false), [None; 3]);
    let members = api::wire::ChangeMembers { stale: true, ..api::wire::ChangeMembers::default() };
    let Reply::Members(members) = bench.call(Call::Members(members)) else { panic!("no members") };
    assert_eq!(members.stale.map(|stale| stale.member), Some(2));
    let change = Some(api::wire::MemberChange::TransferLeadership { to: None });
    let both = api::wire::ChangeMembers { change, stale: true, deadline_ms: None };
    let problem = bench.problem(Call::Members(both));
    assert_eq!((problem.code, problem.field.as_deref()), (Code::BadRequest, Some("stale")));
}

#[test]
fn pagination_returns_every_lease() {
    let bench = Bench::new();
    for number in 0..5 {
        bench.granted(Call::Claim(claim(&format!("lease/{number}"), "h1", 1)));
    }
    bench.granted(Call::Claim(claim("other", "h2", 2)));
    let mut list = List { prefix: Some("lease/".into()), limit: Some(2), ..List::default() };
    let mut names = Vec::new();
    loop {
        let Reply::Page(page) = bench.call(Call::List(list.clone())) else { panic!("no page") };
        assert!(page.leases.len() <= 2);
        names.extend(page.leases.into_iter().map(|lease| lease.name));
        match page.next {
            Some(next) => list.after = Some(next),
            None => break,
        }
    }
    assert_eq!(names, ["lease/0", "lease/1", "lease/2", "lease/3", "lease/4"]);
    let count = api::wire::Count { holder: Some("h1".into()), ..api::wire::Count::default() };
    assert!(matches!(bench.call(Call::Count(count)), Reply::Counted(counted) if counted.held == 5));
}

/// Uses texts with the longest JSON escapes. The first page must end early, and the second must
/// continue from there.
#[test]
fn a_page_of_the_largest_leases_fits_into_a_frame() {
    let bench = Bench::new();
    let quotes = |number: usize| format!("{number:0>6}{}", "\"".repeat(250));
    let leases = 700;
    for number in 0..leases {
        let value = Some("\u{1}".repeat(1_024));
        bench.granted(Call::Claim(Claim { value, ..claim(&quotes(number), &quotes(number), 1) }));
        for entity in 0..16 {
            let (name, entity, why) = (quotes(number), quotes(entity), "\"".repeat(256));
            let pin = api::wire::Pin { name, entity, why, namespace: "default".into(), deadline_ms: None };
            assert!(matches!(bench.call(Call::Pin(pin)), Reply::Done));
        }
    }
    let mut list = List { limit: Some(1_000), ..List::default() };
    let (mut seen, mut pages) = (0, 0);
    loop {
        let reply = bench.call(Call::List(list.clone()));
        let frame = serde_json::to_string(&api::calls::ServerFrame::reply(1, reply.clone())).unwrap();
        assert!(frame.len() <= lease::REPLY_BYTES_MAX, "{} bytes", frame.len());
        let Reply::Page(page) = reply else { panic!("no page") };
        (seen, pages) = (seen + page.leases.len(), pages + 1);
        match page.next {
            Some(next) => list.after = Some(next),
            None => break,
        }
    }
    assert_eq!((seen, pages), (leases, 2), "the leases need two pages");
}

#[test]
fn wait_ends_on_release_or_timeout() {
    let bench = Bench::new();
    let grant = bench.granted(Call::Claim(claim("a", "h1", 1)));
    let wait =
        Wait { namespace: "default".into(), name: "a".into(), timeout_ms: Some(50), ..Wait::default() };
    let (sender, receiver) = mpsc::channel();
    let (waiting, timeout) = bench.service.wait(&Caller::anyone(), &wait, sender).unwrap();
    assert_eq!(timeout, Some(Duration::from_millis(50)));
    assert!(receiver.try_recv().is_err());
    bench.call(Call::Release(release(&grant, 1)));
    assert!(matches!(receiver.try_recv().unwrap().reply(&mut || 0), Reply::Free(_)));
    waiting.cancel();
    assert!(bench.fake.cancelled().is_empty(), "the wait had already completed");

    let grant = bench.granted(Call::Claim(Claim { seq: Some(2), ..claim("a", "h1", 1) }));
    let (waiting, _) = bench.service.wait(&Caller::anyone(), &wait, |_| panic!("given up")).unwrap();
    let problem = waiting.time_out().unwrap();
    assert_eq!((problem.code, problem.holder.as_deref()), (Code::StillHeld, Some("h1")));
    assert_eq!((problem.token, problem.remaining_ms), (Some(grant.token), Some(15_000)));
    assert_eq!(bench.fake.cancelled(), [replica::WaitId::from_raw(2)]);
}

#[test]
fn wait_for_a_future_revision_fails_at_once() {
    let bench = Bench::new();
    let wait = Wait { namespace: "default".into(), name: "a".into(), after: Some(99_999), ..Wait::default() };
    let (sender, receiver) = mpsc::channel();
    bench.service.wait(&Caller::anyone(), &wait, sender).unwrap();
    let Reply::Error(problem) = receiver.try_recv().unwrap().reply(&mut || 0) else { panic!("no problem") };
    assert_eq!((problem.code, problem.field.as_deref()), (Code::IndexAhead, Some("after")));
    assert_eq!(problem.revision, Some(0));
    assert!(problem.message.starts_with("after 99999"), "{problem}");
}

#[test]
fn stopping_member_rejects_new_calls() {
    let bench = Bench::new();
    bench.service.stop();
    assert_eq!(bench.problem(Call::Claim(claim("a", "h1", 1))).code, Code::Stopping);
    let wait = Wait { namespace: "default".into(), name: "a".into(), ..Wait::default() };
    assert_eq!(
        bench.service.wait(&Caller::anyone(), &wait, |_| {}).err().map(|problem| problem.code),
        Some(Code::Stopping)
    );
}

#[test]
fn deadline_applies_to_proposal_and_response_timeout() {
    let bench = Bench::new();
    bench.fake.fall_silent();
    let call = Call::Claim(Claim { deadline_ms: Some(750), ..claim("a", "h1", 1) });
    assert_eq!(response_timeout(&call), Duration::from_millis(750) + RESPONSE_SLACK);
    bench.service.submit(&Caller::anyone(), call, |_| {});
    assert_eq!(bench.fake.kept().pop().unwrap().deadline, Ttl::from_millis(750));
    let steps = vec![
        Step::Claim(claim("a", "h", 1)),
        Step::Release(Release { deadline_ms: Some(9_000), ..Release::default() }),
    ];
    assert_eq!(response_timeout(&Call::Bulk(steps)), Duration::from_millis(9_000) + RESPONSE_SLACK);
    assert_eq!(unanswered(true).code, Code::Unknown);
    assert_eq!(unanswered(false).code, Code::Overloaded);
}

#[test]
fn unsupported_hello_names_the_supported_version() {
    let bench = Bench::new();
    let hello = |version| Hello { version, agent: "test".into(), needs: None };
    assert!(
        matches!(bench.service.hello(&Caller::anyone(), &hello(1)), Reply::Welcome(welcome) if welcome.cluster.ends_with("07"))
    );
    let Reply::Error(problem) = bench.service.hello(&Caller::anyone(), &hello(2)) else { panic!("welcomed") };
    assert!(problem.message.contains("use version 1"), "{problem}");
}

#[test]
fn bulk_timeout_follows_the_longest_step_deadline() {
    let step = |deadline_ms| Step::Claim(Claim { deadline_ms, ..claim("a", "h1", 1) });
    let millis = |steps: Vec<Step>| (response_timeout(&Call::Bulk(steps)) - RESPONSE_SLACK).as_millis();
    assert_eq!(millis(vec![step(Some(100)), step(Some(300))]), 300);
    assert_eq!(millis(vec![step(Some(100)), step(None)]), u128::from(DEADLINE_DEFAULT.as_millis()));
    assert_eq!(millis(vec![step(Some(20_000)), step(None)]), 20_000);
}
