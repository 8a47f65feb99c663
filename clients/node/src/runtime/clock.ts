// Measures time as the holder of a lease must: a suspend counts, and the wall clock does not.

import os from "node:os";
import { performance } from "node:perf_hooks";
import { clearTimeout, setImmediate, setInterval, setTimeout } from "node:timers";
import { type Signal, onAbort } from "./abort.js";

/** The real timers. A test's fake ones replace the globals, but the cluster's time continues. */
export const timers = { clearTimeout, setImmediate, setInterval, setTimeout };

/**
 * The lowest rate of this clock. Linux lets a time daemon slow it by up to 10 %, and Node.js cannot
 * read CLOCK_MONOTONIC_RAW to detect that. Belief is shortened by this factor instead.
 */
export const RATE_MIN = 0.9;
/** Timers stop during a suspend, so the clock is read this often while an alarm is set. */
const POLL_INTERVAL = 250;
/** Node.js runs a timer with a longer delay at once. */
const DELAY_MAX = 2 ** 31 - 1;
/** A dial, a request or the read of a file needs fewer turns of the event loop. */
const TURNS = 20;
/** `now` reads the uptime again if the last read is this old. */
const UPTIME_AGE_MAX = 1;

/** The largest value of uptime minus monotonic time so far. It grows with each suspend. */
let lead = -Infinity;
/** The monotonic time of the last read of the uptime. */
let uptimeReadAt = -Infinity;

/**
 * Milliseconds since an arbitrary instant. Never decreases. It can miss a suspend for
 * `UPTIME_AGE_MAX`, so use `exactNow` to check belief, and to compare with an age that the cluster
 * has reported.
 */
export function now(): number {
  const monotonic = performance.now();
  // A program's test may set `performance.now` back.
  return Math.abs(monotonic - uptimeReadAt) < UPTIME_AGE_MAX ? monotonic + lead : exactNow();
}

/** Like `now`, and includes every suspend so far. On Linux, each call reads a file. */
export function exactNow(): number {
  // On macOS and Windows, the monotonic clock itself counts during a suspend: libuv reads
  // mach_continuous_time and QueryPerformanceCounter.
  if (process.platform !== "linux") return performance.now();
  try {
    // In this order, a pause between the two reads cannot look like a suspend.
    const uptime = os.uptime() * 1000;
    const monotonic = performance.now();
    lead = Math.max(lead, uptime - monotonic);
    uptimeReadAt = monotonic;
    return monotonic + lead;
  } catch {
    return (lead = Infinity); // Without a clock, every lease counts as expired.
  }
}

/** The instant of each alarm, by the function that checks it. */
const alarms = new Map<() => void, number>();
/** All alarms share one poll. Thousands of their own would take a small container's processor. */
let poller: NodeJS.Timeout | undefined;

function pollAlarms(): void {
  const soon = exactNow() + POLL_INTERVAL;
  for (const [check, instant] of alarms) if (instant <= soon) check();
  poller = alarms.size > 0 ? poller?.refresh() : undefined;
}

/** Calls `ring` from a timer once the clock has reached `instant`, unless the result is disposed. */
export function setAlarm(instant: number, ring: () => void, { ref = true } = {}): Disposable {
  let timer: NodeJS.Timeout;
  const arm = (left: number): void => {
    timers.clearTimeout(timer);
    timer = timers.setTimeout(check, left > 0 ? Math.min(Math.ceil(left), DELAY_MAX) : 0);
    if (!ref) timer.unref();
  };
  const cancel = (): void => {
    timers.clearTimeout(timer);
    alarms.delete(check);
  };
  const check = (): void => {
    const left = instant - now();
    if (left > 0) return arm(left);
    cancel();
    ring();
  };
  arm(instant - now());
  alarms.set(check, instant);
  poller ??= timers.setTimeout(pollAlarms, POLL_INTERVAL).unref();
  return { [Symbol.dispose]: cancel };
}

/**
 * Calls `expire` after `ms` in which the event loop has run. A plain timer would blame the other
 * side while this process is starved or paused. It does not keep the process alive.
 */
export function afterRunning(ms: number, expire: () => void): Disposable {
  let turns = 0;
  const timer = timers.setInterval(() => {
    if (++turns < TURNS) return;
    timers.clearTimeout(timer);
    expire();
  }, ms / TURNS);
  return timer.unref();
}

/** Resolves at `instant` with true, or with false as soon as `signal` aborts. */
export async function sleepUntil(
  instant: number,
  signal: Signal,
  { ref = true } = {},
): Promise<boolean> {
  if (signal.aborted || now() >= instant) return !signal.aborted;
  const { promise: woken, resolve: wake } = Promise.withResolvers<void>();
  using alarm = setAlarm(instant, wake, { ref });
  using listener = onAbort(signal, wake);
  await woken;
  return !signal.aborted;
}

/** Resolves when `step` has settled, or after `ms`. */
export function settledWithin(step: Promise<unknown>, ms: number): Promise<void> {
  return new Promise((resolve) => {
    const timer = timers.setTimeout(resolve, ms);
    const finish = (): void => {
      timers.clearTimeout(timer);
      resolve();
    };
    step.then(finish, finish);
  });
}
