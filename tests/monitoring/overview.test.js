// The overview of a cluster on each store, in a real browser.

import assert from "node:assert/strict";
import { after, afterEach, describe, it } from "node:test";
import {
  assertAccessible,
  card,
  closeTabs,
  column,
  fact,
  open,
  shows,
  shutDown,
} from "./support/browser.js";
import { startDevCluster, startDevMember } from "./support/cluster.js";
import { startPostgres } from "./support/postgres.js";
import { eventually } from "./support/system.js";

describe("overview", () => {
  afterEach(closeTabs);
  after(shutDown);

  it("shows a Raft cluster at work, and without a quorum", async () => {
    const [first, second, third] = await startDevCluster();
    const grant = await second.claim("busy", "alice");
    await second.enqueue("busy", "bob");
    const page = await open(first, "");
    await shows(column(card(page, "Members"), "Role"), /leader/);
    await shows(fact(page, "Leases held"), ["1"]);
    await shows(fact(page, "Waiters"), ["1"]);
    await eventually(async () => {
      await second.call("/v1/extend", grant);
      assert.match(await card(page, "Rates").innerText(), /Extends\s+[\d.]*[1-9]/);
    });
    await shows(column(card(page, "Latency"), "p99").first(), /\d m?s/);

    await third.kill();
    await shows(page.getByRole("paragraph"), /Member 3: .*unreachable/);
    await assertAccessible(page);
    await second.kill();
    await shows(fact(page, "Leader"), ["none"]);
    await page.getByRole("link", { name: "Leases" }).click();
    await shows(page.getByRole("main"), /out of date.*busy/);
  });

  it("shows servers on PostgreSQL with their long ids and tokens, and no disk", async (test) => {
    const postgres = await startPostgres();
    test.after(postgres.stop);
    const first = await startDevMember("--store", postgres.url);
    const second = await startDevMember("--store", postgres.url);
    const { token } = await first.claim("stored", "alice");
    const page = await open(second, "");
    for (const server of [first, second]) {
      await shows(
        column(card(page, "Members"), "Member"),
        new RegExp(`^${(await server.status()).member}`, "m"),
      );
    }
    await shows(column(card(page, "Members"), "Health"), ["ok", "ok"]);
    assert.doesNotMatch(await page.getByRole("main").innerText(), /disk|NaN|undefined/i);
    await assertAccessible(page);
    await page.goto(`${second.url}/#/lease?name=stored`);
    await shows(fact(page, "Token"), [token]);
    await shows(card(page, "Queue"), /No waiters/);
  });
});
