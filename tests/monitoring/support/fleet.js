// A realistic fleet: 16 elections with standbys, pools, scheduled jobs and 200 other leases.

/** @import { Member } from "./cluster.js" */
import { numbered } from "./cluster.js";
import { DAY_MS, fillPool, minuteOf, runJob } from "./scene.js";

const HOUR_MS = 3_600_000;
const SERVICES = `accounts analytics billing catalog checkout fraud gateway inventory ledger mail
  notifications orders payments recommendations search shipping`.split(/\s+/);
/** The last scheduled time of the daily jobs. Its grace of an hour is over. */
export const LAST_DUE = (Math.floor(Date.now() / HOUR_MS) - 2) * HOUR_MS;

/**
 * @param {string} service
 * @param {number} replica
 */
function pod(service, replica) {
  return `${service}-7d9f8b6c5-${["x2k4q", "m8zpt", "c5w7n"][replica]}`;
}

/**
 * Reports one run a day.
 * @param {Member} member
 * @param {string} name
 * @param {string[]} states The newest is last.
 */
export async function runDaily(member, name, states, last = LAST_DUE) {
  for (const [index, state] of states.entries()) {
    const startedAt = last - (states.length - 1 - index) * DAY_MS;
    const holder = pod(name.split("/")[0], 0);
    await runJob(member, name, { holder, startedAt, state, daily: true });
  }
}

/**
 * Adds the healthy part of the fleet.
 * @param {Member} member
 */
export async function addFleet(member) {
  const elections = SERVICES.map(async (service) => {
    const name = `${service}/leader`;
    await member.claim(name, pod(service, 0));
    for (const replica of [1, 2])
      await member.enqueue(name, pod(service, replica), { standby: true });
  });
  await Promise.all(elections);
  await member.claimAll(numbered("shards/orders-", 200), (index) => ({
    holder: pod("orders", index % 3),
  }));
  await fillPool(member, "builders", numbered("agent-", 5), 8);
  await runDaily(
    member,
    "billing/invoices",
    ["failed", "timed_out", "succeeded"],
    LAST_DUE - 5 * HOUR_MS,
  );
  await runDaily(member, "recommendations/rebuild_similarities", ["succeeded", "succeeded"]);
  await runDaily(member, "search/reindex", ["succeeded", "running"]);
  for (const replica of [1, 2])
    await member.enqueue(`search/reindex/for/${minuteOf(LAST_DUE)}`, pod("search", replica));
}

/**
 * Adds a job that is past its time limit, and one that is out of attempts. Neither is overdue.
 * @param {Member} member
 */
export async function addJobsAtLimits(member) {
  const run = { holder: pod("mail", 0), startedAt: Date.now(), daily: true };
  await runJob(member, "mail/bounces", { ...run, state: "running" }, { max_time_ms: 1 });
  const details = { attempts: 1, reason: "ConnectionRefusedError" };
  await runJob(member, "mail/digest", { ...run, state: "failed" }, details);
}

/**
 * Adds a stopped job, a full pool and a blocked deployment. Returns a function that resolves them.
 * @param {Member} member
 */
export async function addProblems(member) {
  await runDaily(member, "warehouse/backup", ["succeeded", "succeeded"], LAST_DUE - 3 * DAY_MS);
  await fillPool(member, "gpu", numbered("trainer-", 4 + 3), 4);
  // It is named like a marker, but `deploy` is not a job.
  await member.claim("deploy/for/production", "ci-runner-3", { value: "release 4.12" });
  await member.enqueue("deploy/for/production", "ci-runner-8");
  return async () => {
    await runDaily(member, "warehouse/backup", ["succeeded"]);
    for (const name of ["gpu/0", "gpu/1", "gpu/2", "deploy/for/production"])
      await member.call("/v1/release", { name, token: (await member.lease(name)).held.token });
  };
}
