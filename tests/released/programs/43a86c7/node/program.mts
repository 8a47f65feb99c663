// A program written against the Node.js client of release 43a86c7. Never change it.
// It names every export, method, option and field, and tsc checks their types.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import {
  type CallOptions,
  type Client,
  type ConnectOptions,
  type Election,
  type Leader,
  type Lease,
  type LeaseEvent,
  type LeaseGroup,
  LeaseLostError,
  type LeaseOptions,
  type LeaseState,
  type LockOptions,
  type OnceOptions,
  type OnceResult,
  type Problem,
  RefusedError,
  type Schemas,
  TenureError,
  UnavailableError,
  UnknownOutcomeError,
  UsageError,
  type WatchOptions,
  type Work,
  connect,
} from "tenure-client";

const PATIENCE = 60_000;
const call: CallOptions = { signal: AbortSignal.timeout(3 * PATIENCE) };
const terms: LeaseOptions = {
  ...call,
  ttlMs: 120_000,
  holder: "h",
  value: "1",
  timeoutMs: PATIENCE,
};

function variable(name: string): string {
  return process.env[name] ?? assert.fail(`${name} is not set`);
}

async function failure<T>(kind: new (...args: never[]) => T, result: Promise<unknown>): Promise<T> {
  const error = await result.then(() => undefined).catch((error: unknown) => error);
  assert.ok(error instanceof kind, `${String(error)} is no ${kind.name}`);
  return error;
}

async function locks(first: Client, other: Client): Promise<void> {
  const lease: Lease = await first.lock("a", terms);
  const fields: [string, string, bigint, number | undefined, boolean] = [
    lease.name,
    lease.holder,
    lease.token,
    lease.slot,
    lease.held,
  ];
  assert.deepEqual(fields, ["a", "h", 1n, undefined, true]);
  assert.ok(lease.remainingMs > 0 && lease.heldForMs > 0 && !lease.signal.aborted);
  await lease.setValue("2");
  const state: LeaseState = await other.get("a", call);
  assert.deepEqual([state.namespace, state.held?.token, state.held?.value], ["default", 1n, "2"]);
  const checked: Schemas["Checked"] = await other.check("a", lease.token, call);
  assert.equal(checked.holder, "h");
  const page: { leases: LeaseState[]; revision: bigint } = await other.list("a", call);
  assert.equal(page.leases.length, 1);

  assert.equal(await other.tryLock("a", { ttlMs: 120_000 }), null);
  const refused = await failure(RefusedError, other.lock("a", { timeoutMs: 0 }));
  const problem: Problem | undefined = refused.problem;
  assert.deepEqual([refused.name, refused.code, problem?.holder], ["RefusedError", "held", "h"]);
  assert.equal((await failure(UsageError, other.lock("a", { ttlMs: 1 }))).code, "bad_ttl");

  await lease.release();
  assert.equal(lease.held, false);
  const watches: WatchOptions[] = [
    { ...call, name: "a", after: state.revision },
    { ...call, prefix: "a", after: page.revision },
  ];
  for (const options of watches) {
    const events: AsyncGenerator<LeaseEvent, void> = other.watch(options);
    const { value: event } = await events.next();
    assert.ok(event && "ended" in event);
    assert.deepEqual([event.name, event.ended.token, event.ended.why], ["a", 1n, "released"]);
    await events.return();
  }

  await using next: Lease | null = await first.tryLock("b");
  assert.ok(next);
  assert.equal((await failure(RefusedError, next.transfer("absent"))).code, "not_waiting");
  const work: Work<bigint> = (held) => held.token;
  assert.ok((await first.withLock("w", work)) > next.token);
}

async function losses(first: Client): Promise<void> {
  const revoked = first.withLock("c", terms, async (lease) => {
    execFileSync(variable("TENURE_BIN"), ["revoke", "c", "--now", "--patience", "60s"]);
    await assert.rejects(lease.setValue("late"));
    assert.ok(lease.signal.reason instanceof LeaseLostError);
  });
  const lost = await failure(LeaseLostError, revoked);
  assert.deepEqual([lost.leaseName, lost.why, lost.token > 1n], ["c", "revoked", true]);
}

async function jobs(first: Client, other: Client): Promise<void> {
  const options: OnceOptions = { ...terms, periodMs: 3_600_000, countFailures: true };
  const ran: OnceResult<number> = await first.once("job", options, () => 7);
  assert.equal(ran.ran && ran.result, 7);
  assert.deepEqual(await other.once("job", options, () => 8), { ran: false });
}

async function poolsAndGroups(first: Client, other: Client): Promise<void> {
  const pool: LockOptions = { ...terms, slots: 2 };
  assert.equal((await first.lock("gpu", pool)).slot, 0);
  assert.equal((await other.lock("gpu", pool)).name, "gpu/1");

  const group: LeaseGroup = await first.lockAll(["y", "x"] as const, terms);
  const leases: readonly Lease[] = group.leases;
  assert.ok(group.held && !group.signal.aborted && leases.includes(group.get("x")));
  assert.equal(await other.tryLockAll(["z", "y"]), null);
  await group.release();
  await using next: LeaseGroup | null = await other.tryLockAll(["z", "y"], { ttlMs: 120_000 });
  assert.ok(next?.held);
}

async function elections(first: Client, other: Client): Promise<void> {
  const candidate: Election = first.election("leader");
  const observer = other.election(candidate.name);
  assert.equal(await observer.leader(call), null);
  const term: Lease = await candidate.campaign(terms);
  await candidate.proclaim("2");
  const leader: Leader = { holder: "h", token: term.token, value: "2" };
  assert.deepEqual(await observer.leader(), leader);
  const leaders: AsyncGenerator<Leader | null, void> = observer.observe(call);
  assert.deepEqual((await leaders.next()).value, leader);
  await candidate.resign();
  assert.equal((await leaders.next()).value, null);
  await leaders.return();
}

const options: ConnectOptions = {
  endpoints: [variable("TENURE_ENDPOINTS")],
  namespace: "default",
  holder: "h",
  credential: variable("TENURE_CREDENTIAL"),
  caFile: variable("TENURE_CA"),
  certFile: undefined,
  keyFile: undefined,
  requestTimeoutMs: PATIENCE,
};
{
  await using first: Client = await connect(options);
  const secureContext = createSecureContext({ ca: readFileSync(variable("TENURE_CA")) });
  const other = await connect({ secureContext, requestTimeoutMs: PATIENCE });
  for (const part of [locks, losses, jobs, poolsAndGroups, elections]) await part(first, other);
  await other.close();
  await failure(UsageError, other.get("a"));
}
for (const kind of [
  LeaseLostError,
  RefusedError,
  UnavailableError,
  UnknownOutcomeError,
  UsageError,
]) {
  assert.ok(kind.prototype instanceof TenureError);
}
console.log("passed");
