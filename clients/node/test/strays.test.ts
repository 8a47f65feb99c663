// The search for a grant whose acquire was aborted.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";
import { connect } from "tenure-client";
import { fakeMember } from "./network.js";
import { PATIENCE, until } from "./servers.js";

const HOUR = 3_600_000;

describe("the search for a stray grant", { timeout: PATIENCE }, () => {
  it("skips the slots of other calls", async (context) => {
    const times = { ttl_ms: HOUR, hold_ms: HOUR / 2, extend_after_ms: HOUR / 4 };
    const grants = [{ name: "pool/0", slot: 0, token: "2", confirmed: true, ...times }];
    const leases = [
      { name: "pool/0", held: { token: "2", held_for_ms: 0 } },
      { name: "pool/1", held: { token: "1", held_for_ms: HOUR } },
      { name: "pool/2", held: { token: "3", held_for_ms: 0 } },
    ];
    const caller = new AbortController();
    const releases: string[] = [];
    const port = await fakeMember(context, (request, response) => {
      if (request.method === "GET") {
        response.end(JSON.stringify({ leases }));
      } else if (request.url === "/v1/release") {
        void text(request).then((body) => {
          releases.push(body);
          response.end(body);
        });
      } else if (grants.length > 0) response.end(JSON.stringify(grants.pop()));
      else caller.abort();
    });
    await using client = await connect({
      endpoints: `127.0.0.1:${port}`,
      requestTimeoutMs: PATIENCE,
    });
    await client.lock("pool", { slots: 3 });
    await assert.rejects(client.lock("pool", { slots: 3, signal: caller.signal }));
    await until(() => releases.length > 0);
    assert.match(releases[0]!, /"pool\/2"/);
  });

  it("runs before a program ends without close", async (context) => {
    let isReleased = false;
    const port = await fakeMember(context, ({ url }, response) => {
      if (url === "/v1/acquire") return void child.stdin.end();
      isReleased ||= url === "/v1/release";
      response.end(JSON.stringify({ token: "7", held: { holder: "a", token: "7" } }));
    });
    const program = `
      import { connect } from "tenure-client";
      const client = await connect({ endpoints: "127.0.0.1:${port}", requestTimeoutMs: ${PATIENCE} });
      const caller = new AbortController();
      process.stdin.on("end", () => caller.abort()).resume();
      await client.lock("a", { holder: "a", signal: caller.signal }).catch(() => {});`;
    const child = spawn(process.execPath, ["--input-type=module", "--eval", program], {
      cwd: new URL(".", import.meta.url),
      stdio: ["pipe", "inherit", "inherit"],
    });
    assert.deepEqual(await once(child, "exit"), [0, null]);
    assert(isReleased);
  });
});
