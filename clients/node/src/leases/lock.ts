// Takes one lease.

import type { Signal } from "../runtime/abort.js";
import { Scope } from "../runtime/scope.js";
import type { Terms } from "../settings/arguments.js";
import { Claimant } from "./claimant.js";
import { Keeper } from "./keeper.js";
import { rejectNested } from "./nesting.js";
import type { Session } from "./session.js";

export async function lock(session: Session, name: string, terms: Terms): Promise<Keeper> {
  if (terms.timeoutMs !== 0 && !terms.independent) rejectNested(session, name, terms.slots);
  return withClaimant(session, [name], terms, async (claimant, signal) => {
    return new Keeper(claimant, await claimant.win(name, signal));
  });
}

/** Runs a lock call. Releases whatever it has won, except for the leases that it returns. */
export async function withClaimant<T>(
  session: Session,
  names: string[],
  terms: Terms,
  win: (claimant: Claimant, signal: Signal) => Promise<T>,
): Promise<T> {
  // A waiter must not win the lease that a cancelled work releases. That work may still begin a
  // call to clean up.
  const closing = session.closingSignal();
  using scope = new Scope(terms.signal, closing.aborted ? session.open.signal : closing);
  const claimant = new Claimant(session, terms);
  const result = win(claimant, scope);
  void session.track(result.catch(() => claimant.abandon(names, terms.signal?.aborted ?? false)));
  void session.track(Promise.allSettled([result]).then(() => claimant.releaseLateGrants()));
  return await result;
}
