// Calls that fail, mostly with fake members.

import assert from "node:assert/strict";
import { once, setMaxListeners } from "node:events";
import type { ServerResponse } from "node:http";
import os from "node:os";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { OtherClusterError, UnavailableError, UnknownOutcomeError, connect } from "tenure-client";
import { fakeMember, startRelay, suspend } from "./network.js";
import { LONG, PATIENCE, type Servers, start, until } from "./servers.js";

function refuse(response: ServerResponse, status: number, code: string, message: string): void {
  response.writeHead(status).end(JSON.stringify({ error: { code, message } }));
}

// These tests run one at a time, because they advance the clock.
describe("outages", { timeout: 2 * PATIENCE }, () => {
  it("waiting calls fail once every endpoint is in another cluster", async (context) => {
    context.mock.method(process, "emitWarning", () => {});
    const clusters = ["old", "old"];
    let silentHellos = 0;
    const endpoints = [];
    for (const i of [0, 1]) {
      const hello = (response: ServerResponse): void => {
        if (clusters[i]) return void response.end(JSON.stringify({ cluster: clusters[i] }));
        silentHellos += 1;
        response.destroy();
      };
      const port = await fakeMember(
        context,
        (_, response) => refuse(response, 421, "bad_request", ""),
        { hello },
      );
      endpoints.push(`127.0.0.1:${port}`);
    }
    await using client = await connect({ endpoints, requestTimeoutMs: PATIENCE });
    clusters.splice(0, 2, "new", "");
    const election = client.election("a");
    const calls = [
      client.lock("a"),
      client.lockAll(["a", "b"]),
      client.onceFor("a", { key: "k" }, () => {}),
      client.watch({ after: 0n }).next(),
      election.observe().next(),
      election.lead(() => {}),
    ];
    let failures = 0;
    const errors = calls.map((call) => call.catch((error: unknown) => (++failures, error)));
    await until(() => silentHellos > 2 * calls.length);
    assert(failures === 0 && election.health().healthy);

    clusters[1] = "new";
    for (const error of await Promise.all(errors)) {
      assert(error instanceof OtherClusterError && !(error instanceof UnavailableError));
      assert.deepEqual([error.expected, error.found], ["old", "new"]);
    }
    assert(!election.health().healthy);
  });

  it("a term ends once every endpoint is in another cluster", async (context) => {
    context.mock.method(process, "emitWarning", () => {});
    await using own = await start(1);
    await using other = await start(1);
    const target: Servers = { ...own };
    const relay = await startRelay(context, "127.0.0.1", target);
    await using client = await connect({
      endpoints: `127.0.0.1:${relay.port}`,
      requestTimeoutMs: PATIENCE,
    });
    const switchTo = ({ members }: Servers): void => {
      target.members = members;
      relay.cut();
    };
    const result = client.election("a").lead(LONG, async ({ signal }) => {
      switchTo(other);
      await once(signal, "abort");
    });
    await assert.rejects(result, OtherClusterError);
    switchTo(own); // This lets close finish the release.
  });

  it("an aborted lock releases its grant before its doubt ends", async (context) => {
    const aborter = new AbortController();
    let isReleased = false;
    const port = await fakeMember(context, (request, response) => {
      if (request.url === "/v1/acquire") return aborter.abort();
      if (request.url !== "/v1/release")
        return void response.end('{"held":{"holder":"h","token":"7"}}');
      isReleased = true;
      response.end('{"token":"7"}');
    });
    await using client = await connect({
      endpoints: `127.0.0.1:${port}`,
      holder: "h",
      requestTimeoutMs: PATIENCE,
    });
    // The client's clock stops 3 s after the abort, so the doubt of 6.5 s never ends.
    const real = performance.now.bind(performance);
    let stopAt = Infinity;
    aborter.signal.onabort = () => (stopAt = real() + 3000);
    context.mock.method(os, "uptime", () => 0);
    context.mock.method(performance, "now", () => Math.min(real(), stopAt));
    await assert.rejects(client.lock("a", { signal: aborter.signal }), { name: "AbortError" });
    while (!isReleased) await sleep(50, null, { signal: context.signal });
  });

  it("failed claims leave a bounded number of requests", async (context) => {
    const requests = new Set<ServerResponse>();
    let isSilent = true;
    const port = await fakeMember(context, (_, response) => {
      if (!isSilent) return void response.end("{}");
      requests.add(response.on("close", () => requests.delete(response)));
    });
    await using client = await connect({
      endpoints: `127.0.0.1:${port}`,
      requestTimeoutMs: PATIENCE,
    });
    const aborter = new AbortController();
    setMaxListeners(Infinity, aborter.signal);
    const calls = Array.from({ length: 100 }, (_, i) =>
      client.tryLock(`${i}`, { signal: aborter.signal }).catch(() => {}),
    );
    await until(() => requests.size >= 100);
    aborter.abort();
    await Promise.all(calls);
    suspend(62_000); // Beyond the deadline of every claim.
    const claims = (): number => [...requests].filter(({ req }) => req.url === "/v1/claim").length;
    await until(() => claims() <= 16 && requests.size > claims());
    assert(requests.size < 50);
    isSilent = false;
    for (const response of requests) response.destroy();
  });

  // A member that resumes still executes the claims whose connections the client has closed.
  it("closed claims are sought when their member resumes", async (context) => {
    const claims = new Set<ServerResponse>();
    let [reads, releases, hasResumed] = [0, 0, false];
    const port = await fakeMember(context, ({ url }, response) => {
      if (url === "/v1/claim")
        return void claims.add(response.on("close", () => claims.delete(response)));
      if (url === "/v1/release") releases += 1;
      else reads += 1;
      response.end(hasResumed ? '{"token":"7","held":{"holder":"h","token":"7"}}' : "{}");
    });
    await using client = await connect({
      endpoints: `127.0.0.1:${port}`,
      holder: "h",
      requestTimeoutMs: PATIENCE,
    });
    for (let count = 1; count <= 18; count++) {
      const aborter = new AbortController();
      const before = claims.size;
      const call = client.tryLock(`${count}`, { signal: aborter.signal }).catch(() => {});
      while (claims.size <= before) await sleep(1, null, { signal: context.signal });
      aborter.abort();
      await call;
      if (count < 17) continue;
      // The second round lets every search for the claim that the first has closed come to nothing.
      suspend(62_000);
      await until(() => claims.size === 16 && reads >= count);
    }
    hasResumed = true;
    for (const response of claims) refuse(response, 409, "held", "");
    await until(() => (suspend(10_000), releases >= 2));
  });

  it("an error states one outcome", async (context) => {
    let claims = 0;
    const port = await fakeMember(context, (request, response) => {
      if (request.url !== "/v1/claim") return void response.end("{}");
      if (++claims === 1) return void response.destroy();
      refuse(response, 503, "no_leader", "no leader. Nothing was done");
      if (claims === 3) setTimeout(() => suspend(PATIENCE), 50);
    });
    await using client = await connect({
      endpoints: `127.0.0.1:${port}`,
      requestTimeoutMs: PATIENCE,
    });
    await assert.rejects(
      client.tryLock("a"),
      (error) => error instanceof UnknownOutcomeError && !/nothing was done/i.test(error.message),
    );
  });
});
