// Measures time as the holder of a lease must: a suspend counts, and the wall clock does not.

import os from "node:os";
import { performance } from "node:perf_hooks";
import { clearTimeout, setImmediate, setInterval, setTimeout } from "node:timers";

/** The real timers. A test's fake ones replace the globals, but the cluster's time continues. */
export const timers = { clearTimeout, setImmediate, setInterval, setTimeout };

/**
 * The lowest rate of this clock. Linux lets a time daemon slow it by up to 10 %, and Node.js cannot
 * read CLOCK_MONOTONIC_RAW to detect that. Belief is shortened by this factor instead.
 */
export const RATE_MIN = 0.9;
/** Timers stop during a suspend, so a sleeper reads the clock at least this often. */
export const POLL_INTERVAL = 250;

/** The largest value of uptime minus monotonic time so far. It grows with each suspend. */
let lead = -Infinity;

/** Milliseconds since an arbitrary instant. Never decreases. On Linux, each call reads a file. */
export function now(): number {
  // On macOS and Windows, the monotonic clock itself counts during a suspend: libuv reads
  // mach_continuous_time and QueryPerformanceCounter.
  if (process.platform !== "linux") return performance.now();
  try {
    // In this order, a pause between the two reads cannot look like a suspend.
    const uptime = os.uptime() * 1000;
    const monotonic = performance.now();
    lead = Math.max(lead, uptime - monotonic);
    return monotonic + lead;
  } catch {
    return (lead = Infinity); // Without a clock, every lease counts as expired.
  }
}

/** Resolves at `instant` with true, or with false as soon as `signal` aborts. */
export function sleepUntil(
  instant: number,
  signal: AbortSignal,
  { ref = true } = {},
): Promise<boolean> {
  return new Promise((resolve) => {
    let timer: NodeJS.Timeout | undefined;
    const poll = (): void => {
      timers.clearTimeout(timer);
      const left = signal.aborted ? 0 : instant - now();
      if (left > 0) {
        timer = timers.setTimeout(poll, Math.min(left, POLL_INTERVAL));
        if (!ref) timer.unref();
      } else {
        signal.removeEventListener("abort", poll);
        resolve(!signal.aborted);
      }
    };
    signal.addEventListener("abort", poll);
    poll();
  });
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
