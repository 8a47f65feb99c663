// Stages incidents of several applications on a secured cluster, with real commands.

/** @import { Member } from "./cluster.js" */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, newFolder, stop } from "./system.js";

/**
 * Creates an application's token, and returns a function that runs a command with it.
 * @param {Member} member
 * @param {string} name
 */
export async function application(member, name) {
  const file = join(newFolder(), "token");
  writeFileSync(file, await member.createToken(name, "app", "--namespace", "prod"), {
    mode: 0o600,
  });
  return (/** @type {string[]} */ ...args) =>
    member.cli("--token-file", file, "--namespace", "prod", ...args);
}

/**
 * Of three shards, one fails, and one has no owner.
 * @param {Member} member
 */
async function stageShards(member) {
  const owner = { namespace: "prod", holder: "relay-1", ttl_ms: 600_000 };
  await member.call("/v1/claim", { ...owner, name: "billing/outbox/0" });
  await member.call("/v1/claim", {
    ...owner,
    name: "billing/outbox/1",
    value: "failing: <u>KeyError",
  });
  const last = { namespace: "prod", name: "billing/outbox/2" };
  /** @type {{token: string}} */
  const { token } = await member.call("/v1/claim", { ...owner, ...last });
  const acquire = [
    "acquire",
    "--namespace=prod",
    "--slots=3",
    "--holder=relay-1",
    "billing/outbox",
  ];
  const waiter = member.startCli(...acquire);
  const pool = "namespace=prod&name=billing/outbox";
  /** @param {number} expected */
  const awaitWaiters = (expected) =>
    eventually(async () => {
      /** @type {{pool: {waiters: {connected: boolean}[]}}} */
      const queue = await member.call(`/v1/queue?${pool}`);
      assert.equal(queue.pool.waiters.filter(({ connected }) => connected).length, expected);
    });
  await awaitWaiters(1);
  await member.call(`/v1/shards?${pool}&holder=relay-1&slots=3`);
  await stop(waiter);
  await awaitWaiters(0);
  await member.call("/v1/release", { ...last, token });
}

/**
 * A leader reports a problem in its value, and a job outlives its lease.
 * @param {Member} member
 */
async function stageHungLeader(member) {
  const lease = { namespace: "prod", name: "search/indexer", instance: "1" };
  const terms = { holder: "pod-9", seq: "1", ttl_ms: 600_000, standby: true };
  /** @type {{token: string}} */
  const { token } = await member.call("/v1/acquire", { ...lease, ...terms });
  await member.call("/v1/extend", { ...lease, token, value: "failing: <u>it hangs" });
  const job = { namespace: "prod", name: "search/reindex", holder: "<u>pod-8", token };
  await member.call("/v1/stuck", { ...job, reason: "outlived_lease" });
}

/** @param {Member} member */
export async function stageIncidents(member) {
  await stageShards(member);
  await stageHungLeader(member);
  const shop = await application(member, "shop");
  await shop("claim", "shop/cart/7", "--holder", "<b>web-1", "--ttl", "3s");
  await shop("run", "shop/cart/7", "--holder", "web-2", "--", "true");

  const billing = await application(member, "billing");
  const campaign = ["run", "--standby", "billing/leader", "--holder", "pod-1", "--", "false"];
  for (let round = 0; round < 4; round++) await assert.rejects(billing(...campaign));

  const payroll = await application(member, "payroll");
  await assert.rejects(payroll("run", "--standby", "wages/leader", "--", "true"));

  const reports = await application(member, "reports");
  const night = ["--once-for", "last-night", "--report-messages"];
  await assert.rejects(
    reports("run", "reports/dump", ...night, "-c", "echo '<i>disk full' >&2; exit 3"),
  );

  const job = { namespace: "prod", name: "reports/sum", cron: "0 25 * * *", zone: "UTC" };
  await assert.rejects(member.call("/v1/jobs/register", { ...job, now_ms: Date.now() }));

  const mail = await application(member, "mail");
  /** @type {{tokens: {id: string, principal: string}[]}} */
  const { tokens } = await member.call("/v1/tokens");
  const id = tokens.find(({ principal }) => principal === "mail")?.id;
  await member.call("/v1/tokens", { change: { revoke: { id } } });
  await eventually(() => assert.rejects(mail("list")));
}
