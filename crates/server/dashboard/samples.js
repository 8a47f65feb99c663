// Derives rates and latency quantiles from successive responses of `/v1/status`. A member counts
// from its own start, so differences are taken for each member, and then added.

/** @import { Report, Status } from "./types.js" */

const KEEP_MS = 300_000;
/** After a longer pause, an average would hide what happened. The chart gets a gap instead. */
const INTERVAL_MAX_MS = 15_000;

/** @typedef {(report: Report) => number | undefined} Counter */
/** @typedef {(counter: Counter) => number} Total A counter's sum over some members and some time. */
/**
 * @typedef {object} Interval
 * @property {number} end
 * @property {[Report, Report][]} reports Before and after, of each member that ran throughout.
 */

/** @param {number[]} values */
export function sum(values) {
  return values.reduce((total, value) => total + value, 0);
}

/**
 * @param {Counter} counter
 * @param {[Report, Report]} reports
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

/** The intervals between the responses of the last five minutes. */
export class Samples {
  /** @type {Interval[]} */
  intervals = [];
  /** @type {{status: Status, time: number} | undefined} */
  #last;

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
