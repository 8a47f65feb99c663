// Measures what monitoring costs a cluster of three. Use a release build on an idle machine.
//
// 1. The p99 of extends with and without three dashboard clients, in alternating runs.
// 2. The time of a scrape with many leases.
//
// Prints the results as JSON, and the progress to stderr.

/** @import { Member } from "./support/cluster.js" */
import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Api } from "../../server/dashboard/api.js";
import { readPage } from "../../server/dashboard/listing.js";
import { keepFresh } from "../../server/dashboard/live.js";
import { TENURE, numbered, startDevCluster } from "./support/cluster.js";
import { run, stopAll } from "./support/system.js";

const { values: flags } = parseArgs({
  options: {
    // Each of these leases has three holders.
    leases: { type: "string", default: "4000" },
    runs: { type: "string", default: "5" },
    seconds: { type: "string", default: "7" },
    "scrape-leases": { type: "string", default: "1000000" },
  },
});
const SCRAPES_PER_MEMBER = 10;
const namespace = "default";

/** @param {number[]} values */
function median(values) {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return (sorted[Math.floor(middle)] + sorted[Math.ceil(middle)]) / 2;
}

/**
 * @param {Member[]} members
 * @param {string[]} args
 */
async function bench(members, ...args) {
  const endpoints = members.map(({ address }) => address).join();
  const { stdout } = await run(TENURE, ["bench", ...args, "--endpoints", endpoints, "--json", "-"]);
  return JSON.parse(stdout).results.tenure;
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
  const list = {
    watch: { namespace },
    async refresh() {
      await api.get("v1/usage");
      await readPage(api, {}, { sort: "", descending: false }, { offset: 0 });
      await api.get("v1/history", { namespace, limit: 10 });
    },
  };
  const counts = [overview, list].map(async (feed) => {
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

/** @param {number} clients */
async function extendP99(clients) {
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
  const [result, refreshes] = await Promise.all([
    bench(members, "storm", ...storm).finally(() => running.abort()),
    Promise.all(members.slice(0, clients).map((member) => dashboardClient(member, running.signal))),
    causeEvents(members[0], running.signal),
  ]);
  await stopAll();
  assert.ok(
    refreshes.flat().every((count) => count > 0),
    "a dashboard client got no data",
  );
  console.error(
    `${clients} dashboards: extend p99 ${result.extend_p99_ms} ms, ${result.lost} lost, refreshes [${refreshes}]`,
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
const watched = [];
for (let round = 0; round < Number(flags.runs); round++) {
  alone.push(await extendP99(0));
  watched.push(await extendP99(3));
}
const scrapes = await scrapeTimes();
const results = {
  flags,
  extend_p99_ms: {
    without_dashboards: { median: median(alone), runs: alone },
    with_dashboards: { median: median(watched), runs: watched },
    change_percent: 100 * (median(watched) / median(alone) - 1),
  },
  scrape_ms: { median: median(scrapes), max: Math.max(...scrapes) },
};
console.log(JSON.stringify(results, null, 2));
