// The overview: health, members, rates and latencies of the whole cluster.

/** @import { Counter, Interval, Total } from "./samples.js" */
/** @import { Context, Status, View } from "./types.js" */
import { chart } from "./chart.js";
import { html, render } from "./dom.js";
import { count, duration } from "./format.js";
import { healthBadge, healthReasons, membersCard } from "./members.js";
import { Samples, quantile, rate, sum, totalDuring, totalSinceStart } from "./samples.js";
import { card, definitions, field, heading, note, table } from "./widgets.js";

/** @type {Record<string, Counter>} */
const RATES = {
  Extends: (report) => report.latency.extend.count,
  Grants: (report) => report.grants,
  Expiries: (report) => report.ends.expired,
  Rejections: (report) => sum(Object.values(report.rejections)),
};
const HISTOGRAMS = {
  extend: "Extend",
  claim: "Claim",
  handover: "Release to confirmed grant",
  commit: "Commit",
  disk_sync: "Disk sync",
};
const QUANTILES = { p50: 0.5, p90: 0.9, p99: 0.99 };
const STORES = { raft: "Raft", postgresql: "PostgreSQL" };

/** Outlives the view, so that the charts continue when the user returns. */
const samples = new Samples();

/** @param {Status} status */
function tiles(status) {
  const healthy = status.members.filter(({ health }) => health === "ok");
  return definitions("tiles", {
    Leader: status.leader ? `Member ${status.leader}` : "none",
    "Healthy members": `${healthy.length} of ${status.members.length}`,
    "Leases held": count(status.held),
    Waiters: status.waiters === undefined ? "unknown" : count(status.waiters),
  });
}

/**
 * @param {Status} status
 * @param {Interval[]} intervals
 */
function charts(status, intervals) {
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
    card("Rates", chart(times, rates, "/s")),
    card("Extend latency", chart(times, latencies, " ms")),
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
 */
function breakdown({ members }, group, total) {
  const names = new Set(members.flatMap(({ report }) => Object.keys(report?.[group] ?? {})));
  const rows = [...names]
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
 * @param {Context} context
 * @returns {View}
 */
export function overview({ api, restart }) {
  const health = html("span", { role: "status" });
  const current = html("div", { class: "stack" }, note("Loading…"));
  const totals = html("div", { class: "columns" });
  const period = html(
    "select",
    {},
    html("option", { value: "start" }, "Since each member started"),
    html("option", { value: "charts" }, "The time in the charts"),
  );
  period.onchange = restart;

  /** @param {AbortSignal} signal */
  async function refresh(signal) {
    /** @type {Status} */
    const status = await api.get("v1/status");
    if (signal.aborted) return;
    samples.add(status, performance.now());
    render(health, "Health ", healthBadge(status));
    render(
      current,
      note(
        `Cluster ${status.cluster} on ${STORES[status.store]}, as member ${status.member} sees it`,
      ),
      ...healthReasons(status),
      tiles(status),
      membersCard(status),
      charts(status, samples.intervals),
    );
    const total =
      period.value === "start" ? totalSinceStart(status) : totalDuring(samples.intervals);
    const ends = card("Ended grants", breakdown(status, "ends", total));
    const rejections = card("Rejections", breakdown(status, "rejections", total));
    render(totals, latencyCard(status, total), html("div", { class: "stack" }, ends, rejections));
  }

  const element = html(
    "div",
    { class: "stack" },
    html("div", { class: "title" }, heading("Overview"), health),
    current,
    html("div", { class: "title" }, field("Period of the figures below", period)),
    totals,
  );
  return { title: "Overview", element, feed: () => ({ refresh }) };
}
