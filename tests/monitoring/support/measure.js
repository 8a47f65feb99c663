// What the benchmarks share.

/** @import { Member } from "./cluster.js" */
import { TENURE } from "./cluster.js";
import { run } from "./system.js";

/** @param {number[]} values */
export function median(values) {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return (sorted[Math.floor(middle)] + sorted[Math.ceil(middle)]) / 2;
}

/**
 * Runs the `tenure-bench` that lies beside the program under test.
 * @param {Member[]} members
 * @param {string[]} args
 */
export async function bench(members, ...args) {
  const endpoints = members.map(({ address }) => address).join();
  const { stdout } = await run(`${TENURE}-bench`, [
    ...args,
    "--endpoints",
    endpoints,
    "--json",
    "-",
  ]);
  return JSON.parse(stdout).results.tenure;
}
