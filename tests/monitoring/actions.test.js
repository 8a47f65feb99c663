// Revoke, transfer and pin, in a real browser.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { after, afterEach, describe, it } from "node:test";
import { card, click, closeTabs, column, fact, open, shows, shutDown } from "./support/browser.js";
import { startDevMember } from "./support/cluster.js";

const member = await startDevMember();

/**
 * Claims a lease for alice, and opens the dialog of an action on it.
 * @param {string} name
 * @param {string} verb
 */
async function begin(name, verb) {
  const grant = await member.claim(name, "alice");
  const page = await open(member, `lease?name=${name}`);
  await click(page, verb);
  return { grant, page, dialog: page.getByRole("dialog") };
}

/**
 * @param {Page} page
 * @param {string} text
 */
async function tabTo(page, text) {
  for (let presses = 0; presses < 30; presses++) {
    await page.keyboard.press("Tab");
    if ((await page.evaluate(() => document.activeElement?.textContent)) === text) return;
  }
  assert.fail(`the Tab key does not reach ${text}`);
}

describe("actions", () => {
  afterEach(closeTabs);
  after(shutDown);

  it("revokes only after a confirmation", async () => {
    const { page, dialog } = await begin("revoked", "Revoke");
    await click(dialog, "Cancel");
    assert.equal((await member.lease("revoked")).held.ending, undefined);
    await click(page, "Revoke");
    await dialog.getByLabel("Reason").fill("maintenance");
    await click(dialog, "Revoke");
    await shows(fact(page, "State"), ["ending"]);
    assert.equal((await member.lease("revoked")).held.ending, "maintenance");
  });

  it("ends a cooldown", async () => {
    const grant = await member.claim("nightly", "alice");
    await member.call("/v1/release", { ...grant, cooldown_ms: 3_600_000 });
    const page = await open(member, "lease?name=nightly");
    await click(page, "End cooldown");
    await click(page.getByRole("dialog"), "Free");
    await shows(fact(page, "State"), ["free"]);
  });

  it("spares a holder that took over while the dialog was open", async () => {
    const { grant, page, dialog } = await begin("raced", "Revoke");
    await member.call("/v1/release", grant);
    await member.claim("raced", "bob");
    await shows(fact(page, "Holder"), ["bob"]);
    await click(dialog, "Revoke");
    await shows(dialog.getByRole("alert"), /^Not done/);
    assert.equal((await member.lease("raced")).held.ending, undefined);
  });

  it("transfers to a waiter that is not the first", async () => {
    const { page, dialog } = await begin("moved", "Transfer");
    for (const holder of ["bob", "carol"]) await member.enqueue("moved", holder);
    await dialog.getByLabel("New holder").fill("carol");
    await dialog.getByRole("checkbox").check();
    await click(dialog, "Transfer");
    await shows(fact(page, "Holder"), ["carol"]);
    await shows(fact(page, "State"), ["held"]);
    await shows(card(page, "Queue").locator("bdi"), ["bob"]);
  });

  it("pins and unpins", async () => {
    const { page, dialog } = await begin("pinned", "Pin");
    await dialog.getByLabel("Reason").fill("upgrade");
    await click(dialog, "Pin");
    await shows(column(card(page, "Pins"), "Reason"), ["upgrade"]);
    await click(page, "Unpin dashboard");
    await click(dialog, "Unpin");
    await shows(fact(page, "State"), ["held"]);
    assert.equal((await member.lease("pinned")).pins, undefined);
  });

  it("works with the keyboard alone, and keeps the focus during updates", async () => {
    await member.claim("keys/b", "alice");
    const page = await open(member, "leases?prefix=keys/");
    await page.getByRole("link", { name: "keys/b" }).waitFor();
    await tabTo(page, "keys/b");
    await member.claim("keys/a", "bob");
    await page.getByRole("link", { name: "keys/a" }).waitFor();
    await page.keyboard.press("Enter");
    await shows(fact(page, "Holder"), ["alice"]);
    await tabTo(page, "Revoke");
    await page.keyboard.press("Enter");
    await shows(page.locator(":focus"), ["Cancel"]);
    await page.keyboard.press("Escape");
    await shows(page.locator(":focus"), ["Revoke"]);
    for (const key of ["Enter", "Tab", "Enter"]) await page.keyboard.press(key);
    await shows(fact(page, "State"), ["ending"]);
  });

  it("reports an action without a response as uncertain", async (test) => {
    const { dialog } = await begin("uncertain", "Revoke");
    await member.kill();
    test.after(() => member.start());
    await click(dialog, "Revoke");
    await shows(dialog.getByRole("alert"), /may have been done/);
  });
});
