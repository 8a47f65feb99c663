// Writes docs/images/dashboard-*.png from a real cluster of three under a light load.

/** @import { Page } from "playwright-core" */
import { setTimeout as sleep } from "node:timers/promises";
import { DESKTOP, PHONE, card, closeTabs, open, shutDown } from "./support/browser.js";
import { startCluster } from "./support/cluster.js";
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
await member.call("/v1/members", { change: { drain: { id: "3" } } });
const name = "db/orders";
await member.call("/v1/release", await eventually(() => member.claim(name, "postgres/0")));
await member.claim(name, "postgres/1", { ttl_ms: 2000 });
const revoked = await eventually(() => member.claim(name, "postgres/0"));
await member.call("/v1/revoke", { ...revoked, now: true, why: "replacing its disk" });
await member.claim(name, "postgres/2", { ttl_ms: 180_000, value: "10.0.0.7:5432" });
for (const holder of ["postgres/1", "postgres/0"]) await member.enqueue(name, holder);
await member.call("/v1/pin", { name, entity: "admin", why: "kernel upgrade" });
for (const [index, database] of ["billing", "catalog", "search", "sessions"].entries()) {
  await member.claim(`db/${database}`, `mysql/${index}`, { ttl_ms: 120_000 * (index + 1) });
}
await member.exercise("scheduler");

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
const page = await open(member, "");
await card(page, "Members").waitFor();
await sleep(LOAD_MS);
await save(page, "overview");

await page.goto(`${member.url}/#/leases?namespace=default&prefix=db/`);
await card(page, "Current leases").waitFor();
await save(page, "leases");

await page.emulateMedia({ colorScheme: "dark" });
await page.setViewportSize({ ...DESKTOP, height: 600 });
await page.getByRole("link", { name }).first().click();
await card(page, "History").waitFor();
await save(page, "lease");

await page.setViewportSize(PHONE);
await save(page, "phone");

await load;
await closeTabs();
await shutDown();
