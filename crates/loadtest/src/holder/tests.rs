//! Tests a holder against a scripted session, with tokio's clock paused.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Semaphore;

use super::{Context, Holder};
use crate::history::{Event, EventKind, Nanos};
use crate::target::{Attempt, CallError, GrantInfo, HolderSpec, Session, Target};
use crate::workload::Pace;

/// The responses, in order. After the last one, calls hang.
type Script = Rc<RefCell<VecDeque<Step>>>;

enum Step {
    Connect(Result<(), &'static str>),
    Grant(u64),
    Free,
    CallError(CallError),
}

struct Scripted {
    script: Script,
    calls: Rc<RefCell<Vec<String>>>,
}

impl Scripted {
    async fn next(&mut self, call: String) -> Step {
        self.calls.borrow_mut().push(call);
        let step = self.script.borrow_mut().pop_front();
        match step {
            Some(step) => step,
            None => std::future::pending().await,
        }
    }

    async fn grant(&mut self, call: String) -> Result<GrantInfo, CallError> {
        match self.next(call).await {
            Step::Grant(token) => Ok(GrantInfo { token, until: Nanos(0) }),
            Step::CallError(error) => Err(error),
            _ => panic!("the script does not fit"),
        }
    }
}

impl Session for Scripted {
    async fn claim(&mut self, which: Attempt) -> Result<GrantInfo, CallError> {
        self.grant(format!("claim {which:?}")).await
    }

    async fn extend(&mut self, token: u64) -> Result<GrantInfo, CallError> {
        self.grant(format!("extend {token}")).await
    }

    async fn wait(&mut self, after: Option<u64>) -> Result<(), CallError> {
        match self.next(format!("wait {after:?}")).await {
            Step::Free => Ok(()),
            Step::CallError(error) => Err(error),
            _ => panic!("the script does not fit"),
        }
    }
}

impl Target for Scripted {
    type Session = Scripted;

    async fn connect(&self, _: &HolderSpec) -> Result<Scripted, String> {
        match self.script.borrow_mut().pop_front() {
            Some(Step::Connect(Ok(()))) => {
                Ok(Scripted { script: self.script.clone(), calls: self.calls.clone() })
            }
            Some(Step::Connect(Err(why))) => Err(why.to_owned()),
            _ => panic!("the script does not fit"),
        }
    }
}

/// Reads tokio's paused clock.
fn now() -> Nanos {
    thread_local!(static ZERO: Cell<Option<tokio::time::Instant>> = const { Cell::new(None) });
    let instant = tokio::time::Instant::now();
    let zero = ZERO.get().unwrap_or(instant);
    ZERO.set(Some(zero));
    Nanos(u64::try_from(instant.duration_since(zero).as_nanos()).unwrap_or(u64::MAX))
}

/// Runs a script for ten simulated minutes. Returns the calls, and the events with their times in
/// milliseconds.
fn run(steps: Vec<Step>) -> (Vec<String>, Vec<(u64, EventKind)>) {
    let script = Rc::new(RefCell::new(VecDeque::from(steps)));
    let (calls, seen) = (Rc::new(RefCell::new(Vec::new())), Rc::new(RefCell::new(Vec::new())));
    let log = seen.clone();
    let context = Rc::new(Context {
        target: Scripted { script, calls: calls.clone() },
        pace: Pace::of_ttl(Duration::from_secs(60)),
        connecting: Semaphore::new(1),
        now,
        sink: Box::new(move |event: Event| log.borrow_mut().push((event.at.0 / 1_000_000, event.kind))),
        pid: 1,
        opened: Cell::new(0),
    });
    let spec = HolderSpec {
        number: 0,
        holder: "a/0".into(),
        endpoint: "h:1".into(),
        lease: "a".into(),
        ttl_ms: 60_000,
    };
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(async {
        let holder = Holder::new(spec, context).run();
        let _ = tokio::time::timeout(Duration::from_secs(600), holder).await;
    });
    (calls.take(), seen.take())
}

fn held(after: u64) -> Step {
    Step::CallError(CallError::Held { after: Some(after) })
}

fn why() -> String {
    "why".to_owned()
}

const UP: Step = Step::Connect(Ok(()));

#[test]
fn a_grant_is_extended_after_each_renewtime() {
    let (calls, seen) = run(vec![UP, Step::Grant(7), Step::Grant(7), Step::Grant(7)]);
    assert_eq!(calls, ["claim New", "extend 7", "extend 7", "extend 7"]);
    assert!(matches!(seen[1], (0, EventKind::Claimed { token: 7, .. })));
    assert!(matches!(seen[2], (30_000, EventKind::Extended { held, .. }) if held == Duration::from_secs(30)));
    assert!(matches!(seen[3], (60_000, EventKind::Extended { held, .. }) if held == Duration::from_secs(60)));
}

#[test]
fn denied_claim_waits_from_its_revision_then_claims() {
    let (calls, seen) = run(vec![UP, held(41), Step::Free, Step::Grant(8)]);
    assert_eq!(calls[..3], ["claim New", "wait Some(41)", "claim New"]);
    assert!(matches!(
        seen[1..4],
        [(0, EventKind::Denied { .. }), (0, EventKind::Waited { .. }), (0, EventKind::Claimed { .. })]
    ));
}

#[test]
fn failed_call_is_retried_after_the_servers_delay() {
    let again = CallError::Retry { after: Some(Duration::from_millis(700)), why: why() };
    let (calls, seen) = run(vec![UP, Step::CallError(again), Step::Grant(7)]);
    assert_eq!(calls[..2], ["claim New", "claim New"]);
    assert!(matches!(seen[2], (700, EventKind::Claimed { .. })));
}

#[test]
fn unknown_claim_is_retried_as_a_repeat() {
    let (calls, seen) = run(vec![UP, Step::CallError(CallError::Unknown { why: why() }), Step::Grant(7)]);
    assert_eq!(calls[..2], ["claim New", "claim Repeat"]);
    assert!(matches!(seen[1], (0, EventKind::TimedOut { .. })));
}

#[test]
fn lost_lease_is_reported_and_claimed_again() {
    let (calls, seen) = run(vec![UP, Step::Grant(7), Step::CallError(CallError::Lost), Step::Grant(9)]);
    assert_eq!(calls[..3], ["claim New", "extend 7", "claim New"]);
    assert!(matches!(seen[2], (30_000, EventKind::Lost { held, .. }) if held == Duration::from_secs(30)));
}

#[test]
fn grant_survives_a_reconnect() {
    let gone = Step::CallError(CallError::Disconnected { why: why() });
    let (calls, seen) =
        run(vec![UP, Step::Grant(7), gone, Step::Connect(Err("refused")), UP, Step::Grant(7)]);
    assert_eq!(calls[..3], ["claim New", "extend 7", "extend 7"]);
    let connected: Vec<u32> = seen
        .iter()
        .filter_map(|(_, kind)| match kind {
            EventKind::Connected { number, .. } => Some(*number),
            _ => None,
        })
        .collect();
    assert_eq!(connected, [1, 2]);
    assert!(
        seen.iter().any(|(_, kind)| matches!(kind, EventKind::ConnectFailed { why, .. } if why == "refused"))
    );
    assert!(
        !seen.iter().any(|(_, kind)| matches!(kind, EventKind::Lost { .. })),
        "nothing was lost: {seen:?}"
    );
}

#[test]
fn consecutive_failures_back_off() {
    let again = || Step::CallError(CallError::Retry { after: None, why: why() });
    let (_, seen) = run(vec![UP, again(), again(), again(), again(), again(), again(), again()]);
    let at: Vec<u64> = seen.iter().map(|(at, _)| *at).collect();
    let pauses: Vec<u64> = at[1..].windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(pauses[0] >= 25 && *pauses.last().unwrap() >= 500, "{pauses:?}");
}

#[test]
fn invalid_call_stops_the_holder() {
    let (calls, seen) = run(vec![UP, Step::CallError(CallError::Invalid { why: why() }), Step::Grant(7)]);
    assert_eq!(calls, ["claim New"]);
    assert!(matches!(&seen[1], (0, EventKind::Invalid { why }) if why == "why"));
}
