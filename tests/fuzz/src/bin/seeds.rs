//! Writes seed inputs. Without them, some targets find no valid input within a minute.
//! `seeds FOLDER` creates a subfolder per target, as `cargo fuzz run` expects in tests/fuzz/corpus.

use std::error::Error;
use std::fs;
use std::path::Path;

use auth::identity::Secret;
use lease::batches::{Batch, Command, Request};
use lease::job_records::{AttemptDetails, JobChange};
use lease::{
    Claim, Entity, Holder, Instance, Key, Name, Namespace, Outcome, Reason, RevokeWhen, Seq, Table, Time,
    Token, Ttl, Value,
};
use replica::FrozenState;

type Failure = Box<dyn Error>;

/// A Juju snapshot with one pinned lease.
const SNAPSHOT: &str = "\
version: 1
entries:
  ? namespace: application-leadership
    model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
    lease: mysql
  : holder: mysql/0
    start: 0001-01-01T00:00:10Z
    duration: 1m0s
pinned:
  ? namespace: application-leadership
    model-uuid: 8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11
    lease: mysql
  : - machine-0
global-time: 0001-01-01T00:00:30Z
";

/// The frames of one run of a job.
const START: &str = r#"{"id":1,"call":{"start":{"key":"k","holder":"h","instance":"5","seq":"1",
"runner":{"name":"j","cron":"@daily","zone":"UTC","repeat":true,"now_ms":9,"started_ms":1,"attempts":2}}}}"#;
const STARTED: &str = r#"{"id":1,"reply":{"started":{"verdict":"start","message":"","wait_ms":0,"key":"k",
"remember_ms":5000,"warnings":["w"],"grant":{"namespace":"n","name":"j","token":"2","ttl_ms":5000,
"hold_ms":4900,"extend_after_ms":1666,"confirmed":true}}}}"#;
const FINISH: &str = r#"{"id":2,"call":{"finish":{"name":"j","key":"k","token":"2","instance":"5",
"outcome":"failed","ran_ms":5,"exit_code":1,"reason":"OSError","remember_ms":5000}}}"#;

// It defines the coverage hooks, which instrumented code calls.
use libfuzzer_sys as _;

fn main() -> Result<(), Failure> {
    let folder = std::env::args().nth(1).ok_or("name a folder: seeds tests/fuzz/corpus")?;
    let put_as = |target: &str, name: &str, bytes: &[u8]| {
        let folder = Path::new(&folder).join(target);
        fs::create_dir_all(&folder)?;
        fs::write(folder.join(name), bytes)
    };
    let put = |target: &str, bytes: &[u8]| put_as(target, "seed", bytes);
    let batches = batches()?;
    let mut table = Table::new(0);
    let outcomes = Vec::from_iter(batches.iter().flat_map(|batch| table.apply_batch(1, batch).outcomes));
    for (number, outcome) in outcomes.iter().enumerate() {
        assert!(!matches!(outcome, Outcome::Refused(_)), "command {number} has the outcome {outcome:?}");
        let mut bytes = Vec::new();
        outcome.encode(&mut bytes);
        put_as("outcome", &format!("seed-{number}"), &bytes)?;
    }
    let requests = Vec::from_iter(batches.iter().flat_map(|batch| batch.requests.clone()));
    let forwarded = replica::parsers::forwarded(&requests);
    assert!(replica::parsers::request::<openraft_rt_tokio::TokioRuntime>(&forwarded));
    put("request", &forwarded)?;
    for (name, frame) in [("start", START), ("finish", FINISH)] {
        assert!(server::parsers::client_frame(frame.as_bytes()), "{frame}");
        put_as("client_frame", name, frame.as_bytes())?;
    }
    assert!(fuzz::server_frame(STARTED));
    put_as("server_frame", "started", STARTED.as_bytes())?;
    let mut batch = Vec::new();
    Batch::new(1, Time::ZERO, 10, requests).encode(&mut batch);
    put("batch", &batch)?;
    put("payload", &[&[1], &batch[..]].concat())?;
    let sections: Vec<Vec<u8>> = table.freeze().sections().collect();
    put(
        "table",
        &sections.iter().flat_map(|section| sized(&section[6..], &section[..2])).collect::<Vec<u8>>(),
    )?;
    let mut pieces = Vec::new();
    FrozenState::of(&table).encode(7, 1, |piece| {
        pieces.push(piece);
        Ok::<(), Failure>(())
    })?;
    put("snapshot", &pieces.concat())?;
    let header = &pieces[0][..pieces[0].len() - 4];
    let plan = sections.iter().flat_map(|section| sized(section, &[]));
    put("sealed_snapshot", &header.iter().copied().chain(plan).collect::<Vec<u8>>())?;
    put("sealed_segment", &segment())?;
    put("config", b"data = \"d\"\nmember = 2\nsession = { ping_every = \"20s\", dead_after = \"41s\" }\n")?;
    put(
        "identity",
        b"format = 1\ncluster = \"000102030405060708090a0b0c0d0e0f\"\nmember = 1\nbegun = true\n",
    )?;
    // A throwaway token that no cluster knows.
    let token = Secret::draw().reveal();
    put("bearer_token", token.as_bytes())?;
    put("sealed_bearer_token", format!("{}-{}", "07".repeat(8), "09".repeat(32)).as_bytes())?;
    put("client_frame", br#"{"id":1,"call":{"bulk":[{"claim":{"name":"a","holder":"h","ttl_ms":5000}}]}}"#)?;
    put(
        "juju_request",
        br#"{"request-id":1,"type":"Pinger","version":1,"request":"Ping","params":{"Name":"unit-a-0"}}"#,
    )?;
    put("server_frame", br#"{"id":2,"reply":{"bulk":["done",{"error":{"code":"held","message":"a"}}]}}"#)?;
    // A transaction that puts the key `a` in a nested transaction.
    put("etcd_grpc", &[0, 0, 0, 0, 11, 0x12, 9, 0x22, 7, 0x12, 5, 0x12, 3, 0x0a, 1, b'a'])?;
    put(
        "etcd_json",
        br#"{"compare":[{"key":"YQ==","target":"MOD"}],"success":[{"requestPut":{"key":"YQ==","lease":"7"}}]}"#,
    )?;
    put("juju_snapshot", SNAPSHOT.as_bytes())?;
    put("access_file", br#"{"endpoints":["a:1"],"ca":null,"namespace":"n","token":"t"}"#)?;
    put("crontab", b"A = 'b'\n# tenure: a --ttl 1m\n0 3 * * mon cd /a && b \\%c%d\n@daily root e\n")?;
    Ok(put("duration", b"1h2m3.5s")?)
}

/// A length of two bytes, then `between`, then the bytes.
fn sized(bytes: &[u8], between: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u16).to_le_bytes(), between, bytes].concat()
}

/// A checkpoint, votes and entries, as `replica::parsers::records` reads them: kind, flags, term,
/// index, length.
fn segment() -> Vec<u8> {
    let checkpoint = [&[6, 128, 0, 0, 64], &[0; 64][..]].concat();
    let rest: [&[u8]; 5] = [
        &[2, 1, 5, 2, 0],
        &[1, 0, 5, 0, 2, b'h', b'i'],
        &[1, 128, 5, 1, 0],
        &[4, 2, 0, 0, 0],
        &[7, 0, 0, 2, 0],
    ];
    [&checkpoint[..], &rest.concat()].concat()
}

/// Batches that leave held, pinned, revoked, expired and done leases, and two jobs.
fn batches() -> Result<[Batch; 4], Failure> {
    let key = |name| Ok::<Key, Failure>(Key { namespace: Namespace::parse("n")?, name: Name::parse(name)? });
    let claim = |name, ttl| {
        Ok::<Command, Failure>(Command::Claim(Claim {
            key: key(name)?,
            holder: Holder::parse("mysql/0")?,
            instance: Instance(5),
            seq: Seq(6),
            ttl: Ttl::from_millis(ttl),
            value: Some(Value::parse("v")?),
            options: lease::GrantOptions::default(),
        }))
    };
    let why = Reason::parse("repair")?;
    let pin = Command::Pin { key: key("c")?, entity: Entity::parse("machine-0")?, why: why.clone() };
    let revoke = Command::Revoke { token: Token::from_u64(2), why, when: RevokeWhen::AtDeadline, heir: None };
    let both = lease::ClaimAll::new([claim("e", 5_000)?.claims(), claim("f", 5_000)?.claims()].concat());
    let (token, ttl) = (Token::from_u64(4), Ttl::from_millis(5_000));
    let upgraded = vec![
        claim("d", 5_000)?,
        Command::Set { version: 0, changes: vec![lease::Change::ClusterVersion(lease::LOCKS_SINCE)] },
        Command::ClaimAll(both.ok_or("the names cannot be claimed together")?),
        Command::ExtendWithValue { token, ttl, value: Value::parse("w")? },
        Command::ReleaseWithCooldown { token, cooldown: ttl },
    ];
    let at = |millis, commands: Vec<Command>| {
        let requests = commands.into_iter().map(|command| Request::new(None, command)).collect();
        Batch::new(1, Time::ZERO.after(Ttl::from_millis(millis)), 10, requests)
    };
    Ok([
        at(0, vec![claim("a", 1_000)?, claim("b", 60_000)?, pin, revoke]),
        at(2_000, upgraded),
        at(2_000, job(&key("d")?, Token::from_u64(3))?),
        at(2_000, runs(&claim("g", 5_000)?.claims()[0], Token::from_u64(7))?),
    ])
}

/// Commands that give a job a reason, a registration, a pause and a request.
fn job(key: &Key, token: Token) -> Result<Vec<Command>, Failure> {
    let occurrence = Name::parse("2026-12-26T03:00")?;
    let schedule = lease::ScheduleText { cron: Name::parse("0 3 * * *")?, zone: Name::parse("UTC")? };
    let by = Reason::parse("admin")?;
    let end = lease::AttemptEnd { outcome: lease::AttemptOutcome::Failed, ran_ms: 5, exit_code: Some(1) };
    let report =
        lease::Report { occurrence: occurrence.clone(), started_at_ms: 1, end: Some(end), schedule: None };
    let mut details = Box::new(AttemptDetails::guess(&report));
    details.reason = Some(Reason::parse("OSError")?);
    let change = |change| Command::ChangeJob { key: key.clone(), at_ms: 9, change: Box::new(change) };
    Ok(vec![
        Command::Set { version: 1, changes: vec![lease::Change::ClusterVersion(lease::RUN_REQUESTS_SINCE)] },
        Command::ReportAttempt { token, report, details },
        change(JobChange::Register { schedule, is_respelled: false }),
        change(JobChange::Pause { by: by.clone() }),
        change(JobChange::Resume),
        change(JobChange::Run { occurrence: occurrence.clone(), scheduled_at_ms: 1, by: by.clone() }),
        change(JobChange::Request {
            occurrence,
            scheduled_at_ms: 1,
            id: Some(by.clone()),
            by,
            is_again: true,
            follows: 1,
        }),
    ])
}

/// A run that succeeds under `token`, and then an at-most-once run that overruns.
fn runs(claim: &Claim, token: Token) -> Result<Vec<Command>, Failure> {
    let remember = Ttl::from_millis(60_000);
    let start = |key, seq, revision, cooldown| {
        let report =
            lease::Report { occurrence: Name::parse(key)?, started_at_ms: 1, end: None, schedule: None };
        let mut start = lease::StartRun::new(Claim { seq, ..claim.clone() }, report).ok_or("no marker")?;
        start.details.max_time_ms = Some(1_000);
        start.revision = revision;
        start.cooldown = cooldown;
        Ok::<Command, Failure>(Command::StartRun(Box::new(start)))
    };
    let success = lease::FinishRun {
        key: claim.key.clone(),
        occurrence: Name::parse("k")?,
        token,
        end: lease::AttemptEnd { outcome: lease::AttemptOutcome::Succeeded, ran_ms: 5, exit_code: Some(0) },
        at_ms: 9,
        reason: None,
        is_overrun: false,
        cooldown: remember,
    };
    let overrun = lease::FinishRun {
        occurrence: Name::parse("l")?,
        token: Token::from_u64(token.as_u64() + 2),
        end: lease::AttemptEnd { outcome: lease::AttemptOutcome::Terminated, ran_ms: 5, exit_code: None },
        reason: Some(Reason::parse("expired")?),
        is_overrun: true,
        cooldown: Ttl::ZERO,
        ..success.clone()
    };
    Ok(vec![
        Command::Set { version: 2, changes: vec![lease::Change::ClusterVersion(lease::RUNS_SINCE)] },
        start("k", Seq(1), 0, Ttl::ZERO)?,
        Command::FinishRun(Box::new(success)),
        start("l", Seq(2), 2, remember)?,
        Command::FinishRun(Box::new(overrun)),
    ])
}
