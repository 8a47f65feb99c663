// The overview's cards about leases: the longest waits, the jobs, and recently lost leases.
//
// These reads need a leader, and the status does not. Each card therefore has its own feed, so that
// it cannot delay the status during an outage.

/** @import { Api } from "./api.js" */
/** @import { Child } from "./dom.js" */
/** @import { Contention, Feed, LeaseKey, Matches, Status } from "./types.js" */
import { html, render } from "./dom.js";
import { count, plural } from "./format.js";
import { endSummary } from "./history.js";
import { noJobsNote } from "./jobs.js";
import { idOf } from "./names.js";
import { SearchPace } from "./pace.js";
import { NO_QUEUES, waiterName, waitingTime } from "./queues.js";
import { address, leaseLink } from "./route.js";
import { isFailing, keepsReports, lastSuccess, outcome, readJobs, upgradeNote } from "./runs.js";
import { stateBadges } from "./state.js";
import { NO_ANSWER, badge, card, loading, note, userText } from "./widgets.js";

const ITEMS = 4;
/** A card chooses its items from this many, in the order of names. */
const CANDIDATES = 200;
const REST_MS = 5000;

/**
 * @param {LeaseKey} key
 * @param {Child} status
 * @param {Child[]} details
 */
function item(key, status, ...details) {
  const namespace = key.namespace !== "default" && [" in ", userText(key.namespace)];
  const name = html("span", {}, leaseLink(key), ...(namespace || []));
  const title = html("div", { class: "title" }, name, status);
  return html("li", { "data-key": idOf(key) }, title, note(...details));
}

/**
 * @param {HTMLElement[]} items
 * @param {string} href
 * @param {string} label
 */
function shortList(items, href, label) {
  return [html("ul", { class: "items" }, ...items), html("a", { href, class: "more" }, label)];
}

/** @param {Api} api */
async function longestWaits(api) {
  /** @type {Contention | undefined} */
  const contention = await api.getOptional("v1/queues", { limit: ITEMS });
  if (!contention?.total) return [note(contention ? "No client is waiting." : NO_QUEUES)];
  const items = contention.queues.map((queue) => {
    const time = waitingTime(queue.first);
    const waiters = badge("warning", `${count(queue.waiters)} waiting`);
    return item(queue, waiters, waiterName(queue.first), time && `has waited ${time}`);
  });
  const all = address("leases", { state: "contended" });
  return shortList(items, all, `Show ${plural(contention.total, "queue")}`);
}

/** @param {Api} api */
async function jobs(api) {
  if (!(await keepsReports(api))) return [upgradeNote()];
  const page = await readJobs(api, { limit: CANDIDATES, attempts: 1 });
  if (!page?.jobs.length) return [page ? noJobsNote() : note(NO_ANSWER)];
  const items = [...page.jobs.filter(isFailing), ...page.jobs.filter((job) => !isFailing(job))]
    .slice(0, ITEMS)
    .map((job) => {
      const [last] = job.attempts;
      return item(job, last && outcome(last), `Last success: ${lastSuccess(job, page.now_ms)}`);
    });
  const label = page.next ? "Show all jobs" : `Show ${plural(page.jobs.length, "job")}`;
  return shortList(items, address("jobs"), label);
}

/** @param {Api} api */
async function recentlyLost(api) {
  /** @type {Matches | undefined} */
  const found = await api.getOptional("v1/search", { state: "lost", limit: CANDIDATES });
  if (!found?.matches) return [note(found ? "No lease was lost in the past hour." : NO_ANSWER)];
  const items = found.rows
    .flatMap(({ lease }) => (lease?.last_end ? [{ lease, end: lease.last_end }] : []))
    .sort((a, b) => a.end.ago_ms - b.end.ago_ms)
    .slice(0, ITEMS)
    .map(({ lease, end }) => item(lease, stateBadges(lease), endSummary(end)));
  const all = address("leases", { state: "lost" });
  return shortList(items, all, `Show ${plural(found.matches, "lost lease")}`);
}

/**
 * @param {Api} api
 * @param {() => Status | undefined} status The last status, once one has arrived.
 * @returns {{element: HTMLElement, feeds: Feed[]}}
 */
export function highlights(api, status) {
  const cards = [
    { title: "Longest waits", read: longestWaits, scans: false },
    { title: "Jobs", read: jobs, scans: false },
    { title: "Recently lost", read: recentlyLost, scans: true },
  ].map(({ title, read, scans }) => {
    const content = html("div", { class: "stack" }, loading());
    const pace = new SearchPace();
    let scanned = false;
    /** @type {Feed} */
    const feed = {
      restMs: () => Math.max(REST_MS, scanned ? pace.restMs(status()?.held ?? 0) : 0),
      async refresh(signal) {
        const isLeaderless = status() !== undefined && !status()?.leader;
        scanned = scans && !isLeaderless;
        if (isLeaderless) return render(content, note("Not available without a leader."));
        const started = performance.now();
        const children = await read(api);
        pace.record(performance.now() - started, api.roundTripMs);
        if (!signal.aborted) render(content, ...children);
      },
    };
    return { element: card(title, content), feed };
  });
  return {
    element: html("div", { class: "columns narrow" }, ...cards.map(({ element }) => element)),
    feeds: cards.map(({ feed }) => feed),
  };
}
