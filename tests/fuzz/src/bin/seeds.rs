//! Writes seed inputs. Without them, some targets find no valid input within a minute.
//! `seeds FOLDER` creates a subfolder per target, as `cargo fuzz run` expects in tests/fuzz/corpus.

use std::error::Error;
use std::fs;
use std::path::Path;

use lease::batches::{Batch, Command, Request};
use lease::job_records::{AttemptDetails, JobChange};
use lease::{Claim, Entity, Holder, Instance, Key, Name, Namespace, Reason};
use lease::{RevokeWhen, Seq, Table, Time, Token, Ttl, Value};
use replica::FrozenState;
use server::Secret;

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

// It defines the coverage hooks, which instrumented code calls.
use libfuzzer_sys as _;

fn main() -> Result<(), Failure> {
    let folder = std::env::args().nth(1).ok_or("name a folder: seeds tests/fuzz/corpus")?;
    let put = |target: &str, bytes: &[u8]| {
        let folder = Path::new(&folder).join(target);
        fs::create_dir_all(&folder)?;
        fs::write(folder.join("seed"), bytes)
    };
    let batches = batches()?;
    let mut table = Table::new(0);
    batches.iter().for_each(|batch| drop(table.apply_batch(1, batch)));
    let mut batch = Vec::new();
    let requests = batches.iter().flat_map(|batch| batch.requests.clone()).collect();
    Batch::new(1, Time::ZERO, 10, requests).encode(&mut batch);
    put("batch", &batch)?;
    put("payload", &[&[1], &batch[..]].concat())?;
    let sections: Vec<Vec<u8>> = table.freeze().sections().collect();
    put(
        "table",
        &sections.iter().flat_map(|section| sized(&section[6..], &section[..2])).collect::<Vec<u8>>(),
    )?;
    let mut pieces = Vec::new();
    FrozenState::of(&table).encode(7, 1, |piece| Ok::<(), Failure>(pieces.push(piece)))?;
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

/// Batches that leave held, pinned, revoked, expired and done leases, and a job.
fn batches() -> Result<[Batch; 3], Failure> {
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
