// Takes one lease, and runs a callback under it.

import { AsyncLocalStorage } from "node:async_hooks";
import { Claimant } from "./claimant.js";
import { LeaseLostError, isError, usageError } from "./errors.js";
import { Keeper } from "./keeper.js";
import { HeldLease, throwIfLost } from "./held.js";
import type { Lease, Work } from "./lease.js";
import type { Terms } from "./options.js";
import { checkPoolSize } from "./pool.js";
import type { Session } from "./session.js";

/** The leases of the callbacks that enclose the current task. */
const enclosing = new AsyncLocalStorage<Keeper[]>();

export async function lock(session: Session, name: string, terms: Terms): Promise<Keeper> {
  if (terms.timeoutMs !== 0 && !terms.independent) rejectNested(session, name, terms.slots);
  return withClaimant(session, [name], terms, async (claimant, signal) => {
    const keeper = new Keeper(claimant, await claimant.win(name, signal));
    if (terms.slots) void session.track(checkPoolSize(session, name, terms.slots));
    return keeper;
  });
}

/** Runs a lock call. Releases whatever it has won, except for the leases that it returns. */
export async function withClaimant<T>(
  session: Session,
  names: string[],
  terms: Terms,
  win: (claimant: Claimant, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  using scope = session.scope(terms.signal);
  const claimant = new Claimant(session, terms);
  const result = win(claimant, scope.signal);
  void session.track(result.catch(() => claimant.abandon(names, terms.signal?.aborted ?? false)));
  void session.track(Promise.allSettled([result]).then(() => claimant.releaseLateGrants()));
  return await result;
}

/** Runs `work`, and then gives up the lease. */
export async function runUnder<T>(keeper: Keeper, work: Work<T>): Promise<T> {
  let result: T;
  try {
    result = await enclose(keeper, work, new HeldLease(keeper));
  } catch (error) {
    await keeper.giveUp().catch(() => {}); // The callback's error takes precedence.
    throw unwrapLoss(error);
  }
  await keeper.giveUp().catch(throwIfLost);
  return result;
}

/** Node.js wraps the reason of an aborted signal in an AbortError. */
export function unwrapLoss(error: unknown): unknown {
  return isAbort(error) && error.cause instanceof LeaseLostError ? error.cause : error;
}

export function isAbort(error: unknown): error is Error {
  return isError(error) && error.name === "AbortError";
}

/** Calls `work`, so that lock calls inside it count as nested. */
export function enclose<T>(keeper: Keeper, work: Work<T>, lease: Lease): T | Promise<T> {
  const outer = enclosing.getStore()?.filter((other) => other.check()) ?? [];
  return enclosing.run([...outer, keeper], work, lease);
}

/** Whether the current task belongs to a job, or to the work of `lead`, of this client. */
export function isSupervised(session: Session): boolean {
  const keepers = enclosing.getStore() ?? [];
  return keepers.some((outer) => outer.claimant.session === session && !outer.releasesOnLoss);
}

/** Throws if the enclosing callbacks hold every lease that the call can get. */
export function rejectNested(session: Session, name: string, slots?: number): void {
  const held =
    enclosing.getStore()?.filter((outer) => outer.claimant.session === session && outer.check()) ??
    [];
  const wanted = slots ? Array.from({ length: slots }, (_, slot) => `${name}/${slot}`) : [name];
  if (wanted.every((one) => held.some((outer) => outer.grant.name === one))) {
    const fault = `this call already runs under lease "${wanted[0]}", and would wait for itself`;
    const remedy =
      "pass the lease on instead of locking it again. If the enclosing callback does not wait " +
      "for this call, as with the handler of a socket, set the option independent";
    throw usageError(`${fault}: ${remedy}`, "held");
  }
}
