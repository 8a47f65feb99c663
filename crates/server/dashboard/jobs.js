// The list of jobs, each with its last run and its recent occurrences.

/** @import { Context, Job, JobPage, View } from "./types.js" */
import { html, render } from "./dom.js";
import { idOf } from "./names.js";
import { address, leaseLink } from "./route.js";
import * as runs from "./runs.js";
import { pager, table } from "./table.js";
import { card, field, heading, loading, note, searchInput, userText } from "./widgets.js";

const PAGE_JOBS = 50;
const RECENT_OCCURRENCES = 7;

export function noJobsNote() {
  const [cron, once] = ["--cron", "--once-for"].map((flag) => html("code", {}, flag));
  return note("No job has reported a run. Jobs that use ", cron, " or ", once, " appear here.");
}

/** @param {Job} job */
function lastRun({ attempts: [last] }) {
  return (
    last && html("span", {}, userText(last.occurrence), " ", note("by ", userText(last.holder)))
  );
}

/** @param {JobPage} page */
function jobsTable({ jobs, now_ms: now }) {
  const ranFor = runs.ranForColumn(now);
  return table(jobs, idOf, [
    { title: "Job", phone: "lead", cell: leaseLink },
    jobs.some(({ namespace }) => namespace !== "default") && {
      title: "Namespace",
      cell: ({ namespace }) => userText(namespace),
    },
    { title: "Status", phone: "status", cell: runs.jobStatus },
    { title: "Schedule", cell: runs.scheduleOf },
    { title: "Next run", numeric: true, phone: "labelled", cell: (job) => runs.nextRun(job, now) },
    { title: "Last run", phone: "labelled", cell: lastRun },
    { ...ranFor, cell: ({ attempts: [last] }) => last && ranFor.cell(last) },
    {
      title: "Last success",
      numeric: true,
      phone: "labelled",
      cell: (job) => runs.lastSuccess(job, now),
    },
    { title: "Occurrences", numeric: true, phone: "wide", cell: runs.recentOccurrences },
  ]);
}

/**
 * @param {Context} context
 * @param {URLSearchParams} parameters
 * @returns {View}
 */
export function jobsView({ api, identity, restart }, parameters) {
  const namespace = parameters.get("namespace") ?? identity.namespace;
  let prefix = parameters.get("prefix") ?? "";
  /** The API's cursor of each page up to the current one. */
  let pages = [""];
  const results = html("div", { class: "stack" }, loading());

  /** @param {string[]} cursors */
  function turnTo(cursors) {
    pages = cursors;
    restart();
  }

  /** @param {AbortSignal} signal */
  async function refresh(signal) {
    const range = { after: pages.at(-1), limit: PAGE_JOBS, attempts: RECENT_OCCURRENCES };
    /** @type {JobPage} */
    const page = await api.get("v1/jobs/records", { namespace, prefix, ...range });
    if (signal.aborted) return;
    const empty = prefix ? note("No jobs found.") : noJobsNote();
    const content = page.jobs.length > 0 ? jobsTable(page) : empty;
    render(results, card("Last runs", content, pager(pages, page.next, turnTo)));
  }

  const input = searchInput({ value: prefix });
  const form = html(
    "form",
    { class: "search", role: "search" },
    field("Name starts with", input),
    html("button", { class: "primary" }, "Search"),
  );
  form.onsubmit = (event) => {
    event.preventDefault();
    prefix = input.value;
    history.replaceState(null, "", address("jobs", { namespace, prefix }));
    turnTo([""]);
  };
  return {
    title: "Jobs",
    element: html("div", { class: "stack" }, heading("Jobs"), form, results),
    feeds: () => [{ refresh }],
  };
}
