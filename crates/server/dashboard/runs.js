// Reads and shows the runs that clients have reported for their jobs. A run's start is on its
// client's wall clock.

/** @import { Api, Fields } from "./api.js" */
/** @import { Attempt, Job, JobPage } from "./types.js" */
/** @import { Column } from "./table.js" */
/** @import { Tone } from "./widgets.js" */
import { html } from "./dom.js";
import { dateAndTime, duration } from "./format.js";
import { markerName } from "./names.js";
import { address } from "./route.js";
import { table } from "./table.js";
import { badge, card, note, userText } from "./widgets.js";

const JOBS_VERSION = 6;
/** @type {Record<string, {tone: Tone, symbol: string} | undefined>} */
const STATES = {
  running: { tone: "accent", symbol: "▸" },
  succeeded: { tone: "good", symbol: "✓" },
  failed: { tone: "bad", symbol: "✕" },
  lost: { tone: "bad", symbol: "?" },
  terminated: { tone: "warning", symbol: "!" },
};

/** A cluster's version is never lowered, so this stays true. */
let supported = false;

/**
 * Whether the cluster keeps reports. Trying the call instead would count as a rejection each time.
 * @param {Api} api
 */
export async function keepsReports(api) {
  supported ||= (await api.get("v1/hello")).cluster_version >= JOBS_VERSION;
  return supported;
}

export function upgradeNote() {
  const command = html("code", {}, "tenure members upgrade");
  return note(`Reports of jobs need cluster version ${JOBS_VERSION}: run `, command, ".");
}

/**
 * Returns `undefined` if the reports are not available.
 * @param {Api} api
 * @param {Fields} query
 * @returns {Promise<JobPage | undefined>}
 */
export async function readJobs(api, query) {
  return (await keepsReports(api)) ? api.getOptional("v1/jobs", query) : undefined;
}

/**
 * Whether the job's last run ended without a success.
 * @param {Job} job
 */
export function isFailing({ attempts: [last] }) {
  return last !== undefined && last.state !== "succeeded" && last.state !== "running";
}

/**
 * @param {number} time
 * @param {number} now
 */
function ago(time, now) {
  // The client's clock may be ahead of the member's.
  return now - time < 1000 ? "just now" : `${duration(now - time)} ago`;
}

/**
 * When the job's last success ended.
 * @param {Job} job
 * @param {number} now
 */
export function lastSuccess({ last_success: run }, now) {
  return run ? ago(run.started_at_ms + (run.ran_ms ?? 0), now) : "never";
}

/** @param {Attempt} attempt */
export function outcome({ state, exit_code }) {
  const text = exit_code ? `${state}, exit ${exit_code}` : state;
  return badge(STATES[state]?.tone ?? "neutral", text);
}

/**
 * A symbol for each run, the newest last.
 * @param {Job} job
 */
export function recentRuns({ attempts }) {
  const symbols = attempts.map(({ occurrence, state }) => {
    const { tone, symbol } = STATES[state] ?? { tone: "neutral", symbol: "·" };
    const label = `${occurrence}: ${state}`;
    return html("span", { class: tone, role: "img", "aria-label": label, title: label }, symbol);
  });
  return html("span", { class: "runs" }, ...symbols.reverse());
}

/**
 * The columns that say who ran an attempt, when, and for how long.
 * @param {number} now
 * @returns {Column<Attempt>[]}
 */
export function attemptColumns(now) {
  return [
    { title: "Holder", cell: ({ holder }) => userText(holder) },
    { title: "Started", numeric: true, cell: ({ started_at_ms }) => dateAndTime(started_at_ms) },
    {
      title: "Ran for",
      numeric: true,
      phone: "labelled",
      cell({ state, ran_ms, started_at_ms }) {
        if (state === "running") return duration(Math.max(0, now - started_at_ms));
        return ran_ms !== undefined && duration(ran_ms);
      },
    },
  ];
}

/**
 * @param {Job} job
 * @param {number} now
 */
export function runsCard(job, now) {
  /** @param {Attempt} attempt */
  function markerLink({ occurrence }) {
    const marker = { namespace: job.namespace, name: markerName(job.name, occurrence) };
    return html("a", { href: address("lease", marker) }, userText(occurrence));
  }
  return card(
    "Runs",
    note(`Last success: ${lastSuccess(job, now)}`),
    table(job.attempts, ({ token, occurrence }) => `${token} ${occurrence}`, [
      { title: "Occurrence", phone: "lead", cell: markerLink },
      { title: "Outcome", phone: "status", cell: outcome },
      ...attemptColumns(now),
    ]),
    job.attempts.some(({ state }) => state === "lost") &&
      note("A lost run reported no outcome before its grant ended, as after a crash."),
  );
}
