// The list of applications, and the problems that their figures reveal.

/** @import { Activity, Application, Context, View } from "./types.js" */
/** @import { FailingLeader, StuckWork, UnstableElection } from "./types.js" */
import { html, render } from "./dom.js";
import { count, dateAndTime, duration, plural } from "./format.js";
import { problemItem } from "./items.js";
import { address } from "./route.js";
import { troubledItem } from "./shards.js";
import { table } from "./table.js";
import { badge, banner, card, heading, loading, note, userText } from "./widgets.js";

/** Each read asks all members. */
export const ACTIVITY_REST_MS = 5000;

/**
 * @param {number} time
 * @param {number} now
 */
function ago(time, now) {
  return `${duration(Math.max(0, now - time))} ago`;
}

/** @param {Application} application */
export function keyOf({ namespace, name }) {
  return JSON.stringify([namespace, name]);
}

/** @param {Application} application */
function applicationLink({ namespace, name }) {
  const link = html("a", { href: address("application", { namespace, name }) }, userText(name));
  const suffix = namespace && namespace !== "default" ? [" in ", userText(namespace)] : [];
  return html("span", {}, link, ...suffix);
}

/**
 * Before the alert fires, a denial matters if no accepted call has followed it.
 * @param {Application} application
 */
function isDenied({ refused, last_denied_ms: denied, last_accepted_ms: accepted = 0 }) {
  return refused || (denied !== undefined && accepted <= denied);
}

/** @param {Application} application */
export function clientList({ clients }) {
  const badges = clients.map(({ language, version, old }) => {
    const text = version ? `${language} ${version}` : language;
    return old ? badge("warning", `${text} (old)`) : badge("neutral", text);
  });
  return badges.length > 0 && html("span", {}, ...badges.flatMap((it) => [it, " "]));
}

/** @param {Application} application */
export function refusalCount({ refusals }) {
  return Object.values(refusals).reduce((sum, value) => sum + value, 0);
}

/**
 * @param {Application} application
 * @param {number} now
 */
function deniedItem(application, now) {
  const { denial, last_denied_ms: denied = now, last_accepted_ms: accepted } = application;
  const status = badge("bad", "refused");
  const title = html("div", { class: "title" }, applicationLink(application), status);
  const details = note(
    ...(denial ? [userText(denial.message), " · "] : []),
    `Refused ${ago(denied, now)} · Last accepted call: `,
    accepted === undefined ? "none" : ago(accepted, now),
  );
  return html("li", { "data-key": keyOf(application) }, title, details);
}

/**
 * @param {Application} application
 * @param {number} now
 */
function scheduleItems({ refused_schedule: job }, now) {
  if (!job) return [];
  const details = [userText(job.message), ` · ${ago(job.at_ms, now)}`];
  return [problemItem(job, "schedule refused", ...details)];
}

/**
 * @param {UnstableElection} election
 * @param {number} now
 */
function unstableItem({ terms, since_ms, last_term: last, last_error: error }, now) {
  return problemItem(
    last,
    "leaders keep stopping",
    `${plural(terms, "short term")}, the first ${ago(since_ms, now)}, `,
    `the last ${ago(last.at_ms, now)} · `,
    ...(error ? [userText(error), " · "] : []),
    "Read the log of ",
    userText(last.holder),
    `, which led for ${duration(last.took_ms)} (${last.outcome})`,
  );
}

/**
 * @param {FailingLeader} leader
 * @param {number} now
 */
function failingItem(leader, now) {
  const advice = ` · Reported ${ago(leader.since_ms, now)} · Read its holder's log, or restart it`;
  return problemItem(leader, "leader fails", userText(leader.error), advice);
}

const STUCK_REASONS = {
  outlived_lease: "It still runs after the loss of its lease",
  ignores_stop: "It has ignored a stop for over a minute",
  slow_call: "It has been in one call for over a minute",
};

/**
 * @param {StuckWork} work
 * @param {number} now
 */
function stuckItem(work, now) {
  const cause = `${STUCK_REASONS[work.reason]} · Reported ${ago(work.since_ms, now)} · `;
  const advice = ["Read the log of ", userText(work.holder), ", or restart it"];
  const element = problemItem(work, "work is stuck", cause, ...advice);
  // The work of several grants of one lease can be stuck.
  element.dataset.key += ` ${work.token}`;
  return element;
}

/**
 * The items for stuck work, failing leaders, troubled shards, and refused applications and
 * schedules.
 * @param {Activity} activity
 */
export function problemItems(activity) {
  const { unstable_elections, troubled_shards, applications, now_ms: now } = activity;
  return [
    activity.stuck_work.map((work) => stuckItem(work, now)),
    activity.failing_leaders.map((leader) => failingItem(leader, now)),
    unstable_elections.map((election) => unstableItem(election, now)),
    [...troubled_shards].sort((a, b) => b.unowned - a.unowned).map((it) => troubledItem(it, now)),
    applications.filter(isDenied).map((application) => deniedItem(application, now)),
    applications.flatMap((application) => scheduleItems(application, now)),
  ];
}

/**
 * The problems of one election, pool or job.
 * @param {Activity} activity
 * @param {string} name
 */
export function leaseProblems(activity, name) {
  return problemItems({
    ...activity,
    unstable_elections: activity.unstable_elections.filter((it) => it.last_term.name === name),
    failing_leaders: activity.failing_leaders.filter((it) => it.name === name),
    stuck_work: activity.stuck_work.filter((it) => it.name === name),
    troubled_shards: activity.troubled_shards.filter((it) => it.name === name),
    applications: activity.applications
      .filter((it) => it.refused_schedule?.name === name)
      .map((it) => ({ ...it, refused: false, last_denied_ms: undefined })),
  }).flat();
}

/** @param {Activity} activity */
export function silentBanner({ silent_members: silent }) {
  const text = `These members are silent, so their figures are missing: ${silent.join(", ")}.`;
  return silent.length > 0 && banner("warning", text);
}

/** @param {Application[]} applications */
export function applicationsTable(applications) {
  if (applications.length === 0) return note("No application has made a call.");
  return table(applications, keyOf, [
    { title: "Application", phone: "lead", cell: applicationLink },
    { title: "State", phone: "status", cell: (it) => isDenied(it) && badge("bad", "refused") },
    {
      title: "Recent calls",
      numeric: true,
      phone: "labelled",
      cell: (it) => count(it.recent_calls),
    },
    {
      title: "Busy since",
      phone: "labelled",
      cell: ({ busy_since_ms: since }) => since !== undefined && dateAndTime(since),
    },
    {
      title: "Longest wait",
      numeric: true,
      phone: "labelled",
      cell: ({ longest_wait: wait }) => wait && duration(wait.took_ms),
    },
    {
      title: "Longest hold",
      numeric: true,
      phone: "labelled",
      cell: ({ longest_hold: hold }) => hold && duration(hold.took_ms),
    },
    {
      title: "Refusals",
      numeric: true,
      phone: "labelled",
      cell: (it) => refusalCount(it) > 0 && count(refusalCount(it)),
    },
    { title: "Clients", phone: "wide", cell: clientList },
  ]);
}

/** @param {HTMLElement[]} items */
export function problemsCard(items) {
  return items.length > 0 && card("Needs attention", html("ul", { class: "items" }, ...items));
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function applicationsView({ api }) {
  const results = html("div", { class: "stack" }, loading());

  /** @param {AbortSignal} signal */
  async function refresh(signal) {
    /** @type {Activity} */
    const activity = await api.get("v1/activity");
    if (signal.aborted) return;
    const periods = note(
      "Recent calls are those of this hour and the previous one. Waits and holds cover two days.",
    );
    render(
      results,
      silentBanner(activity),
      problemsCard(problemItems(activity).flat()),
      card("Busiest first", applicationsTable(activity.applications), periods),
    );
  }

  return {
    title: "Applications",
    element: html("div", { class: "stack" }, heading("Applications"), results),
    feeds: () => [{ refresh, restMs: () => ACTIVITY_REST_MS }],
  };
}
