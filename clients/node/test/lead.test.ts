import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe } from "node:test";
import {
  type Client,
  type Election,
  type Lease,
  type LeadOptions,
  UsageError,
  connect,
} from "tenure-client";
import { LONG, start, testsOn, until } from "./servers.js";

const servers = await start(1);
const test = testsOn(servers);
const warnings: unknown[] = [];
process.on("warning", (warning: NodeJS.ErrnoException) => warnings.push(warning.code));

interface Term {
  lease: Lease;
  finish: () => void;
  fail: (error: unknown) => void;
}

/** A call of `lead` whose work ends only when the test says so. */
class Service {
  readonly terms: Term[] = [];
  readonly result: Promise<unknown>;

  constructor(
    readonly election: Election,
    options: LeadOptions = LONG,
  ) {
    this.result = election.lead(
      options,
      (lease) => new Promise<void>((finish, fail) => this.terms.push({ lease, finish, fail })),
    );
  }

  async term(index: number): Promise<Term> {
    await until(() => this.terms.length > index);
    return this.terms[index]!;
  }

  /** The health as `[healthy, leading]`. */
  get health(): boolean[] {
    const { healthy, leading } = this.election.health();
    return [healthy, leading];
  }
}

/** The values that were set in the first term of "a" after a revision. */
async function valuesOfTerm(client: Client, after: bigint): Promise<unknown[]> {
  const values = [];
  for await (const event of client.watch({ name: "a", after })) {
    if ("ended" in event) break;
    if ("valued" in event) values.push(event.valued.value);
  }
  return values;
}

describe("lead", { concurrency: true }, () => {
  after(() => servers[Symbol.asyncDispose]());

  test("a revoke cancels the work before the next extend", async (client) => {
    const service = new Service(client.election("a"));
    const { lease, finish } = await service.term(0);
    await client.revoke("a", lease.token, { why: "maintenance" });
    await until(() => lease.signal.aborted);
    assert.throws(() => lease.ending.throwIfAborted(), { code: "ending", message: /maintenance/ });
    await client.check("a", lease.token);
    finish();
    const next = await service.term(1);
    assert(!lease.held && next.lease.token > lease.token);
    next.finish();
    await service.result;
  });

  test("after a loss the next term waits for the work", async (client) => {
    const service = new Service(client.election("a"), { ttlMs: 6000 });
    const { lease, fail } = await service.term(0);
    await client.revoke("a", lease.token, { now: true });
    await until(() => !service.election.health().healthy);
    assert.equal(service.terms.length, 1);
    assert.equal((await client.get("a")).held, undefined);
    fail(new RangeError("a late error"));
    const next = await service.term(1);
    assert(service.election.health().healthy && warnings.includes("TENURE_WORK_FAILED"));
    next.finish();
    await Promise.all([client.close(), service.result]);
  });

  test("a shutdown extends until the work has ended", async (client) => {
    const shutdown = new AbortController();
    const service = new Service(client.election("a"), { ttlMs: 8000, signal: shutdown.signal });
    const { lease, fail } = await service.term(0);
    shutdown.abort();
    assert(lease.signal.aborted);
    await until(() => lease.heldForMs > 8000 || !lease.held);
    assert.deepEqual(service.health, [true, true]);
    fail(lease.signal.reason);
    assert.equal(await service.result, undefined);
    assert.deepEqual(service.health, [true, false]);
    assert.equal((await client.get("a")).last_end?.why, "released");
  });

  test("close releases only the lease of a work that has ended", async (other, namespace) => {
    const client = await connect(namespace.options);
    const prompt = new Service(client.election("prompt"));
    const stuck = new Service(client.election("stuck"));
    const follower = new Service(client.election("stuck"));
    const { lease, finish } = await prompt.term(0);
    await until(() => stuck.terms.length + follower.terms.length > 0);
    const term = stuck.terms[0] ?? follower.terms[0]!;
    void once(lease.signal, "abort").then(finish);
    await client.close();
    assert.equal((await other.get("prompt")).held, undefined);
    await other.check("stuck", term.lease.token);
    assert(!term.lease.held);
    term.finish();
    await Promise.all([prompt.result, stuck.result, follower.result]);
  });

  test("a work that returns ends the call", async (client) => {
    const election = client.election("a");
    assert.equal(await election.lead(LONG, () => 7), 7);
    assert.equal((await client.get("a")).held, undefined);
    await assert.rejects(
      election.lead({ ttlMs: 500 }, () => {}),
      { code: "bad_ttl" },
    );
    assert(!election.health().healthy);
  });

  test("a work that fails starts again, and leaves the type of its error", async (client) => {
    const { revision } = await client.get("a");
    let terms = 0;
    const result = await client.election("a").lead(LONG, () => BigInt(++terms > 1 ? 7 : "secret"));
    assert.equal(result, 7n);
    assert.deepEqual(await valuesOfTerm(client, revision), ["failing: SyntaxError"]);
  });

  test("a failure leaves the program's own value", async (client) => {
    const { revision } = await client.get("a");
    let terms = 0;
    await client.election("a").lead({ ...LONG, restartAfterMs: 0 }, async (lease) => {
      await lease.setValue("own");
      assert(++terms > 1);
    });
    assert.deepEqual(await valuesOfTerm(client, revision), ["own"]);
  });

  test("a work that releases its lease ends the call, except after a revoke", async (client) => {
    let terms = 0;
    const result = client.election("a").lead(LONG, async (lease) => {
      await using held = lease;
      if (++terms > 1) return terms;
      await client.revoke("a", held.token);
      await until(() => held.ending.aborted);
      return "the revoked term";
    });
    assert.equal(await result, 2);
  });

  test("proclaim and resign act on the current term", async (client) => {
    const service = new Service(client.election("a"), { ...LONG, value: "1" });
    const { lease, finish } = await service.term(0);
    const { election } = service;
    assert.equal((await election.leader())?.value, "1");
    await election.proclaim("2");
    await assert.rejects(election.campaign(), UsageError);
    await assert.rejects(
      election.lead(() => {}),
      UsageError,
    );
    await election.resign();
    assert(lease.signal.aborted);
    assert.deepEqual([(await election.leader())?.value, ...service.health], ["2", true, true]);
    finish();
    (await service.term(1)).finish();
    await service.result;
  });
});
