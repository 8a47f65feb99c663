// Measures searches of a large table on a cluster of three. Use a release build on an idle machine.
//
// 1. The time of each kind of search, at the leader.
// 2. The p99 of another client's extends, in alternating runs: alone, and while one client searches
//    at the leader without a pause.
//
// Prints the results as JSON, and the progress to stderr.

/** @import { Member } from "./support/cluster.js" */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { startDevCluster } from "./support/cluster.js";
import { bench, median } from "./support/measure.js";
import { stopAll } from "./support/system.js";

const { values: flags } = parseArgs({
  options: {
    leases: { type: "string", default: "1000000" },
    runs: { type: "string", default: "5" },
    seconds: { type: "string", default: "10" },
  },
});
const LEASES = Number(flags.leases);
const TIMINGS = 11;
const EXTENDS = ["--rate", "533", "--seconds", flags.seconds];

/** Each query, and how many leases it must match. */
const SEARCHES = {
  "tree=true": LEASES,
  "tree=true&prefix=tenant-7/": LEASES / 1000,
  "text=SHARD": LEASES,
  "text=no-such-name": 0,
  "holder=no-such-pod": 0,
  "state=lost": 0,
};

/**
 * Returns the duration of one search in milliseconds, and its number of matches.
 * @param {Member} member
 * @param {string} query
 */
async function search(member, query) {
  const started = performance.now();
  const { matches } = await member.call(`/v1/search?namespace=default&limit=50&${query}`);
  return { ms: performance.now() - started, matches };
}

/**
 * @param {Member[]} members
 * @param {Member} [searched]
 */
async function extendP99(members, searched) {
  let isRunning = true;
  const searchAll = async () => {
    const queries = Object.keys(SEARCHES);
    const times = [];
    while (searched && isRunning)
      times.push((await search(searched, queries[times.length % queries.length])).ms);
    return times;
  };
  const [result, times] = await Promise.all([
    bench(members, "extend", ...EXTENDS).finally(() => (isRunning = false)),
    searchAll(),
  ]);
  console.error(`extend p99 ${result.p99_ms} ms beside ${times.length} searches`);
  assert.ok(result.p99_ms > 0, JSON.stringify(result));
  return { p99: Number(result.p99_ms), times };
}

const members = await startDevCluster();
const names = Array.from(
  { length: LEASES },
  (_, index) => `tenant-${index % 1000}/billing/shard-${Math.floor(index / 1000)}`,
);
await members[0].claimAll(names);
const leader = members[Number((await members[0].call("/v1/status")).leader) - 1];

/** @type {Record<string, {median: number, max: number}>} */
const searchMs = {};
for (const [query, expected] of Object.entries(SEARCHES)) {
  const times = [];
  for (let timing = 0; timing < TIMINGS; timing++) {
    const { ms, matches } = await search(leader, query);
    assert.equal(matches, expected, query);
    times.push(ms);
  }
  searchMs[query] = { median: median(times), max: Math.max(...times) };
}

const alone = [];
const beside = [];
for (let round = 0; round < Number(flags.runs); round++) {
  alone.push(await extendP99(members));
  beside.push(await extendP99(members, leader));
}
await stopAll();

/** @param {{p99: number}[]} runs */
const summary = (runs) => ({
  median: median(runs.map(({ p99 }) => p99)),
  runs: runs.map(({ p99 }) => p99),
});
const loaded = beside.flatMap(({ times }) => times);
const results = {
  flags,
  search_ms: searchMs,
  search_beside_extends_ms: { median: median(loaded), max: Math.max(...loaded) },
  extend_p99_ms: { alone: summary(alone), beside_searches: summary(beside) },
};
console.log(JSON.stringify(results, null, 2));
