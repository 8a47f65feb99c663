// The list of leases and the page of one lease, in a real browser.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { after, afterEach, describe, it } from "node:test";
import {
  assertAccessible,
  card,
  click,
  closeTabs,
  column,
  fact,
  follow,
  newTab,
  open,
  shows,
  shutDown,
} from "./support/browser.js";
import { numbered, startDevMember, startEtcdMember } from "./support/cluster.js";
import { eventually } from "./support/system.js";

const member = await startDevMember();

/** @param {Page} page */
const names = (page) => column(card(page, "Current leases"), "Name");

describe("leases", () => {
  afterEach(closeTabs);
  after(shutDown);

  it("the event stream shows a claim without a reload", async () => {
    const page = await newTab();
    // Disables the periodic refresh, so that only an event can cause one.
    await page.addInitScript(`{
      const original = setTimeout;
      window.setTimeout = (callback, ms) => (ms > 1000 ? 0 : original(callback, ms));
    }`);
    await page.goto(`${member.url}/#/leases?prefix=live/`);
    await shows(card(page, "Current leases"), /No leases/);
    const claims = numbered("live/", 3);
    for (const [index, name] of claims.entries()) {
      await member.claim(name, "alice");
      await shows(names(page), claims.slice(0, index + 1));
    }
  });

  it("an etcd lease shows its first keys", async () => {
    const member = await startEtcdMember();
    const keys = numbered("/service/", 17);
    await member.call("/v3/lease/grant", { ID: 26, TTL: 600 });
    const success = keys.map((key) => ({ request_put: { key: btoa(key), lease: 26 } }));
    await member.call("/v3/kv/txn", { success });
    const page = await open(member, "lease?namespace=etcd&name=etcd/000000000000001a");
    await shows(column(card(page, "Keys"), "Key"), keys.slice(0, 16));
    await shows(card(page, "Keys"), /16 of 17 keys/);
    await member.call("/v3/lease/revoke", { ID: 26 });
    await shows(card(page, "Keys"), []);
  });

  it("an expired lease moves to the recent ends", async () => {
    const pin = { name: "brief", entity: "test" };
    await member.call("/v1/pin", pin);
    await member.claim("brief", "alice", { ttl_ms: 1000 });
    const page = await open(member, "leases?prefix=brief");
    await shows(names(page), ["brief"]);
    await member.call("/v1/unpin", pin);
    await shows(names(page), []);
    await shows(card(page, "Recently ended").getByRole("row"), /brief.*alice.*expired/);
  });

  it("searches by prefix, text, holder and namespace, and keeps the search in the address", async () => {
    await member.claim("db/a", "alice");
    await member.claim("db/b", "bob");
    await member.claim("db/c", "bob", { namespace: "team/x" });
    await member.claim("web", "bob");
    await member.claim("db/d", "bobby");
    const page = await open(member, "leases?prefix=db/&holder=bob");
    await shows(names(page), ["db/b", "db/c"]);
    await page.getByLabel("Name or holder contains").fill("OB");
    await click(page, "Search");
    await shows(names(page), ["db/b", "db/d", "db/c"]);
    await page.getByRole("combobox").selectOption("team/x");
    await shows(names(page), ["db/c"]);
    await page.getByRole("link", { name: "db/c" }).click();
    await shows(fact(page, "Holder"), ["bob"]);
    await page.goBack();
    await shows(names(page), ["db/c"]);
  });

  it("limits its requests during a flood of events, and among many leases", async () => {
    const flooded = await startDevMember();
    const page = await newTab();
    const opened = page.waitForResponse(/v1\/watch/);
    await page.goto(`${flooded.url}/#/leases`);
    await opened;
    let reads = 0;
    const started = performance.now();
    page.on("request", (request) => (reads += Number(request.url().includes("/v1/search"))));
    const closed = page.waitForEvent("requestfailed", (request) =>
      request.url().includes("/v1/watch"),
    );
    await Promise.all([closed, flooded.claimAll(numbered("n", 20_001))]);
    await shows(card(page, "Current leases"), /20,001 leases/);
    assert.ok(reads <= 3 + (performance.now() - started) / 500, `${reads} reads`);
    await shows(page.getByRole("main"), /the list updates every/);
  });

  it("does not repeat the search of a large table, until the user asks", async () => {
    const page = await newTab();
    await page.clock.install();
    // The page learns the table's size from this response.
    const usage = { namespaces: [{ namespace: "default", held: 1_000_000 }] };
    await page.route("**/v1/usage", (route) => route.fulfill({ json: usage }));
    await page.goto(`${member.url}/#/leases?prefix=large/`);
    await shows(page.getByRole("main"), /updates every 1 min 40 s/);
    let reads = 0;
    page.on("request", (request) => (reads += Number(request.url().includes("/v1/usage"))));
    await member.claim("large/a", "alice");
    await page.clock.runFor(20_000);
    await click(page, "Update");
    await shows(names(page), ["large/a"]);
    assert.equal(reads, 1);
  });

  it("pages and sorts", async () => {
    const page = await open(member, "leases?namespace=many");
    const all = numbered("n", 1010);
    await member.claimAll(all, (index) => ({
      namespace: "many",
      ttl_ms: 10_000_500 - 1000 * index,
    }));
    await shows(names(page), all.slice(0, 50));

    await click(page, "Next");
    await shows(names(page), all.slice(50, 100));
    await click(page, "Previous");
    await shows(names(page), all.slice(0, 50));
    await click(page, "TTL");
    const batch = (await member.call("/v1/search?namespace=many&limit=1000")).rows.length;
    await shows(names(page), all.slice(batch - 50, batch).reverse());
    await shows(page.getByRole("main"), /Sorted only within/);
    await click(page, "Next");
    await shows(names(page), all.slice(batch - 100, batch - 50).reverse());
    await click(page, "TTL");
    await shows(names(page), all.slice(0, 50));
  });

  it("shows a lease's holder, age, queue and history", async () => {
    await member.call("/v1/release", await member.claim("story", "alice"));
    await member.call("/v1/revoke", {
      ...(await member.claim("story", "bob")),
      now: true,
      why: "bad disk",
    });
    await member.claim("story", "carol", { ttl_ms: 1000 });
    await eventually(() => member.claim("story", "dave"));
    for (const holder of ["zoe", "erin"]) await member.enqueue("story", holder);
    const page = await open(member, "lease?name=story");
    await shows(fact(page, "Holder"), ["dave"]);
    await shows(fact(page, "Held for"), /\d m?s/);
    await shows(fact(page, "Time left"), /^5\d min/);
    await shows(
      card(page, "Queue").getByRole("listitem"),
      /^zoe waiting for \d.*\nerin waiting for \d.*$/,
    );
    await shows(column(card(page, "History"), "Holder"), ["carol", "bob", "alice"]);
    await shows(column(card(page, "History"), "Reason"), /^expired.*\nrevoked bad disk\nreleased/);
  });

  it("shows markup, URL syntax and 256 bytes as text, also at 360 px", async () => {
    const texts = ["<script>alert(1)</script>", "W".repeat(256), "a?b=%2F&c#d+ä"];
    for (const text of texts) {
      const claim = () => member.claim(text, text, { namespace: "<b>", value: text });
      await member.call("/v1/revoke", { ...(await claim()), now: true, why: text });
      const grant = await claim();
      await member.call("/v1/report", { ...grant, occurrence: text, started_at_ms: Date.now() });
      await member.enqueue(text, text, { namespace: "<b>" });
      await member.call("/v1/pin", { namespace: "<b>", name: text, entity: text, why: text });
    }
    const page = await open(member, "leases?namespace=<b>&flat");
    await shows(names(page), texts);
    await assertAccessible(page);
    for (const text of texts) {
      await names(page).getByText(text).click();
      await shows(page.getByRole("heading", { level: 1 }), [text]);
      await page.getByText("Lease, pins and history").click();
      await shows(fact(page, "Value"), [text]);
      await shows(column(page.getByRole("main"), "Reason"), [text, `revoked ${text}`]);
      if (text.length === 256) {
        await assertAccessible(page);
        await click(page, "Transfer");
        await assertAccessible(page);
      }
      await page.goBack();
    }
    await follow(page, "Contended");
    await shows(column(card(page, "Contended leases"), "First waiter"), texts);
    await assertAccessible(page);
    await follow(page, "Jobs");
    await shows(
      column(card(page, "Last runs"), "Last run"),
      texts.map((text) => `${text} by ${text}`),
    );
    await assertAccessible(page);
    await follow(page, "Overview");
    for (const title of ["Longest waits", "Jobs", "Recently lost"])
      await shows(card(page, title), /<script>alert\(1\)<\/script> in <b>/);
    await assertAccessible(page);
    await assert.rejects(page.evaluate("document.body.innerHTML = '<b>'"), /TrustedHTML/);
  });

  it("rejects an address that would resolve to another path of the API", async () => {
    const page = await open(member, "lease?namespace=..&name=count");
    await shows(page.getByRole("alert"), /not a valid name/);
  });

  it("reports that the member is down, and recovers", async () => {
    await member.claim("outage/1", "alice");
    const page = await open(member, "leases?namespace=default&prefix=outage/");
    await shows(names(page), ["outage/1"]);
    await member.kill();
    await shows(page.getByRole("alert"), /does not respond.*data below is from/);
    const stream = page.waitForResponse(
      (response) => response.ok() && response.url().includes("/v1/watch"),
    );
    await member.start();
    await member.claim("outage/2", "alice");
    await shows(names(page), ["outage/1", "outage/2"]);
    await shows(page.getByRole("alert"), [""]);
    await stream;
    await shows(column(card(page, "Current leases"), "Held for"), /\d m?s/);
    await page.getByRole("link", { name: "outage/1" }).click();
    await shows(fact(page, "Held since"), /^about .*\d\d:\d\d/);
  });
});
