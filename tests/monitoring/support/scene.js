// Fills a cluster as a small company would: 300 leases, two pools, three jobs and 60 waiters.

/** @import { Member } from "./cluster.js" */
import { numbered } from "./cluster.js";
import { eventually } from "./system.js";

const MINUTE_MS = 60_000;
export const DAY_MS = 24 * 60 * MINUTE_MS;
const PODS = 24;

/**
 * The key of a day's occurrence.
 * @param {number} time
 */
export function dayOf(time) {
  return new Date(time).toISOString().slice(0, "YYYY-MM-DD".length);
}

/**
 * The key of a scheduled occurrence in UTC.
 * @param {number} time
 */
export function minuteOf(time) {
  return new Date(time).toISOString().slice(0, "YYYY-MM-DDThh:mm".length);
}

/**
 * The cron expression for this time of day in UTC.
 * @param {number} time
 */
export function dailyAt(time) {
  const date = new Date(time);
  return `${date.getUTCMinutes()} ${date.getUTCHours()} * * *`;
}

/**
 * Makes the calls of one run of a job, as a client library does.
 * @param {Member} member
 * @param {string} name
 * @param {{holder: string, startedAt: number, state: string, namespace?: string, daily?: boolean}} run
 *   A `daily` job reports a schedule, with the time of day of `startedAt`.
 * @param {{reason?: string, max_time_ms?: number, attempts?: number}} [details]
 */
export async function runJob(member, name, run, details) {
  const { holder, startedAt, state, namespace, daily } = run;
  /** @param {object} report */
  function send(report) {
    return member.call("/v1/jobs/report", { report, ...details });
  }
  const occurrence = daily ? minuteOf(startedAt) : dayOf(startedAt);
  const marker = await member.claim(`${name}/for/${occurrence}`, holder, { namespace });
  const grant = await member.claim(name, holder, { namespace });
  const report = {
    ...grant,
    occurrence,
    started_at_ms: startedAt,
    ...(daily && { cron: dailyAt(startedAt), zone: "UTC" }),
  };
  await send(report);
  if (state === "running") return;
  const succeeded = state === "succeeded";
  await member.call("/v1/release", { ...marker, cooldown_ms: succeeded ? 10 * DAY_MS : 0 });
  if (state !== "lost") {
    const end = {
      outcome: state,
      ran_ms: 14 * MINUTE_MS,
      exit_code: { succeeded: 0, failed: 3 }[state],
    };
    await send({ ...report, ...end });
  }
  await member.call("/v1/release", grant);
}

/**
 * @param {Member} member
 * @param {number} lastNight
 */
async function addJobs(member, lastNight) {
  const jobs = {
    backup: ["succeeded", "succeeded", "lost", "succeeded", "succeeded"],
    invoices: ["succeeded", "terminated", "succeeded", "failed"],
    reindex: ["succeeded", "running"],
  };
  for (const [name, states] of Object.entries(jobs)) {
    for (const [index, state] of states.entries()) {
      const startedAt = lastNight - (states.length - 1 - index) * DAY_MS;
      await runJob(member, name, { holder: `cron-${index % 3}`, startedAt, state });
    }
  }
}

/**
 * @param {Member} member
 * @param {string} name
 * @param {string[]} holders
 * @param {number} slots
 */
export async function fillPool(member, name, holders, slots) {
  for (const [slot, holder] of holders.entries()) {
    if (slot < slots) await member.claim(`${name}/${slot}`, holder);
    else await member.enqueue(name, holder, { slots });
  }
}

/**
 * @param {Member} member
 * @param {string} name
 */
async function addElection(member, name) {
  await member.call("/v1/release", await member.claim(name, "scheduler-a"));
  await member.claim(name, "scheduler-b", { ttl_ms: 1000 });
  const revoked = await eventually(() => member.claim(name, "scheduler-a"));
  await member.call("/v1/revoke", { ...revoked, now: true, why: "draining its node" });
  await member.claim(name, "scheduler-c", { value: "10.0.3.17:8080" });
}

/**
 * Returns the start of the last run of each job.
 * @param {Member} member
 */
export async function populate(member) {
  const lastNight = Date.now() - 9 * 60 * MINUTE_MS;
  await member.claim("deploy", "ci-runner-3", { value: "release 4.12" });
  await member.enqueue("deploy", "ci-runner-8");
  const names = [...numbered("shards/orders-", 180), ...numbered("tenants/eu/", 96)];
  await member.claimAll(names, (index) => ({ holder: `pod-${index % PODS}` }));
  await member.claimAll(numbered("tenants/us/", 12), () => ({ holder: "pod-70" }));
  await Promise.all([
    addJobs(member, lastNight),
    addElection(member, "scheduler/leader"),
    fillPool(member, "gpu", numbered("trainer-", 4 + 7), 4),
    fillPool(member, "builders", numbered("agent-", 5), 8),
    ...names.slice(0, 13).map(async (name) => {
      for (const holder of numbered("standby-", 4)) await member.enqueue(name, holder);
    }),
  ]);
  const migration = await member.claim("migration", "ci-runner-1");
  await member.call("/v1/release", { ...migration, cooldown_ms: 90 * MINUTE_MS });
  return lastNight;
}
