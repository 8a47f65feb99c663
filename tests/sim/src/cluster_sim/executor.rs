//! A deterministic async executor with simulated time. The seed decides the order in which tasks
//! run.
//!
//! ```text
//!   wake ─▶ ready set ── random choice ──▶ poll ──▶ wake, sleep, spawn
//!              ▲                                      │
//!              └──── if no task is ready, time jumps to the next timer
//! ```
//!
//! A task belongs to an *incarnation*, one run of a process, or to the simulation itself. Killing
//! an incarnation drops its tasks, which models a crash. Pausing it stops polling them while time
//! advances, which models SIGSTOP.
//!
//! The ready tasks are a set, so the order in which a channel wakes them has no effect.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use crate::rng::Rng;

/// A task's future.
type Body = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Identifies one run of a process. Zero is the simulation itself.
pub(crate) type Incarnation = u64;

/// The ready tasks of one run.
#[derive(Default)]
struct RunQueue(Mutex<BTreeSet<u64>>);

struct TaskWaker {
    task: u64,
    ready: Arc<RunQueue>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<TaskWaker>) {
        self.ready.0.lock().unwrap_or_else(PoisonError::into_inner).insert(self.task);
    }
}

struct Task {
    incarnation: Incarnation,
    /// None while it is polled.
    body: Option<Body>,
    waker: Waker,
}

struct Executor {
    now: u64,
    last: u64,
    incarnation: Incarnation,
    rng: Rng,
    ready: Arc<RunQueue>,
    tasks: BTreeMap<u64, Task>,
    timers: BTreeMap<(u64, u64), Waker>,
    paused: BTreeMap<Incarnation, BTreeSet<u64>>,
    /// When each incarnation was last resumed.
    resumed: BTreeMap<Incarnation, u64>,
    dead: BTreeSet<Incarnation>,
    /// The run has ended, so all incarnations count as dead.
    over: bool,
    polls: u64,
    /// Polls at this instant.
    polls_now: u64,
}

/// Maximum polls at one instant. More indicates a busy loop, which would stop simulated time.
const POLLS_AT_ONCE_MAX: u64 = 1_000_000;

impl Executor {
    fn note_poll(&mut self) {
        self.polls_now += 1;
        let (incarnation, at) = (self.incarnation, self.now);
        assert!(self.polls_now < POLLS_AT_ONCE_MAX, "a task of incarnation {incarnation} spins at {at} ns");
    }
}

thread_local! {
    static EXECUTOR: RefCell<Option<Executor>> = const { RefCell::new(None) };
}

fn with<T>(act: impl FnOnce(&mut Executor) -> T) -> T {
    EXECUTOR.with_borrow_mut(|executor| match executor {
        Some(executor) => act(executor),
        None => panic!("there is no simulation on this thread"),
    })
}

/// Simulated nanoseconds since the run began.
pub(crate) fn now() -> u64 {
    with(|it| it.now)
}

/// The incarnation of the current task.
pub(crate) fn incarnation() -> Incarnation {
    with(|it| it.incarnation)
}

/// Total number of task polls.
pub(crate) fn polls() -> u64 {
    with(|it| it.polls)
}

/// Draws from the run's random number generator.
pub(crate) fn with_rng<T>(ask: impl FnOnce(&mut Rng) -> T) -> T {
    with(|it| ask(&mut it.rng))
}

/// Starts a task in the current incarnation.
pub(crate) fn spawn(body: impl Future<Output = ()> + Send + 'static) {
    let incarnation = with(|it| it.incarnation);
    spawn_in(incarnation, body);
}

/// Starts a task in `incarnation`.
pub(crate) fn spawn_in(incarnation: Incarnation, body: impl Future<Output = ()> + Send + 'static) {
    with(|it| {
        it.last += 1;
        let waker = Waker::from(Arc::new(TaskWaker { task: it.last, ready: Arc::clone(&it.ready) }));
        waker.wake_by_ref();
        it.tasks.insert(it.last, Task { incarnation, body: Some(Box::pin(body)), waker });
    });
}

/// Runs `act` with `incarnation` as the current incarnation.
pub(crate) fn run_as<T>(incarnation: Incarnation, act: impl FnOnce() -> T) -> T {
    let before = with(|it| std::mem::replace(&mut it.incarnation, incarnation));
    let done = act();
    with(|it| it.incarnation = before);
    done
}

/// Ends an incarnation and drops its tasks. The current task first finishes its poll.
pub(crate) fn kill(incarnation: Incarnation) {
    assert!(incarnation != 0, "incarnation 0 cannot be killed");
    let dead = with(|it| {
        it.dead.insert(incarnation);
        it.paused.remove(&incarnation);
        let of: Vec<u64> =
            it.tasks.iter().filter(|(_, task)| task.incarnation == incarnation).map(|(id, _)| *id).collect();
        of.iter().filter_map(|id| it.tasks.remove(id)).collect::<Vec<_>>()
    });
    // Drop outside the borrow, because destructors may use the executor.
    drop(dead);
}

/// Whether an incarnation has not ended.
pub(crate) fn is_alive(incarnation: Incarnation) -> bool {
    EXECUTOR.with_borrow(|it| it.as_ref().is_some_and(|it| !it.over && !it.dead.contains(&incarnation)))
}

/// When an incarnation last resumed. Returns `None` if it is paused or dead.
pub(crate) fn runs_since(incarnation: Incarnation) -> Option<u64> {
    let runs = is_alive(incarnation) && with(|it| !it.paused.contains_key(&incarnation));
    runs.then(|| with(|it| it.resumed.get(&incarnation).copied().unwrap_or(0)))
}

/// Pauses an incarnation until [`resume`].
pub(crate) fn pause(incarnation: Incarnation) {
    with(|it| {
        it.paused.entry(incarnation).or_default();
    });
}

/// Resumes a paused incarnation.
pub(crate) fn resume(incarnation: Incarnation) {
    with(|it| {
        let Some(parked) = it.paused.remove(&incarnation) else { return };
        it.resumed.insert(incarnation, it.now);
        it.ready.0.lock().unwrap_or_else(PoisonError::into_inner).extend(parked);
    });
}

/// A future that completes at a simulated time.
pub(crate) struct Sleep {
    at: u64,
    timer: Option<(u64, u64)>,
}

/// Sleeps until `at`.
pub(crate) fn sleep_until(at: u64) -> Sleep {
    Sleep { at, timer: None }
}

/// Sleeps for `nanos`.
pub(crate) fn sleep(nanos: u64) -> Sleep {
    sleep_until(now().saturating_add(nanos))
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let at = self.at;
        let timer = self.timer;
        let key = with(|it| {
            it.note_poll();
            if it.now >= at {
                return None;
            }
            let key = timer.unwrap_or_else(|| {
                it.last += 1;
                (at, it.last)
            });
            it.timers.insert(key, cx.waker().clone());
            Some(key)
        });
        self.timer = key;
        if key.is_none() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        let timer = self.timer;
        // The executor may already have been dropped.
        let _ = EXECUTOR.try_with(|executor| {
            if let (Some(executor), Some(key)) = (&mut *executor.borrow_mut(), timer) {
                executor.timers.remove(&key);
            }
        });
    }
}

/// Runs `first` and the tasks that it spawns, until time `end` or until `broken` returns true.
pub(crate) fn run(
    seed: u64,
    end: u64,
    first: impl Future<Output = ()> + Send + 'static,
    broken: impl Fn() -> bool,
) {
    let executor = Executor {
        now: 0,
        last: 0,
        incarnation: 0,
        rng: Rng::new(seed),
        ready: Arc::default(),
        tasks: BTreeMap::new(),
        timers: BTreeMap::new(),
        paused: BTreeMap::new(),
        resumed: BTreeMap::new(),
        dead: BTreeSet::new(),
        over: false,
        polls: 0,
        polls_now: 0,
    };
    EXECUTOR.set(Some(executor));
    spawn(first);
    while !broken() && (poll_one() || jump(end)) {}
}

/// Drops the remaining tasks and the executor.
pub(crate) fn clear() {
    let left = with(|it| {
        it.over = true;
        std::mem::take(&mut it.tasks)
    });
    drop(left);
    // Release the borrow before destructors run.
    let executor = EXECUTOR.take();
    drop(executor);
}

/// Polls one task, if any is ready.
fn poll_one() -> bool {
    let Some((id, mut body, waker)) = with(next) else { return false };
    let polled = body.as_mut().poll(&mut Context::from_waker(&waker));
    let over = with(|it| {
        it.incarnation = 0;
        if polled.is_pending()
            && let Some(task) = it.tasks.get_mut(&id)
        {
            task.body = Some(body);
            return None;
        }
        // The task completed, or its incarnation was killed during the poll.
        Some((it.tasks.remove(&id), body))
    });
    drop(over);
    true
}

fn next(it: &mut Executor) -> Option<(u64, Body, Waker)> {
    loop {
        let from = it.rng.below(it.last + 1);
        let id = {
            let mut ready = it.ready.0.lock().unwrap_or_else(PoisonError::into_inner);
            let id = ready.range(from..).next().or_else(|| ready.first()).copied()?;
            ready.remove(&id);
            id
        };
        let Some(task) = it.tasks.get_mut(&id) else { continue };
        if let Some(parked) = it.paused.get_mut(&task.incarnation) {
            parked.insert(id);
            continue;
        }
        let Some(body) = task.body.take() else { continue };
        it.polls += 1;
        let waker = task.waker.clone();
        it.incarnation = task.incarnation;
        it.note_poll();
        return Some((id, body, waker));
    }
}

/// Advances time to the next timer. Returns false if there is none up to `end`.
fn jump(end: u64) -> bool {
    let waker = with(|it| {
        let ((at, _), waker) = it.timers.pop_first()?;
        it.now = at.max(it.now);
        it.polls_now = 0;
        (it.now <= end).then_some(waker)
    });
    match waker {
        Some(waker) => {
            waker.wake();
            true
        }
        None => false,
    }
}
