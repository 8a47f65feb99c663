// Keeps a view up to date, at a bounded cost to the member.
//
//   event stream ──▶ wake ──▶ refresh ◀── timer
//
// An event only triggers a read, so a missed event cannot leave a view wrong. The timer covers the
// changes that are not events: extends, queues and the members' health.

/** @import { Api, Fields } from "./api.js" */
/** @import { Feed } from "./types.js" */
import { watch } from "./events.js";

export const REFRESH_EVERY_MS = 2000;
/** The shortest time between two reads, however many events arrive. */
const REFRESH_GAP_MS = 500;
/** After a failure, even an expensive read is repeated this soon. */
const REST_AFTER_FAILURE_MAX_MS = 10_000;
/** Beyond this rate the stream is closed for a while, and the timer alone refreshes the view. */
const EVENTS_PER_SECOND_MAX = 200;
const REOPEN_AFTER_MS = 3000;

/**
 * Resolves after `ms`, or as soon as `signal` aborts.
 * @param {number} ms
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
function sleep(ms, signal) {
  return new Promise((resolve) => {
    const timer = setTimeout(done, signal.aborted ? 0 : ms);
    signal.addEventListener("abort", done);
    function done() {
      clearTimeout(timer);
      signal.removeEventListener("abort", done);
      resolve();
    }
  });
}

/**
 * Calls `onChange` after events, and whenever the stream opens, until `signal` aborts.
 * @param {Api} api
 * @param {Fields} filter
 * @param {AbortSignal} signal
 * @param {() => void} onChange
 */
async function follow(api, filter, signal, onChange) {
  while (!signal.aborted) {
    let second = { start: performance.now(), events: 0 };
    try {
      for await (const events of watch(api, filter, signal)) {
        onChange();
        if (performance.now() - second.start > 1000)
          second = { start: performance.now(), events: 0 };
        second.events += events;
        if (second.events > EVENTS_PER_SECOND_MAX) break;
      }
    } catch {
      // If the member is down or refuses the user, the next read reports it.
    }
    await sleep(REOPEN_AFTER_MS, signal);
  }
}

/**
 * Refreshes `feed` until `signal` aborts. At most one refresh is in progress at a time.
 * @param {Api} api
 * @param {Feed} feed
 * @param {AbortSignal} signal
 * @param {(error?: unknown) => void} report Called with the outcome of each refresh.
 */
export async function keepFresh(api, feed, signal, report) {
  let wake = new AbortController();
  signal.addEventListener("abort", () => wake.abort());
  if (feed.watch) void follow(api, feed.watch, signal, () => wake.abort());
  while (!signal.aborted) {
    wake = new AbortController();
    const error = await feed.refresh(signal).catch((/** @type {unknown} */ error) => error);
    if (signal.aborted) return;
    report(error);
    const finished = performance.now();
    const restMs = () =>
      Math.min(feed.restMs?.() ?? 0, error ? REST_AFTER_FAILURE_MAX_MS : Infinity);
    do await sleep(REFRESH_GAP_MS, signal);
    while (performance.now() - finished < restMs() && !signal.aborted);
    await sleep(finished + REFRESH_EVERY_MS - performance.now(), wake.signal);
  }
}
