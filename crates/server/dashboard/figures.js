// The cluster's charts and totals: rates, latencies, ended grants and rejections.

/** @import { Counter, Interval, Total } from "./samples.js" */
/** @import { Status } from "./types.js" */
import { chart } from "./chart.js";
import { html } from "./dom.js";
import { count, duration, rounded } from "./format.js";
import { ORDINARY_REFUSALS, quantile, rate, rejections, totalDuring } from "./samples.js";
import { table } from "./table.js";
import { card, definitions, note } from "./widgets.js";

/** @type {Record<string, Counter>} */
const RATES = {
  Extends: (report) => report.latency.extend.count,
  Grants: (report) => report.grants,
  Expiries: (report) => report.ends.expired,
  Rejections: rejections,
};
const HISTOGRAMS = {
  extend: "Extend",
  claim: "Claim, without acquires",
  handover: "Release to confirmed grant",
  commit: "Commit",
  disk_sync: "Disk sync",
};
const QUANTILES = { p50: 0.5, p90: 0.9, p99: 0.99 };

/**
 * @param {Status} status
 * @param {Interval[]} intervals
 */
export function charts(status, intervals) {
  const times = intervals.map(({ end }) => end);
  const rates = Object.entries(RATES).map(([name, counter]) => ({
    name,
    values: intervals.map((interval) => rate(interval, counter)),
  }));
  const latencies = Object.entries(QUANTILES).map(([name, fraction]) => ({
    name,
    values: intervals.map((interval) =>
      quantile(fraction, "extend", status.latency_bounds_ms, totalDuring([interval])),
    ),
  }));
  return html(
    "div",
    { class: "columns" },
    card(
      "Rates",
      chart(times, rates, (value) => `${rounded(value)}/s`),
    ),
    card("Extend latency", chart(times, latencies, duration)),
  );
}

/**
 * @param {Status} status
 * @param {Total} total
 */
function latencyCard({ store, latency_bounds_ms: bounds }, total) {
  const rows = Object.entries(HISTOGRAMS).filter(
    ([name]) => store === "raft" || name !== "disk_sync",
  );
  const quantiles = Object.entries(QUANTILES).map(([title, fraction]) => ({
    title,
    numeric: true,
    cell: (/** @type {[string, string]} */ [name]) => {
      const ms = quantile(fraction, name, bounds, total);
      return ms !== undefined && (ms === bounds.at(-1) ? "≥ " : "") + duration(ms);
    },
  }));
  return card(
    "Latency",
    table(rows, ([name]) => name, [
      { title: "Operation", cell: ([, title]) => title },
      {
        title: "Count",
        numeric: true,
        cell: ([name]) => count(total((report) => report.latency[name]?.count)),
      },
      ...quantiles,
    ]),
  );
}

/**
 * The counters of one group that are not zero, largest first.
 * @param {Status} status
 * @param {"ends" | "rejections"} group
 * @param {Total} total
 * @param {(name: string) => boolean} isWanted
 */
function breakdown({ members }, group, total, isWanted) {
  const names = new Set(members.flatMap(({ report }) => Object.keys(report?.[group] ?? {})));
  const rows = [...names]
    .filter(isWanted)
    .map((name) => ({ name, value: total((report) => report[group][name]) }))
    .filter(({ value }) => value > 0)
    .sort((a, b) => b.value - a.value);
  if (rows.length === 0) return note("None.");
  return definitions(
    "counts",
    Object.fromEntries(rows.map(({ name, value }) => [name, count(value)])),
  );
}

/**
 * @param {Status} status
 * @param {Total} total
 */
export function totalCards(status, total) {
  const isOrdinary = (/** @type {string} */ code) => ORDINARY_REFUSALS.includes(code);
  const counts = [
    card(
      "Ended grants",
      breakdown(status, "ends", total, () => true),
    ),
    card(
      "Rejections",
      breakdown(status, "rejections", total, (code) => !isOrdinary(code)),
    ),
    card("Ordinary refusals of taken leases", breakdown(status, "rejections", total, isOrdinary)),
  ];
  return [latencyCard(status, total), html("div", { class: "stack" }, ...counts)];
}
