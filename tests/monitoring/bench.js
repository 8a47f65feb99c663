// Measures what monitoring costs a cluster of three. Use a release build on an idle machine.
//
// 1. The p99 of extends, in alternating runs: unobserved, with three clients of the event stream,
//    and with three whole dashboards, which also poll.
// 2. The time of a scrape with many leases.
//
// Prints the results as JSON, and the progress to stderr.

/** @import { Member } from "./support/cluster.js" */
import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Api } from "../../crates/server/dashboard/api.js";
import { watch } from "../../crates/server/dashboard/events.js";
import { parseFilter } from "../../crates/server/dashboard/filters.js";
import { readPage, readQueues } from "../../crates/server/dashboard/listing.js";
import { keepFresh } from "../../crates/server/dashboard/live.js";
import { readAllJobs } from "../../crates/server/dashboard/runs.js";
import { numbered, startDevCluster } from "./support/cluster.js";
import { bench, median } from "./support/measure.js";
import { stopAll } from "./support/system.js";

const { values: flags } = parseArgs({
  options: {
    // Each of these leases has three holders.
    leases: { type: "string", default: "4000" },
    runs: { type: "string", default: "5" },
    seconds: { type: "string", default: "20" },
    "scrape-leases": { type: "string", default: "1000000" },
  },
});
const SCRAPES_PER_MEMBER = 10;
const namespace = "default";

/**
 * Follows the event stream without a pause. Returns the number of events.
 * @param {Member} member
 * @param {AbortSignal} signal
 */
async function streamClient(member, signal) {
  let count = 0;
  try {
    for await (const events of watch(new Api(member.url), { namespace }, signal)) count += events;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  assert.ok(signal.aborted, "the event stream ended early");
  return [count];
}

/**
 * Makes the requests of the overview and of the list together, with the dashboard's own modules.
 * Returns the number of successful refreshes.
 * @param {Member} member
 * @param {AbortSignal} signal
 */
async function dashboardClient(member, signal) {
  const api = new Api(member.url);
  const overview = { refresh: async () => void (await api.get("v1/status")) };
  const filter = parseFilter(new URLSearchParams());
  const highlights = {
    restMs: () => 5000,
    async refresh() {
      await readQueues(api, filter);
      await readAllJobs(api);
      await api.get("v1/search", { state: "lost", limit: 200 });
    },
  };
  const list = {
    watch: { namespace },
    async refresh() {
      await api.get("v1/usage");
      await readPage(api, filter, { offset: 0 });
      await readQueues(api, filter);
      await api.get("v1/history", { namespace, limit: 20 });
    },
  };
  const counts = [overview, highlights, list].map(async (feed) => {
    let refreshes = 0;
    await keepFresh(api, feed, signal, (error) => (refreshes += Number(!error)));
    return refreshes;
  });
  return Promise.all(counts);
}

/**
 * Claims and releases a lease ten times a second. Extends alone would leave the streams idle.
 * @param {Member} member
 * @param {AbortSignal} signal
 */
async function causeEvents(member, signal) {
  for (let index = 0; !signal.aborted; index++) {
    // While all holders connect, admission control may reject a claim.
    const grant = await member.claim(`event/${index}`, "bench").catch(() => undefined);
    if (grant) await member.call("/v1/release", grant);
    await sleep(100);
  }
}

/** @param {typeof streamClient} [client] Runs once for each member. */
async function extendP99(client) {
  const members = await startDevCluster();
  const running = new AbortController();
  setMaxListeners(50, running.signal);
  const storm = [
    "--leases",
    flags.leases,
    "--holders",
    "3",
    "--ttl",
    "10",
    "--seconds",
    flags.seconds,
  ];
  const [result, updates] = await Promise.all([
    bench(members, "storm", ...storm).finally(() => running.abort()),
    Promise.all(client ? members.map((member) => client(member, running.signal)) : []),
    causeEvents(members[0], running.signal),
  ]);
  await stopAll();
  assert.ok(
    updates.flat().every((count) => count > 0),
    "a dashboard client got no data",
  );
  console.error(
    `${client?.name ?? "no client"}: extend p99 ${result.extend_p99_ms} ms, ${result.lost} lost, updates [${updates}]`,
  );
  return Number(result.extend_p99_ms);
}

async function scrapeTimes() {
  const members = await startDevCluster();
  await members[0].claimAll(numbered("lease/", Number(flags["scrape-leases"])));
  const times = [];
  for (const member of members) {
    await member.call("/v1/count");
    for (let scrape = 0; scrape < SCRAPES_PER_MEMBER; scrape++) {
      const started = performance.now();
      const metrics = await (await fetch(`${member.url}/metrics`)).text();
      times.push(performance.now() - started);
      assert.equal(
        Number(metrics.match(/^tenure_leases_held (.*)/m)?.[1]),
        Number(flags["scrape-leases"]),
      );
    }
  }
  await stopAll();
  return times;
}

const alone = [];
const streamed = [];
const watched = [];
for (let round = 0; round < Number(flags.runs); round++) {
  alone.push(await extendP99());
  streamed.push(await extendP99(streamClient));
  watched.push(await extendP99(dashboardClient));
}
const scrapes = await scrapeTimes();
const baseline = median(alone);
/** @param {number[]} runs */
const compared = (runs) => ({
  median: median(runs),
  change_percent: 100 * (median(runs) / baseline - 1),
  runs,
});
const results = {
  flags,
  extend_p99_ms: {
    without_dashboards: { median: baseline, runs: alone },
    with_event_streams: compared(streamed),
    with_dashboards: compared(watched),
  },
  scrape_ms: { median: median(scrapes), max: Math.max(...scrapes) },
};
console.log(JSON.stringify(results, null, 2));
