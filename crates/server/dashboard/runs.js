// Reads and shows the runs that clients have reported for their jobs. A run's start is on its
// client's wall clock.

/** @import { Api, Fields } from "./api.js" */
/** @import { Attempt, Job, JobPage } from "./types.js" */
/** @import { Column } from "./table.js" */
/** @import { Tone } from "./widgets.js" */
import { html } from "./dom.js";
import { count, dateAndTime, duration } from "./format.js";
import { markerName } from "./names.js";
import { address } from "./route.js";
import { table } from "./table.js";
import { badge, card, definitions, note, userText } from "./widgets.js";

const JOBS_VERSION = 6;
/** The member searches a calendar for each job, so a larger batch could miss its deadline. */
const BATCH_JOBS = 200;
/** A list of 10,000 jobs is reused for 100 s. */
const REUSE_MS_PER_JOB = 10;
const MISSED_SHOWN = 8;
/** @type {Record<string, {tone: Tone, symbol: string} | undefined>} */
const STATES = {
  running: { tone: "accent", symbol: "▸" },
  succeeded: { tone: "good", symbol: "✓" },
  failed: { tone: "bad", symbol: "✕" },
  lost: { tone: "bad", symbol: "?" },
  terminated: { tone: "warning", symbol: "!" },
  timed_out: { tone: "bad", symbol: "T" },
  wait_timed_out: { tone: "warning", symbol: "W" },
};

/** @type {WeakMap<Api, {all: JobPage, expires: number}>} */
const jobCache = new WeakMap();

/** @param {Api} api */
export function keepsReports(api) {
  return api.hasVersion(JOBS_VERSION);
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
 * Every job with its last run, because the API cannot select the overdue ones.
 * @param {Api} api
 */
export async function readAllJobs(api) {
  const cached = jobCache.get(api);
  if (cached && performance.now() < cached.expires) return cached.all;
  /** @type {JobPage} */
  let all = { jobs: [], now_ms: 0 };
  do {
    const page = await readJobs(api, { after: all.next, limit: BATCH_JOBS, attempts: 1 });
    if (!page) return undefined;
    all = { ...page, jobs: all.jobs.concat(page.jobs) };
  } while (all.next);
  jobCache.set(api, { all, expires: performance.now() + all.jobs.length * REUSE_MS_PER_JOB });
  return all;
}

/** @param {Job} job */
export function isOverdue({ schedule }) {
  return Boolean(schedule?.overdue);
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
function outcome({ state, exit_code }) {
  const text = exit_code ? `${state}, exit ${exit_code}` : state;
  return badge(STATES[state]?.tone ?? "neutral", text.replaceAll("_", " "));
}

/**
 * The last run's outcome. An overdue job does not show its old success, which would look healthy.
 * @param {Job} job
 */
export function jobStatus({ schedule, attempts: [last] }) {
  if (!schedule?.overdue) return last && outcome(last);
  const overdue = badge("bad", `${count(schedule.overdue)} overdue`);
  return html("span", {}, overdue, " ", last && last.state !== "succeeded" && outcome(last));
}

/** @param {Job} job */
export function scheduleOf({ schedule }) {
  if (!schedule) return undefined;
  const cron = html("code", {}, schedule.cron);
  return html("span", { class: "schedule" }, cron, " ", html("span", {}, schedule.zone));
}

/**
 * @param {Job} job
 * @param {number} now
 */
export function nextRun({ schedule }, now) {
  return schedule && `in ${duration(Math.max(0, schedule.next_at_ms - now))}`;
}

/** @param {Job} job */
function missedKeys({ schedule }) {
  if (!schedule?.missed.length) return undefined;
  const keys = schedule.missed.slice(0, MISSED_SHOWN).map((key) => badge("neutral", key));
  const others = schedule.missed.length - keys.length;
  return html("span", { class: "sentence buttons" }, ...keys, others > 0 && `and ${others} more`);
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
 * @param {number} now
 * @returns {Column<Attempt>}
 */
export function ranForColumn(now) {
  return {
    title: "Ran for",
    numeric: true,
    phone: "labelled",
    cell({ state, ran_ms, started_at_ms }) {
      if (state === "running") return duration(Math.max(0, now - started_at_ms));
      return ran_ms !== undefined && state !== "wait_timed_out" && duration(ran_ms);
    },
  };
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
    definitions("facts", {
      Status: jobStatus(job),
      "Last success": lastSuccess(job, now),
      Schedule: scheduleOf(job),
      "Next run": job.schedule && dateAndTime(job.schedule.next_at_ms),
      Missed: missedKeys(job),
    }),
    table(job.attempts, ({ token, occurrence }) => `${token} ${occurrence}`, [
      { title: "Occurrence", phone: "lead", cell: markerLink },
      { title: "Outcome", phone: "status", cell: outcome },
      { title: "Holder", cell: ({ holder }) => userText(holder) },
      { title: "Started", numeric: true, cell: ({ started_at_ms }) => dateAndTime(started_at_ms) },
      ranForColumn(now),
    ]),
    job.attempts.some(({ state }) => state === "lost") &&
      note("A lost run reported no outcome before its grant ended, as after a crash."),
    job.attempts.some(({ state }) => state === "wait_timed_out") &&
      note("If its wait timed out, a run never started, because the job's lease was still held."),
  );
}
