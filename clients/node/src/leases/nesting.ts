// Tracks which callbacks under a lease enclose the current task.

import { AsyncLocalStorage } from "node:async_hooks";
import { usageError } from "../errors.js";
import type { Lease, Work } from "../lease.js";
import type { Terms } from "../settings/arguments.js";

/** What this module reads of a `Keeper`. It only compares sessions, so they can be any object. */
interface EnclosingLease {
  readonly grant: { name: string };
  readonly claimant: { session: object; terms: Terms };
  /** False while a work runs under the lease. */
  readonly releasesOnLoss: boolean;
  /** Whether the lease is held. */
  check(): boolean;
}

const enclosing = new AsyncLocalStorage<EnclosingLease[]>();

/** Calls `work`, so that lock calls inside it count as nested. */
export function enclose<T>(keeper: EnclosingLease, work: Work<T>, lease: Lease): T | Promise<T> {
  const outer = enclosing.getStore()?.filter((other) => other.check()) ?? [];
  return enclosing.run([...outer, keeper], work, lease);
}

/** The leases of this client's works that enclose the current task, and still run. */
function supervisors(session: object): EnclosingLease[] {
  const keepers = enclosing.getStore() ?? [];
  return keepers.filter((outer) => outer.claimant.session === session && !outer.releasesOnLoss);
}

/** Whether the current task belongs to a work of this client, for which `close` waits. */
export function isSupervised(session: object): boolean {
  return supervisors(session).length > 0;
}

/** The `finishWithinMs` of the job that encloses the current task, or 0. */
export function finishTime(session: object): number {
  return Math.max(
    0,
    ...supervisors(session).map(({ claimant }) => claimant.terms.finishWithinMs ?? 0),
  );
}

/** Throws if the enclosing callbacks hold every lease that the call can get. */
export function rejectNested(session: object, name: string, slots?: number): void {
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
