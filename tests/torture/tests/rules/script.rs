//! A script format for histories: one call or fact per line, with times in milliseconds. Brackets
//! mark optional words.
//!
//! ```text
//!   0    c1 [via 2] claim a 1000 -> granted 7 @5     a call, its member, and its response
//!   5    c1 believes a 7 until 980 ttl 1000 [kept]   kept: its session extends it
//!   900  c1 doubts a 7 released
//!   4    m1 sees 1 a granted 7 c1 [unconfirmed]
//!   990  m1 sees 2 a ended 7 expired
//!   500  fault 1 kill on [beyond]                    beyond: a clock error above rho
//!   600  failover [lost after 1 since 300]           the standby's last revision, and its time
//!   700  m1 resumes 101 b granted 20 c2              like `sees`, by a watch after `compacted`
//!   0    c1 claim a,b 1000 -> granted 7,8 @5         a call for several leases
//!   0    c1 slot p 1000 of 3 -> granted 7 p/1 @5     a call to a pool of 3, and its slot
//!   0    c1 claim a 1000 value x -> granted 7 @5     also for an acquire or an extend
//!   9    c1 release a 7 cooldown 500 -> done @15
//!   6    m1 sees 2 a valued 7 x
//! ```

use torture::check::{Finding, Limits, Minimums, Report, Rule, Verdict, check, order};
use torture::history::*;

const MS: Nanos = 1_000_000;

/// Parses a script and applies all rules.
pub(crate) fn judge(script: &str) -> (Vec<Record>, Verdict) {
    let mut records: Vec<Record> =
        script.lines().filter(|line| !line.trim().is_empty()).flat_map(line).collect();
    order(&mut records);
    let verdict = check(&records, Limits::default()).unwrap_or_else(|malformed| panic!("{malformed}"));
    (records, verdict)
}

/// Whether the script reaches the minimums of a run of Rust clients, and violates no rule.
pub(crate) fn is_clean(script: &str) -> bool {
    judge(script).1.is_clean(&Minimums::new([]))
}

/// The report on a script, as if it were a run of Rust clients.
pub(crate) fn report(script: &str) -> String {
    let (records, verdict) = judge(script);
    Report { verdict: &verdict, minimums: &Minimums::new([]), records: &records }.to_string()
}

/// Asserts that the script violates no rule, and returns the finding of `rule`.
pub(crate) fn kept(rule: Rule, script: &str) -> Finding {
    let (_, verdict) = judge(script);
    assert_eq!(verdict.broken().count(), 0, "{}", report(script));
    finding(&verdict, rule).clone()
}

/// Asserts that the script violates no rule, and that `rule` checked something.
pub(crate) fn good(rule: Rule, script: &str) {
    assert!(kept(rule, script).checked > 0, "{rule} checked nothing");
}

/// Asserts that the script violates only `rule`, with the records at these two times.
pub(crate) fn bad(rule: Rule, script: &str, first_ms: u64, second_ms: u64) {
    let (records, verdict) = judge(script);
    let report = report(script);
    let broken: Vec<_> = verdict.broken().collect();
    let [(found, violation)] = broken[..] else { panic!("{rule} alone should be broken:\n{report}") };
    assert_eq!(found, rule, "{report}");
    let at = (records[violation.first].at / MS, records[violation.second].at / MS);
    assert_eq!(at, (first_ms, second_ms), "{report}");
    assert!(report.contains(&violation.message) && report.contains("BROKEN"), "{report}");
}

/// Asserts that the script violates no rule because of an exception of `rule`.
pub(crate) fn excused(rule: Rule, script: &str) {
    assert!(kept(rule, script).excused > 0, "{rule} excused nothing");
}

/// The finding of `rule`.
pub(crate) fn finding(verdict: &Verdict, rule: Rule) -> &Finding {
    let found = verdict.findings.iter().find(|(of, _)| *of == rule);
    &found.unwrap_or_else(|| panic!("{rule} was not applied")).1
}

fn line(line: &str) -> Vec<Record> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let at = number(words[0]) * MS;
    let what = match words[1..] {
        [client, "believes", lease, token, "until", until, "ttl", ttl, ref kept @ ..] => {
            Fact::Believe(BeliefUpdate {
                client: client.into(),
                lease: lease.into(),
                token: number(token),
                until: number(until) * MS,
                ttl_ms: number(ttl),
                kept: !kept.is_empty(),
            })
        }
        [client, "doubts", lease, token, why] => Fact::Doubt(Doubt {
            client: client.into(),
            lease: lease.into(),
            token: number(token),
            why: why.into(),
        }),
        [client, "gone"] => Fact::Gone(ClientExit { client: client.into() }),
        [member, verb @ ("sees" | "resumes"), revision, lease, ref change @ ..] => Fact::Event(Event {
            member: number(&member[1..]),
            watch: if verb == "sees" { 1 } else { 2 },
            revision: number(revision),
            lease: lease.into(),
            change: change_of(change),
        }),
        [client, "writes", lease, token, how] => Fact::Fenced(FencedWrite {
            client: client.into(),
            lease: lease.into(),
            token: number(token),
            accepted: how == "accepted",
        }),
        [member, "leads", term] => Fact::Leader(Leader { member: number(&member[1..]), term: number(term) }),
        [member, "is", how, "at", revision] => Fact::Member(Member {
            member: number(&member[1..]),
            ready: how == "ready",
            revision: number(revision),
        }),
        ["fault", fault, kind, on, ref beyond @ ..] => Fact::Fault(Fault {
            fault: number(fault),
            kind: kind.into(),
            target: "m1".into(),
            on: on == "on",
            beyond_rho: !beyond.is_empty(),
        }),
        ["recovered", how] => Fact::Recovered(Recovery { how: how.into() }),
        ["failover"] => Fact::Failover(Failover { lost: None }),
        ["failover", "lost", "after", after, "since", since] => Fact::Failover(Failover {
            lost: Some(LostCommits { since: number(since) * MS, after: number(after) }),
        }),
        _ => return call(at, &words),
    };
    vec![Record { at, what }]
}

fn call(at: Nanos, words: &[&str]) -> Vec<Record> {
    let (client, rest) = (words[1], &words[2..]);
    let (through, rest) = match rest {
        ["via", member, rest @ ..] => (Some(number(member)), rest),
        rest => (None, rest),
    };
    let arrow = rest.iter().position(|word| *word == "->");
    let (asked, told) = rest.split_at(arrow.unwrap_or(rest.len()));
    // A client makes one call at a time in these scripts, so time and name identify the call.
    let op = at * 1_000 + client.bytes().map(u64::from).sum::<u64>();
    let (asked, value) = match asked {
        [asked @ .., "value", value] => (asked, Some((*value).to_owned())),
        asked => (asked, None),
    };
    let call = match asked {
        ["claim", _, ttl] => Call::Claim { ttl_ms: number(ttl) },
        ["acquire", _, ttl] => Call::Acquire { ttl_ms: number(ttl) },
        ["extend", _, token, ttl] => Call::Extend { token: number(token), ttl_ms: number(ttl) },
        ["slot", _, ttl, "of", slots] => {
            Call::AcquireSlot { ttl_ms: number(ttl), slots: number(slots) as u32 }
        }
        ["release", _, token] => Call::Release { token: number(token), cooldown_ms: 0 },
        ["release", _, token, "cooldown", ms] => {
            Call::Release { token: number(token), cooldown_ms: number(ms) }
        }
        ["transfer", _, token] => Call::Transfer { token: number(token) },
        ["revoke", _, token] => Call::Revoke { token: number(token), now: true },
        ["wait", _, timeout] => Call::Wait { after: None, timeout_ms: number(timeout) },
        ["wait", _, timeout, after] => Call::Wait { after: Some(number(after)), timeout_ms: number(timeout) },
        ["get", _] => Call::Get,
        _ => panic!("no such call: {asked:?}"),
    };
    let set = asked[1].contains(',').then_some(op);
    let mut records = Vec::new();
    for (i, lease) in asked[1].split(',').enumerate() {
        let op = op + i as u64 * MS;
        let invoke =
            Invoke { through, value: value.clone(), set, ..Invoke::new(op, client, lease, call.clone()) };
        records.push(Record { at, what: Fact::Invoke(invoke) });
        if let [_, answer @ .., came] = told {
            let lease = if let ["granted", _, slot] = answer { Some((*slot).into()) } else { None };
            let what = Fact::Return(Return { op, answer: answer_of(answer, i), lease });
            records.push(Record { at: number(&came[1..]) * MS, what });
        }
    }
    records
}

/// The answer for lease number `i` of a call.
fn answer_of(words: &[&str], i: usize) -> Answer {
    match words {
        ["granted", tokens, ..] => Answer::Granted { token: tokens.split(',').nth(i).map_or(0, number) },
        ["done"] => Answer::Done,
        ["free", revision] => Answer::Free { revision: number(revision) },
        ["seen", "free", revision] => Answer::Seen { token: None, revision: number(revision), value: None },
        ["seen", token, revision, value @ ..] => Answer::Seen {
            token: Some(number(token)),
            revision: number(revision),
            value: value.first().map(|value| (*value).into()),
        },
        ["refused", code] => Answer::Refused { code: (*code).into(), token: None },
        ["refused", code, token] => Answer::Refused { code: (*code).into(), token: Some(number(token)) },
        ["unavailable"] => Answer::Unavailable { why: "no leader".into() },
        ["unknown"] => Answer::Unknown,
        _ => panic!("no such answer: {words:?}"),
    }
}

fn change_of(words: &[&str]) -> Change {
    match words {
        ["granted", token, holder, rest @ ..] => Change::Granted {
            token: number(token),
            holder: (*holder).into(),
            confirmed: rest != ["unconfirmed"],
            value: if let ["value", value] = rest { Some((*value).into()) } else { None },
        },
        ["valued", token, value] => Change::Valued { token: number(token), value: (*value).into() },
        ["confirmed", token] => Change::Confirmed { token: number(token) },
        ["ended", token, why] => Change::Ended { token: number(token), why: (*why).into() },
        _ => panic!("no such change: {words:?}"),
    }
}

fn number(word: &str) -> u64 {
    word.parse().unwrap_or_else(|_| panic!("{word:?} is not a number"))
}
