import { usageError } from "../errors.js";
import type { Lease, LeaseGroup } from "../lease.js";
import { now } from "../runtime/clock.js";
import { GROUP_MAX, WAIT_SLACK } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { type Terms, parseName } from "../settings/arguments.js";
import { canRetry } from "./claimant.js";
import { HeldLease, throwIfLost } from "./held-lease.js";
import { Keeper } from "./keeper.js";
import { lock, withClaimant } from "./lock.js";
import type { Session } from "./session.js";

class HeldGroup implements LeaseGroup {
  readonly signal: AbortSignal;
  readonly ending: AbortSignal;

  constructor(readonly leases: readonly Lease[]) {
    const firstOf = (key: "signal" | "ending"): AbortSignal => {
      const scope = new Scope(...leases.map((lease) => lease[key]));
      scope.checkOnRead(() => this.held);
      return scope.signal;
    };
    this.signal = firstOf("signal");
    this.ending = firstOf("ending");
  }

  get held(): boolean {
    return this.leases.every((lease) => lease.held);
  }

  get(name: string): Lease {
    const lease = this.leases.find((one) => one.name === parseName("name", name));
    if (lease) return lease;
    throw usageError(
      `the group has no lease "${name}", only ${this.leases.map((one) => one.name).join(", ")}`,
    );
  }

  async release(): Promise<void> {
    const results = await Promise.allSettled(this.leases.map((lease) => lease.release()));
    const failures = results.filter((result) => result.status === "rejected");
    for (const failure of failures) throwIfLost(failure.reason);
    if (failures[0]) throw failures[0].reason;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release().catch(throwIfLost);
  }
}

export async function lockAll(
  session: Session,
  names: readonly string[],
  terms: Terms,
): Promise<LeaseGroup> {
  const sorted = parseNames(names);
  let keepers = sorted.length > 1 ? await claimTogether(session, sorted, terms) : undefined;
  while (!keepers) keepers = await lockInOrder(session, sorted, terms);
  return new HeldGroup(keepers.map((keeper) => new HeldLease(keeper)));
}

/** Sorts by UTF-8 bytes, as all clients do. The default order of JavaScript could deadlock. */
function parseNames(names: unknown): string[] {
  if (!Array.isArray(names) || names.length < 1 || names.length > GROUP_MAX) {
    const found = Array.isArray(names) ? names.length : typeof names;
    throw usageError(`expected an array of 1 to ${GROUP_MAX} names, but got ${found}`);
  }
  const sorted = names
    .map((name) => parseName("name", name))
    .sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  const repeated = sorted.find((name, i) => name === sorted[i + 1]);
  if (repeated) throw usageError(`lease "${repeated}" is named twice: list each lease once`);
  return sorted;
}

/** Returns undefined if the caller must wait for the leases one by one. */
async function claimTogether(
  session: Session,
  names: string[],
  terms: Terms,
): Promise<Keeper[] | undefined> {
  try {
    return await withClaimant(session, names, terms, async (claimant, signal) =>
      (await claimant.winAll(names, signal)).map((belief) => new Keeper(claimant, belief)),
    );
  } catch (error) {
    const hasTime = terms.timeoutMs !== 0 && now() < terms.waitEnd + WAIT_SLACK;
    if (hasTime && canRetry(error)) return undefined;
    throw error;
  }
}

/** Returns undefined if a lease was lost during the wait for a later one. */
async function lockInOrder(
  session: Session,
  names: string[],
  terms: Terms,
): Promise<Keeper[] | undefined> {
  const keepers: Keeper[] = [];
  let isComplete = false;
  try {
    for (const name of names) {
      using scope = new Scope(terms.signal, ...keepers.map((keeper) => keeper.scope.signal));
      const isUnderway = keepers.length > 0;
      keepers.push(await lock(session, name, { ...terms, isUnderway, signal: scope.signal }));
    }
    isComplete = !keepers.some((keeper) => keeper.isEnding);
  } catch (error) {
    if (keepers.every((keeper) => keeper.check())) throw error;
  } finally {
    if (!isComplete) await Promise.allSettled(keepers.map((keeper) => keeper.giveUp()));
  }
  return isComplete ? keepers : undefined;
}
