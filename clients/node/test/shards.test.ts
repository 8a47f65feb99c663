import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe } from "node:test";
import {
  type Client,
  LeaseLostError,
  type Shard,
  type ShardsOptions,
  UsageError,
  connect,
} from "tenure-client";
import { LONG, start, testsOn, until } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);

interface Run {
  shard: Shard;
  finish: () => void;
  fail: (error: unknown) => void;
}

/** A call of `shards` on the pool "a", whose works end only when the test says so. */
class Worker {
  readonly runs: Run[] = [];
  readonly result: Promise<void>;

  constructor(client: Client, options: ShardsOptions) {
    this.result = client.shards(
      "a",
      { ...LONG, ...options },
      (shard) => new Promise<void>((finish, fail) => this.runs.push({ shard, finish, fail })),
    );
  }

  async run(index: number): Promise<Run> {
    await until(() => this.runs.length > index);
    return this.runs[index]!;
  }

  [Symbol.dispose](): void {
    for (const { finish } of this.runs) finish();
  }
}

describe("shards", { concurrency: true }, () => {
  after(() => servers[Symbol.asyncDispose]());

  test("a slow work keeps its shard through a close", async (observer, namespace) => {
    const client = await connect(namespace.options);
    const worker = new Worker(client, { count: 1 });
    const { shard, finish } = await worker.run(0);
    await client.close();
    assert(shard.signal.aborted);
    await observer.check("a/0", shard.token);

    finish();
    await worker.result;
    assert(!(await observer.get("a/0")).held);
  });

  test("a work that fails or returns starts again under its grant", async (client) => {
    using worker = new Worker(client, { count: 1, restartAfterMs: 0 });
    const first = await worker.run(0);
    first.fail(new RangeError("a secret"));
    const second = await worker.run(1);
    assert.equal((await client.get("a/0")).held?.value, "failing: RangeError");

    second.finish();
    assert.equal((await worker.run(2)).shard.token, first.shard.token);
    assert(!(await client.get("a/0")).held?.value);
  });

  test("a work that releases its shard pauses first", async (client) => {
    using worker = new Worker(client, { count: 1, restartAfterMs: 500 });
    const { shard, finish } = await worker.run(0);
    await shard.release();
    const endedAt = performance.now();
    finish();
    await worker.run(1);
    assert(performance.now() - endedAt >= 490);
  });

  test("a lost shard starts again after its old work", async (client) => {
    using worker = new Worker(client, { count: 1 });
    const { shard, fail } = await worker.run(0);
    await client.revoke("a/0", shard.token, { now: true });
    await until(() => shard.signal.aborted);
    assert(shard.signal.reason instanceof LeaseLostError);
    await until(async () => ((await client.get("a/0")).held?.held_for_ms ?? 0) > 1000);
    assert.equal(worker.runs.length, 1);
    fail(new Error("a cancelled work cannot fail the call"));
    assert((await worker.run(1)).shard.token > shard.token);
  });

  test("a shard whose successor has left is released", async (client, namespace) => {
    using worker = new Worker(client, { count: 2 });
    await worker.run(1);
    const { shard, finish } = worker.runs.find((run) => run.shard.slot === 1)!;
    const other = await connect(namespace.options);
    const successor = new Worker(other, { count: 2 });
    await until(() => shard.signal.aborted);
    await other.close();
    await successor.result;
    await client.check("a/1", shard.token);

    finish();
    assert.equal((await worker.run(2)).shard.slot, 1);
  });

  test("hundreds of shards are extended", async (client) => {
    const options = { count: 300, ttlMs: 12_000 };
    const shutdown = new AbortController();
    const shards: Shard[] = [];
    const result = client.shards("a", { ...options, signal: shutdown.signal }, (shard) => {
      shards.push(shard);
      return once(shard.signal, "abort");
    });
    await until(() => (shards[options.count - 1]?.heldForMs ?? 0) > options.ttlMs);
    assert.equal(shards.length, options.count);
    assert(shards.every(({ signal }) => !signal.aborted));
    shutdown.abort();
    await result;
  });

  test("wrong options are rejected", async (client) => {
    for (const wrong of [
      { count: 1.5 },
      { value: "v" },
      { slots: 1 },
      { restartAfterMs: -1 },
      { everyMs: -1 },
    ])
      await assert.rejects(
        client.shards("a", { count: 1, ...wrong }, () => {}),
        UsageError,
      );
  });
});
