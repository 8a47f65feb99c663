// Writes docs/images/dashboard-*.png from a real cluster of three under a light load.

/** @import { Page } from "playwright-core" */
import { setTimeout as sleep } from "node:timers/promises";
import {
  DESKTOP,
  PHONE,
  card,
  closeTabs,
  follow,
  open,
  shows,
  shutDown,
} from "./support/browser.js";
import { startCluster } from "./support/cluster.js";
import { LAST_DUE, addFleet, addProblems, runDaily } from "./support/fleet.js";
import { application } from "./support/incidents.js";
import { DAY_MS, runJob } from "./support/scene.js";
import { eventually } from "./support/system.js";

/** Long enough to fill the charts. */
const LOAD_MS = 56_000;

/**
 * @param {Page} page
 * @param {string} name
 */
function save(page, name) {
  return page.screenshot({ path: `docs/images/dashboard-${name}.png`, fullPage: true });
}

const [member] = await startCluster(3);
await eventually(() => member.exercise("warm-up"));
await addFleet(member);
await addProblems(member);
const name = "db/orders";

/** Hands a lease from holder to holder, with pauses that spread the ends over its timeline. */
async function changeHolders() {
  const first = await member.claim(name, "postgres/0");
  await sleep(LOAD_MS / 6);
  await member.call("/v1/release", first);
  await member.claim(name, "postgres/1", { ttl_ms: Math.round(LOAD_MS / 4) });
  await member.call(`/v1/wait?name=${name}`);
  const revoked = await member.claim(name, "postgres/0");
  await sleep(LOAD_MS / 4);
  await member.call("/v1/revoke", { ...revoked, now: true, why: "replacing its disk" });
  await member.claim(name, "postgres/2", { ttl_ms: 180_000, value: "10.0.0.7:5432" });
  for (const holder of ["postgres/1", "postgres/0"])
    await member.enqueue(name, holder, { standby: true });
  await member.call("/v1/pin", { name, entity: "admin", why: "kernel upgrade" });
}

/**
 * Lets an application's second replica wait for a lock.
 * @param {string} name
 * @param {string} lock
 * @param {number} seconds
 */
async function contend(name, lock, seconds) {
  const tenure = await application(member, name);
  const run = (/** @type {string} */ holder) =>
    tenure("run", `${name}/${lock}`, "--holder", holder, "--", "sleep", `${seconds}`);
  await Promise.all([run(`${name}-1`), run(`${name}-2`)]);
}

const load = member.cli(
  "claimer",
  "--leases",
  "200",
  "--units",
  "1",
  "--ramp",
  "30s",
  "--duration",
  "65s",
  "--namespace",
  "fleet",
  "--quiet",
);
await Promise.all([
  changeHolders(),
  contend("checkout", "cart/7", 0.4),
  contend("ledger", "account/42", 4),
  contend("exports", "customer/9", 12),
  sleep(LOAD_MS),
]);
const page = await open(member, "");
await shows(card(page, "Applications"), /ledger/);
await shows(card(page, "Recently lost"), /db\/orders/);
await shows(card(page, "Needs attention"), /overdue/);
await save(page, "overview");
const leaders = await card(page, "Leaders").boundingBox();
const top = {
  x: 0,
  y: 0,
  width: DESKTOP.width,
  height: (leaders?.y ?? 0) + (leaders?.height ?? 0) + 10,
};
await page.screenshot({ path: "docs/images/dashboard-readme.png", fullPage: true, clip: top });

await page.setViewportSize(PHONE);
await page.screenshot({ path: "docs/images/dashboard-phone.png" });

await runDaily(member, "mail/digest", ["succeeded", "succeeded"], LAST_DUE - 3 * DAY_MS);
await runDaily(member, "mail/digest", ["succeeded"], LAST_DUE - DAY_MS);
for (const holder of ["mail-7d9f8b6c5-x2k4q", "mail-7d9f8b6c5-m8zpt"]) {
  const run = { holder, startedAt: LAST_DUE, state: "failed", daily: true };
  await runJob(member, "mail/digest", run, { attempts: 2, reason: "ConnectionError" });
}
await page.setViewportSize({ ...DESKTOP, height: 400 });
await follow(page, "Jobs");
await card(page, "Last runs").waitFor();
await save(page, "jobs");
await follow(page, "mail/digest");
await card(page, "Occurrences").waitFor();
await save(page, "job");

await page.goto(`${member.url}/#/leases?namespace=default`);
await card(page, "Current leases").waitFor();
await save(page, "leases");

await page.emulateMedia({ colorScheme: "dark" });
await page.setViewportSize(DESKTOP);
await page.goto(`${member.url}/#/lease?name=${name}`);
await card(page, "History").waitFor();
await save(page, "lease");

await load;
await closeTabs();
await shutDown();
