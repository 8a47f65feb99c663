// Finding things among 300 leases, pools, jobs and 60 waiters, in a real browser.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { after, afterEach, describe, it } from "node:test";
import {
  PHONE,
  assertAccessible,
  card,
  closeTabs,
  column,
  fact,
  follow,
  newTab,
  open,
  row,
  shows,
  shutDown,
} from "./support/browser.js";
import { numbered, startDevMember } from "./support/cluster.js";
import { dayOf, populate } from "./support/scene.js";

const member = await startDevMember();
const lastNight = await populate(member);

/** @param {Page} page */
const names = (page) => column(card(page, "Current leases"), "Name");

/**
 * Opens the overview, and fails if `answer` takes more than two clicks. The browser counts them.
 * @param {(page: Page) => Promise<void>} answer
 */
async function withinTwoClicks(answer) {
  const page = await newTab();
  await page.addInitScript(`window.clicks = 0;
    addEventListener("pointerdown", () => window.clicks++, true);`);
  await page.goto(member.url);
  await shows(fact(page, "Waiters and standbys"), ["60"]);
  await shows(fact(page, "Leases held"), /^30\d$/);
  await answer(page);
  const clicks = Number(await page.evaluate("window.clicks"));
  assert.ok(clicks >= 1 && clicks <= 2, `${clicks} clicks`);
  await assertAccessible(page);
}

/**
 * @param {Page} page
 * @param {string} text
 */
async function searchFor(page, text) {
  await page.getByRole("searchbox").click();
  await page.keyboard.type(`${text}\n`);
}

describe("from the overview, two clicks show", () => {
  afterEach(closeTabs);

  it("who waits longest, and for what", () =>
    withinTwoClicks(async (page) => {
      const first = card(page, "Longest waits").getByRole("listitem").first();
      await shows(first, /^deploy.*ci-runner-8 has waited \d/);
      await follow(page, "Waiters and standbys: 60");
      const queues = card(page, "Contended leases");
      await shows(queues, /60 waiters in 15 queues/);
      await shows(column(queues, "Name").first(), ["deploy"]);
      await shows(column(queues, "First waiter").first(), ["ci-runner-8"]);
      await shows(column(queues, "Waited").first(), /^\d/);
    }));

  it("which leases one pod holds", () =>
    withinTwoClicks(async (page) => {
      await searchFor(page, "POD-7");
      await shows(card(page, "Current leases"), /24 leases.*pod-70/);
      await follow(page, "pod-7");
      await shows(column(card(page, "Current leases"), "Holder"), Array(12).fill("pod-7"));
      await shows(names(page), /^shards\/orders-0007\n[^]*\ntenants\/eu\/0091$/);
    }));

  it("whether last night's backup ran", () =>
    withinTwoClicks(async (page) => {
      const jobs = card(page, "Jobs").getByRole("listitem");
      await shows(jobs, /^invoices.*failed.*\nbackup.*succeeded.*Last success: 8 h \d+ min ago/);
      await follow(page, "Jobs");
      await shows(
        row(page, "backup"),
        new RegExp(`succeeded${dayOf(lastNight)} by cron-1.*14 min`),
      );
      await shows(column(page.getByRole("main"), "Status"), [
        "succeeded",
        "failed, exit 3",
        "running",
      ]);
      await assertAccessible(page);
      await follow(page, "backup");
      await shows(
        column(card(page, "Occurrences"), "Outcome"),
        /^succeeded\nsucceeded\nlost\nsucceeded\n/,
      );
    }));

  it("why a leader changed", () =>
    withinTwoClicks(async (page) => {
      await shows(card(page, "Recently lost"), /scheduler\/leader.*scheduler-a revoked/);
      await searchFor(page, "leader");
      await follow(card(page, "Current leases"), "scheduler/leader");
      await shows(fact(page, "Holder"), ["scheduler-c"]);
      await shows(fact(page, "Previous holder"), /^scheduler-a revoked .* ago: draining its node$/);
      const timeline = card(page, "Holders over time");
      await shows(timeline.locator("bdi"), ["scheduler-c", "scheduler-a", "scheduler-b"]);
      // Only the current grant has a known start.
      assert.equal(await timeline.locator(".lane .exact").count(), 1);
      assert.equal(await timeline.locator(".lane .mark").count(), 3);
    }));
});

describe("the list", () => {
  afterEach(closeTabs);
  after(shutDown);

  it("has folders, pools, values, waiters and cooldowns, but no markers", async () => {
    const page = await open(member, "leases");
    const top = "builders deploy gpu migration reindex scheduler/leader shards/ tenants/".split(
      " ",
    );
    await shows(names(page), top);
    await shows(row(page, "gpu"), /pool 4 of 4.*7 waiting/);
    await shows(row(page, "builders"), /pool 5 held/);
    await shows(row(page, "shards/"), /180 leases.*52 waiting/);
    await shows(column(row(page, "deploy"), "Value"), ["release 4.12"]);
    await shows(column(row(page, "migration"), "Time left"), /^1 h (2\d|30) min$/);
    assert.doesNotMatch(await page.getByRole("main").innerText(), /\/for\//);
    await assertAccessible(page);

    await follow(page, "tenants/");
    await shows(card(page, "Current leases").locator("th"), ["Name", "State"]);
    await follow(page, "tenants/us/");
    await shows(names(page), numbered("tenants/us/", 12));
    await page.setViewportSize(PHONE);
    const box = await row(page, "tenants/us/0000").boundingBox();
    assert.ok(box && box.height < 70, `a row on a phone is ${box?.height} px high`);
    await follow(page, "All names");
    await page.getByLabel("Job markers").check();
    await shows(names(page).nth(3), [`backup/for/${dayOf(lastNight)}`]);
  });

  it("filters by state", async () => {
    const page = await open(member, "leases");
    await follow(page, "Cooling down");
    await shows(names(page), ["migration"]);
    await follow(page, "Recently lost");
    await shows(column(page.getByRole("main"), "Lost by"), /^scheduler-a revoked .*its node$/);
    await follow(page, "All");
    await follow(page, "52 waiting");
    await shows(card(page, "Contended leases"), /52 waiters in 13 queues/);
    await follow(page, "All names");
    await shows(card(page, "Contended leases"), /60 waiters/);
    await searchFor(page, "trainer");
    await shows(column(card(page, "Contended leases"), "Holder"), ["pool 4 of 4"]);
  });

  it("leads to a pool's slots and queue, and never calls a used pool free", async () => {
    const page = await open(member, "leases?prefix=gpu/");
    await follow(row(page, "gpu/2"), "7 waiting");
    await shows(fact(page, "Slots"), ["4 of 4, 7 waiting"]);
    await shows(column(card(page, "Slots"), "Holder"), numbered("trainer-", 4));
    const waiters = card(page, "Waiters for a slot").getByRole("listitem");
    await shows(waiters, /^trainer-0004 waiting for \d[^]*\ntrainer-0010 waiting for \d.*$/);
    await shows(fact(page, "State"), []);
    await assertAccessible(page);

    const slot = await member.claim("spare/2", "alice");
    await page.goto(`${member.url}/#/lease?name=spare`);
    await shows(fact(page, "Slots"), ["1 held"]);
    await member.call("/v1/release", slot);
    await shows(fact(page, "State"), ["free"]);
  });
});
