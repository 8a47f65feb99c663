//! A test harness that controls the state machine's time and connections.

use std::time::Duration;

use api::calls::{Call, Reply, ServerFrame};
use api::wire::{self, Code, End as ApiEnd, Problem};

use crate::machine::steps::{Effect, Input, Request, Response};
use crate::machine::{Config, End, LinkId, Machine, OpId};
use crate::{Error, Instant, Unavailable};

pub(super) const INSTANCE: u64 = 77;
pub(super) const HOME_AFTER: Duration = Duration::from_secs(30);

/// Times are milliseconds since the machine was made.
pub(super) struct Rig {
    pub(super) machine: Machine,
    now: Instant,
    pub(super) seen: Vec<Effect>,
    op_last: u64,
}

impl Rig {
    pub(super) fn new(endpoints: usize) -> Rig {
        let endpoints = (0..endpoints).map(|n| format!("m{n}:7400")).collect();
        let config = Config { endpoints, home_after: HOME_AFTER, instance: INSTANCE, seed: 1, agent: None };
        Rig { machine: Machine::new(config), now: Instant::ZERO, seen: Vec::new(), op_last: 0 }
    }

    /// A session that has connected to `cluster` and completed its hello.
    pub(super) fn belonging(endpoints: usize, cluster: &str) -> Rig {
        let mut rig = Rig::greeting(endpoints);
        rig.ask_ready();
        let link = rig.opening();
        rig.input(Input::Opened { link });
        rig.welcome(cluster, &[]);
        rig.seen.clear();
        rig
    }

    pub(super) fn greeting(endpoints: usize) -> Rig {
        let Rig { machine, .. } = Rig::new(endpoints);
        let config = Config { agent: Some("test/1".to_owned()), ..machine.config };
        Rig { machine: Machine::new(config), now: Instant::ZERO, seen: Vec::new(), op_last: 0 }
    }

    /// Answers the hello on the newest connection.
    pub(super) fn welcome(&mut self, cluster: &str, predecessors: &[&str]) {
        let sent = self.sent();
        let hello = sent.iter().rev().find(|(_, _, call)| matches!(call, Call::Hello(_)));
        let (link, frame) = hello.map(|(link, frame, _)| (*link, *frame)).expect("no hello was sent");
        let welcome = wire::Welcome {
            holder: None,
            version: api::VERSION,
            server: "test".to_owned(),
            cluster: cluster.to_owned(),
            predecessors: predecessors.iter().map(|id| (*id).to_owned()).collect(),
            member: 1,
            cluster_version: None,
            cluster_version_max: None,
        };
        self.answer(link, frame, Reply::Welcome(welcome));
    }

    /// A session that is connected at 0 ms.
    pub(super) fn connected(endpoints: usize) -> Rig {
        let mut rig = Rig::new(endpoints);
        rig.ask_ready();
        let link = rig.opening();
        rig.input(Input::Opened { link });
        rig.seen.clear();
        rig
    }

    /// Lets time pass, waking the machine whenever it asked for it.
    pub(super) fn at(&mut self, ms: u64) -> &mut Rig {
        let to = Instant::from_millis(ms);
        assert!(to >= self.now, "time does not run back");
        while let Some(wake) = self.machine.next_wake().filter(|wake| *wake <= to) {
            self.now = self.now.max(wake);
            self.input(Input::Wake);
            assert!(self.machine.next_wake() != Some(wake), "the machine asks for the same time again");
        }
        self.now = to;
        self
    }

    /// Lets time pass while the process is stopped, and wakes the machine once.
    pub(super) fn resume_at(&mut self, ms: u64) {
        self.now = Instant::from_millis(ms);
        self.input(Input::Wake);
    }

    pub(super) fn input(&mut self, input: Input) {
        self.machine.handle(self.now, input, &mut self.seen);
    }

    pub(super) fn ask(&mut self, call: Call, within_ms: u64) -> OpId {
        self.request(Request::Call(call), within_ms)
    }

    pub(super) fn request(&mut self, ask: Request, within_ms: u64) -> OpId {
        self.op_last += 1;
        let op = OpId(self.op_last);
        let ends = Some(self.now.after(Duration::from_millis(within_ms)));
        self.input(Input::Ask { op, ask, ends });
        op
    }

    pub(super) fn ask_ready(&mut self) -> OpId {
        self.request(Request::Ready, 60_000)
    }

    pub(super) fn answer(&mut self, link: u64, frame: u64, reply: Reply) {
        self.input(Input::Answer { link: LinkId(link), frame: ServerFrame::reply(frame, reply) });
    }

    /// A watch's push.
    pub(super) fn push(&mut self, link: u64, frame: u64, revisions: impl IntoIterator<Item = u64>) {
        let events = wire::Events { id: frame, events: revisions.into_iter().map(event).collect() };
        let frame = ServerFrame::push(wire::Push::Events(events));
        self.input(Input::Answer { link: LinkId(link), frame });
    }

    /// The revisions delivered to a watch, in order.
    pub(super) fn delivered(&self, op: OpId) -> Vec<u64> {
        let events = self.seen.iter().filter_map(|effect| match effect {
            Effect::Events { op: of, events } if *of == op => Some(events.iter().map(|event| event.revision)),
            _ => None,
        });
        events.flatten().collect()
    }

    pub(super) fn watch_over(&self, op: OpId) -> Option<Error> {
        self.seen.iter().find_map(|effect| match effect {
            Effect::WatchOver { op: over, failure } if *over == op => Some(failure.clone()),
            _ => None,
        })
    }

    pub(super) fn lose(&mut self, link: u64) {
        self.input(Input::Lost { link: LinkId(link), cause: "cut".to_owned() });
    }

    /// The most recently requested connection.
    pub(super) fn opening(&mut self) -> LinkId {
        let opened = self.seen.iter().rev().find_map(|effect| match effect {
            Effect::Open { link, .. } => Some(*link),
            _ => None,
        });
        opened.unwrap_or_else(|| panic!("no link was asked for: {:?}", self.seen))
    }

    /// Takes the frames sent so far, as (connection, frame id, call).
    pub(super) fn sent(&mut self) -> Vec<(u64, u64, Call)> {
        let sent = self.seen.iter().filter_map(|effect| match effect {
            Effect::Send { link, frame } => Some((link.0, frame.id, frame.call.clone())),
            _ => None,
        });
        let sent = sent.collect();
        self.seen.retain(|effect| !matches!(effect, Effect::Send { .. }));
        sent
    }

    pub(super) fn sent_one(&mut self) -> (u64, u64, Call) {
        let mut sent = self.sent();
        assert_eq!(sent.len(), 1, "{sent:?}");
        sent.remove(0)
    }

    /// Answers the only frame that was sent, and returns its call.
    pub(super) fn respond(&mut self, reply: Reply) -> Call {
        let (link, frame, call) = self.sent_one();
        self.answer(link, frame, reply);
        call
    }

    /// The names of the leases that are held now.
    pub(super) fn held(&self) -> Vec<&str> {
        let names = self.machine.beliefs().map(|(_, name, ..)| name);
        names.filter(|name| self.machine.is_held("default", name, self.now)).collect()
    }

    /// Takes the connection attempts made so far.
    pub(super) fn opens(&mut self) -> Vec<(LinkId, usize)> {
        let opens = self.seen.iter().filter_map(|effect| match effect {
            Effect::Open { link, endpoint } => Some((*link, *endpoint)),
            _ => None,
        });
        let opens = opens.collect();
        self.seen.retain(|effect| !matches!(effect, Effect::Open { .. }));
        opens
    }

    pub(super) fn saw(&self, wanted: &Effect) -> bool {
        self.seen.contains(wanted)
    }

    pub(super) fn saw_any(&self, wanted: impl Fn(&Effect) -> bool) -> bool {
        self.seen.iter().any(wanted)
    }

    /// Completes the latest connection attempt.
    pub(super) fn reopen(&mut self) {
        let link = self.opening();
        self.input(Input::Opened { link });
        self.opens();
    }

    /// The `safe_until` of a call's grant, in milliseconds.
    pub(super) fn granted_until(&self, op: OpId) -> Option<u64> {
        let Some(Ok(Response::Granted { safe_until, .. })) = self.result(op) else { return None };
        safe_until.map(|until| until.as_nanos() / 1_000_000)
    }

    /// The outcome of a call, if it has one.
    pub(super) fn result(&self, op: OpId) -> Option<Result<Response, Error>> {
        let mut results = self.seen.iter().filter_map(|effect| match effect {
            Effect::Done { op: done, result } if *done == op => Some(result.clone()),
            _ => None,
        });
        let result = results.next();
        assert!(results.next().is_none(), "call {} had two outcomes", op.0);
        result
    }

    pub(super) fn failure(&self, op: OpId) -> Error {
        match self.result(op) {
            Some(Err(failure)) => failure,
            other => panic!("call {} has no failure: {other:?}", op.0),
        }
    }

    pub(super) fn is_unknown(&self, op: OpId) -> bool {
        matches!(self.result(op), Some(Err(Error::Unknown(_))))
    }

    pub(super) fn unavailable(&self, op: OpId) -> Unavailable {
        match self.failure(op) {
            Error::Unavailable(cause) => cause,
            other => panic!("call {} is not unavailable: {other}", op.0),
        }
    }

    /// Whether lease `a` is held now.
    pub(super) fn is_held(&self) -> bool {
        self.machine.is_held("default", "a", self.now)
    }

    pub(super) fn over(&self, token: u64) -> Option<End> {
        self.seen.iter().find_map(|effect| match effect {
            Effect::Over { token: over, why } if *over == token => Some(why.clone()),
            _ => None,
        })
    }

    /// Claims lease `a` for 12 s, wins `token`, and clears the recorded effects.
    pub(super) fn won(&mut self, token: u64) {
        let op = self.ask(claim(12_000), 5_000);
        let (link, frame, _) = self.sent_one();
        self.answer(link, frame, granted(token, 12_000));
        assert!(matches!(self.result(op), Some(Ok(Response::Granted { .. }))));
        self.seen.clear();
    }
}

pub(super) fn claim(ttl_ms: u64) -> Call {
    Call::Claim(wire::Claim {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        holder: "h".to_owned(),
        ttl_ms: Some(ttl_ms),
        ..wire::Claim::default()
    })
}

pub(super) fn claim_of(names: &[&str]) -> wire::ClaimAll {
    wire::ClaimAll {
        namespace: "default".to_owned(),
        names: names.iter().map(ToString::to_string).collect(),
        holder: "h".to_owned(),
        ttl_ms: Some(12_000),
        ..wire::ClaimAll::default()
    }
}

pub(super) fn extend(token: u64) -> Call {
    Call::Extend(wire::Extend {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        token,
        instance: Some(INSTANCE),
        ttl_ms: Some(12_000),
        deadline_ms: None,
        patience_ms: None,
        value: None,
    })
}

pub(super) fn release(token: u64) -> Call {
    let (namespace, name) = ("default".to_owned(), "a".to_owned());
    Call::Release(wire::Release {
        namespace,
        name,
        token,
        instance: Some(INSTANCE),
        deadline_ms: None,
        cooldown_ms: None,
    })
}

/// An acquire with a ttl of 12 s and a timeout of one minute.
pub(super) fn acquire(value: Option<&str>) -> Call {
    Call::Acquire(wire::Acquire {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        holder: "h".to_owned(),
        ttl_ms: Some(12_000),
        value: value.map(str::to_owned),
        timeout_ms: Some(60_000),
        ..wire::Acquire::default()
    })
}

pub(super) fn transfer(token: u64) -> Call {
    Call::Transfer(wire::Transfer {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        token,
        instance: INSTANCE,
        to: "other".to_owned(),
        ..wire::Transfer::default()
    })
}

pub(super) fn watch(after: Option<u64>) -> Call {
    Call::Watch(wire::Watch { namespace: "default".to_owned(), after, ..wire::Watch::default() })
}

pub(super) fn event(revision: u64) -> wire::Event {
    let (namespace, name) = ("default".to_owned(), "a".to_owned());
    let what = wire::What::Confirmed(wire::EventToken { token: revision });
    wire::Event { revision, namespace, name, what }
}

pub(super) fn wait() -> Call {
    Call::Wait(wire::Wait {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        after: Some(3),
        timeout_ms: None,
    })
}

/// A confirmed grant. For a ttl of 12 s, `hold_ms` is 11,762.
pub(super) fn granted(token: u64, ttl_ms: u64) -> Reply {
    Reply::Granted(wire::Grant {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        token,
        ttl_ms,
        hold_ms: ttl_ms * 990 / 1_010,
        extend_after_ms: ttl_ms / 3,
        confirmed: true,
        slot: None,
    })
}

/// A confirmed grant of `name` for 12 s.
pub(super) fn grant_of(name: &str, token: u64) -> wire::Grant {
    let Reply::Granted(grant) = granted(token, 12_000) else { panic!() };
    wire::Grant { name: name.to_owned(), ..grant }
}

/// A grant from the queue, which must be confirmed within 2 s.
pub(super) fn unconfirmed(token: u64) -> Reply {
    let Reply::Granted(grant) = granted(token, 12_000) else { panic!() };
    Reply::Granted(wire::Grant { confirmed: false, hold_ms: 1_960, extend_after_ms: 0, ..grant })
}

pub(super) fn released(token: u64) -> Reply {
    Reply::Released(wire::Released { token })
}

pub(super) fn no(code: Code) -> Reply {
    Reply::Error(Problem::new(code, "simulated error"))
}

pub(super) fn no_after(code: Code, retry_after_ms: u64) -> Reply {
    Reply::Error(Problem::new(code, "simulated error").retry_after_ms(retry_after_ms))
}

pub(super) fn lost_since(token: u64, why: &str, ago_ms: u64) -> Reply {
    let mut problem = Problem::new(Code::Lost, "simulated error");
    let (holder, why) = ("h".to_owned(), why.to_owned());
    problem.end = Some(Box::new(ApiEnd { token, holder, why, reason: None, ago_ms, remained_ms: 0 }));
    Reply::Error(problem)
}

pub(super) fn lease(held: Option<(u64, &str)>) -> Reply {
    let held = held.map(|(token, holder)| wire::Held {
        holder: holder.to_owned(),
        token,
        ttl_ms: 12_000,
        remaining_ms: 1_000,
        confirmed: true,
        ending: None,
        ending_heir: None,
        value: None,
        held_for_ms: None,
    });
    Reply::Lease(Box::new(wire::Lease {
        namespace: "default".to_owned(),
        name: "a".to_owned(),
        held,
        cooldown: None,
        pins: Vec::new(),
        last_end: None,
        revision: 9,
        ..Default::default()
    }))
}
