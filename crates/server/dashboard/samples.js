// Derives rates and latency quantiles from successive responses of `/v1/status`. A member counts
// from its own start, so differences are taken for each member, and then added. The members' own
// samples, from `/v1/status/recent`, cover the time before the page opened.

/** @import { Counters, Recent, Status } from "./types.js" */

const KEEP_MS = 300_000;
/** After a longer pause, an average would hide what happened. The chart gets a gap instead. */
const INTERVAL_MAX_MS = 15_000;
/** How often a member samples its counters. */
const RECENT_STEP_MS = 5000;
/** The codes that say only that a lease is taken. They are part of normal work. */
export const ORDINARY_REFUSALS = ["held", "queued", "cooldown", "still_held"];

/** @typedef {(report: Counters) => number | undefined} Counter */
/** @typedef {(counter: Counter) => number} Total A counter's sum over some members and some time. */
/**
 * @typedef {object} Interval
 * @property {number} end
 * @property {[Counters, Counters][]} reports Before and after, of each member that ran throughout.
 */

/** @param {number[]} values */
export function sum(values) {
  return values.reduce((total, value) => total + value, 0);
}

/** @type {Counter} */
export function rejections(report) {
  const counts = Object.entries(report.rejections);
  return sum(counts.map(([code, count]) => (ORDINARY_REFUSALS.includes(code) ? 0 : count)));
}

/**
 * @param {Counter} counter
 * @param {[Counters, Counters]} reports
 */
function increase(counter, [before, after]) {
  return Math.max(0, (counter(after) ?? 0) - (counter(before) ?? 0));
}

/**
 * A counter's increase per second, or `undefined` if no member was measured.
 * @param {Interval} interval
 * @param {Counter} counter
 */
export function rate({ reports }, counter) {
  if (reports.length === 0) return undefined;
  return sum(
    reports.map(
      (pair) => (1000 * increase(counter, pair)) / increase((report) => report.uptime_ms, pair),
    ),
  );
}

/**
 * @param {Interval[]} intervals
 * @returns {Total}
 */
export function totalDuring(intervals) {
  return (counter) =>
    sum(intervals.flatMap(({ reports }) => reports.map((pair) => increase(counter, pair))));
}

/**
 * @param {Status} status
 * @returns {Total}
 */
export function totalSinceStart({ members }) {
  return (counter) => sum(members.map(({ report }) => (report && counter(report)) ?? 0));
}

/**
 * Estimates a quantile by linear interpolation within its bucket, as Prometheus does. The result is
 * at most the last bound, and `undefined` without observations.
 * @param {number} fraction
 * @param {string} histogram
 * @param {number[]} bounds
 * @param {Total} total
 */
export function quantile(fraction, histogram, bounds, total) {
  const buckets = [...bounds, Infinity].map((_, index) =>
    total((report) => report.latency[histogram]?.buckets[index]),
  );
  let rank = fraction * sum(buckets);
  if (rank === 0) return undefined;
  for (const [index, upper] of bounds.entries()) {
    const lower = bounds[index - 1] ?? 0;
    if (rank <= buckets[index]) return lower + ((upper - lower) * rank) / buckets[index];
    rank -= buckets[index];
  }
  return bounds.at(-1);
}

/**
 * The intervals between the members' own samples, oldest first. The members sample at different
 * instants, so each sample is assigned to a step that counts back from its member's newest one.
 * @param {Recent} recent
 * @param {number} time When `recent` arrived.
 * @returns {Interval[]}
 */
function pastIntervals({ members }, time) {
  const bySteps = members.map(({ samples }) => {
    const newest = samples.at(-1)?.ago_ms ?? 0;
    /** @type {Map<number, [Counters, Counters]>} */
    const pairs = new Map();
    for (const [index, after] of samples.entries()) {
      const before = samples[index - 1];
      if (!before || before.uptime_ms >= after.uptime_ms) continue;
      const step = Math.round((after.ago_ms - newest) / RECENT_STEP_MS);
      pairs.set(step, [pairs.get(step)?.[0] ?? before, after]);
    }
    return pairs;
  });
  const steps = [...new Set(bySteps.flatMap((pairs) => [...pairs.keys()]))].sort((a, b) => b - a);
  const newest = Math.min(...members.map(({ samples }) => samples.at(-1)?.ago_ms ?? Infinity));
  return steps.map((step) => ({
    end: time - newest - step * RECENT_STEP_MS,
    reports: bySteps.map((pairs) => pairs.get(step)).filter((pair) => pair !== undefined),
  }));
}

/** The intervals between the responses of the last five minutes. */
export class Samples {
  /** @type {Interval[]} */
  intervals = [];
  /** @type {{status: Status, time: number} | undefined} */
  #last;
  /** @type {{intervals: Interval[], time: number}} From the members' own samples, up to `time`. */
  #past = { intervals: [], time: -Infinity };

  /**
   * @param {Recent} recent
   * @param {number} time On the clock of `add`.
   */
  setPast(recent, time) {
    this.#past = { intervals: pastIntervals(recent, time), time };
  }

  /** The intervals of the last five minutes. The past ones have only the latency of extends. */
  withPast() {
    const now = this.#last?.time ?? 0;
    const later = this.intervals.filter(({ end }) => end > this.#past.time);
    return [...this.#past.intervals.filter(({ end }) => now - end < KEEP_MS), ...later];
  }

  /**
   * @param {Status} status
   * @param {number} time In milliseconds, on a monotonic clock.
   */
  add(status, time) {
    const earlier =
      this.#last && time - this.#last.time <= INTERVAL_MAX_MS ? this.#last.status.members : [];
    /** @type {Interval} */
    const interval = { end: time, reports: [] };
    for (const { id, report } of status.members) {
      const before = earlier.find((member) => member.id === id)?.report;
      if (before && report && before.uptime_ms < report.uptime_ms)
        interval.reports.push([before, report]);
    }
    this.intervals = [...this.intervals.filter(({ end }) => time - end < KEEP_MS), interval];
    this.#last = { status, time };
  }
}
