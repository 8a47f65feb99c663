//! The wording of the service's errors, in one golden file. `UPDATE_GOLDENFILES=1` rewrites it.

use auth::identity::{LookupRateExceeded, Principal, Source};
use lease::{Holder, Outcome, Refusal, Resource, Revision, Time, Token};
use replica::{WaitOutcome, WatchError};
use serde_json::{Value, json};

use super::*;

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/service/tests/messages.txt");

fn parsed(call: Value) -> Call {
    serde_json::from_value(call).unwrap()
}

fn problem_of(result: CallResult) -> Problem {
    let Reply::Error(problem) = result.reply(&mut || 0) else { panic!("not an error") };
    problem
}

fn invalid_calls() -> Vec<Problem> {
    let names = ["", &"n".repeat(257), "a\0b", "é\n", "ab\u{202e}", "a/../b", ".", " a"];
    let fields = [
        ("namespace", json!("n".repeat(65))),
        ("value", json!("v".repeat(1_025))),
        ("ttl_ms", json!(199)),
        ("ttl_ms", json!(500)),
        ("deadline_ms", json!(0)),
        ("instance", json!("0")),
        ("instance", json!("7")),
        ("seq", json!("1")),
    ];
    let names = names.map(|name| json!({"claim": {"name": name, "holder": "h"}}));
    let fields = fields.map(|(field, value)| json!({"claim": {"name": "a", "holder": "h", field: value}}));
    let id = "0".repeat(16);
    let tokens = [
        json!({"revoke": {"id": "x"}}),
        json!({"revoke": {"id": id}}),
        json!({"create": {"id": id, "hash": "x", "principal": "p", "role": "king"}}),
        json!({"create": {"id": id, "hash": "x", "principal": "p", "role": "reader"}}),
    ];
    let tokens = tokens.map(|change| json!({"tokens": {"change": change}}));
    let others = [
        json!({"release": {"name": "a", "token": "0"}}),
        json!({"revoke": {"name": "a", "token": "1", "why": "w".repeat(257)}}),
        json!({"list": {"limit": 0}}),
        json!({"list": {"after": "x"}}),
        json!({"history": {"limit": 0}}),
        json!({"members": {"stale": true, "change": {"remove": {"ids": []}}}}),
        json!({"bulk": vec![json!({"release": {"name": "a", "token": "1"}}); 10_001]}),
    ];
    let calls = names.into_iter().chain(fields).chain(tokens).chain(others);
    calls.map(|call| Bench::new().problem(parsed(call))).collect()
}

fn replica_responses() -> Vec<Problem> {
    let (holder, token) = (Holder::parse("h").unwrap(), Token::from_u64(9));
    let (remaining, at) = (Ttl::from_millis(10_000), Reading::default());
    let refusals = [
        Refusal::Held { holder: holder.clone(), token, remaining, by_you: false },
        Refusal::Held { holder: holder.clone(), token, remaining, by_you: true },
        Refusal::Cooldown { holder: Some(holder.clone()), remaining },
        Refusal::Cooldown { holder: None, remaining },
        Refusal::StaleToken { current: token },
        Refusal::Lost { end: None },
        Refusal::NeverGiven { newest: None },
        Refusal::NeverGiven { newest: Some(Token::from_u64(3)) },
        Refusal::Ending { deadline: Time::from_nanos(2_000_000_000) },
        Refusal::Late,
        Refusal::Full { what: Resource::Leases, limit: 16 },
        Refusal::Full { what: Resource::Pins, limit: 16 },
        Refusal::Version { current: 2 },
    ];
    let failures = [
        Unavailable::Overloaded { retry_after: remaining },
        Unavailable::NoLeader,
        Unavailable::Behind,
        Unavailable::Unanswered,
        Unavailable::Stopping,
        Unavailable::DiskFull,
        Unavailable::DiskStalled,
    ];
    let others = [
        Answer::NotYours { mismatch: TokenMismatch::OtherLease, held: Some((holder, token)), at },
        Answer::NotYours { mismatch: TokenMismatch::OtherInstance, held: None, at },
        Answer::Queued { at },
        Answer::NotWaiting { at },
        Answer::Replaced { at },
        Answer::Unknown,
    ];
    let refusals = refusals.map(|refusal| Answer::Decided { outcome: Outcome::Refused(refusal), at });
    let commands = refusals.into_iter().chain(failures.map(Answer::Unavailable)).chain(others);
    let request = || LeaseRequest::of("default".into(), "a".into(), LeaseAction::Extend(Token::from_u64(7)));
    let commands = commands.map(|answer| CallResult::Answered { request: request(), answer });
    let revisions = [
        CallResult::Watching(Err(WatchError::Compacted { first: Revision(5) })),
        CallResult::Watching(Err(WatchError::Ahead { newest: Revision(5) })),
        CallResult::Waited(WaitOutcome::Ahead { after: Revision(9), newest: Revision(5) }),
    ];
    commands.chain(revisions).map(problem_of).collect()
}

fn checks_and_timeouts() -> Vec<Problem> {
    let bench = Bench::new();
    let held = bench.granted(Call::Claim(claim("held", "h", 1)));
    let ended = bench.granted(Call::Claim(claim("free", "h", 1)));
    bench.call(Call::Release(release(&ended, 1)));
    let checks = [("free", held.token), ("free", ended.token), ("free", 0), ("held", 0), ("held", 99)];
    let checks = checks.map(|(name, token)| json!({"check": {"name": name, "token": token.to_string()}}));
    let mut problems = checks.map(|check| bench.problem(parsed(check))).to_vec();
    problems.push(bench.problem(Call::Extend(extend(&ended, 1))));

    let (sender, results) = mpsc::channel();
    let acquire = serde_json::from_value(json!({"name": "held", "holder": "g"})).unwrap();
    bench.fake.answer_next(Answer::NotGranted { at: Reading::default() });
    bench.service.acquire(&Caller::anyone(), acquire, sender.clone()).unwrap();
    problems.push(problem_of(results.try_recv().unwrap()));

    bench.fake.fall_silent();
    for (name, after) in [("held", None), ("free", None), ("held", Some(99))] {
        let wait = Wait { namespace: "default".into(), name: name.into(), after, ..Wait::default() };
        let (wait, _) = bench.service.wait(&Caller::anyone(), &wait, sender.clone()).unwrap();
        problems.push(wait.time_out().unwrap());
    }
    problems
}

fn access_errors() -> Vec<Problem> {
    let unit = Principal::unit("mysql/0", "default", Source::Certificate { until: u64::MAX });
    let unit = Arc::new(Caller::new(Arc::new(unit), None));
    let checks = ["redis", "mysql"].map(|name| {
        let (sender, results) = mpsc::channel();
        Bench::new().service.submit(&unit, parsed(json!({"check": {"name": name, "token": "7"}})), sender);
        problem_of(results.try_recv().unwrap())
    });
    let limited =
        lookup_rate_exceeded(&LookupRateExceeded { again: Duration::from_secs(1), of_source: true });
    [checks, [unauthenticated(), limited]].concat()
}

#[test]
fn error_messages_match_the_golden_file() {
    let problems = [invalid_calls(), replica_responses(), checks_and_timeouts(), access_errors()].concat();
    let lines: Vec<_> = problems.iter().map(|it| format!("{}: {}\n", it.code, it.message)).collect();
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        std::fs::write(GOLDEN, lines.concat()).unwrap();
    }
    let golden = std::fs::read_to_string(GOLDEN).unwrap();
    for (line, expected) in lines.iter().zip(golden.split_inclusive('\n')) {
        assert_eq!(line, expected, "rerun with UPDATE_GOLDENFILES=1 and review the diff");
    }
    assert_eq!(lines.len(), golden.lines().count());
}
