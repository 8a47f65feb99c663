// Runs the callback of `withLock`. `close` treats it as a job: it cancels the callback, and releases
// nothing while the callback runs.

import { LeaseLostError } from "../errors.js";
import type { Work } from "../lease.js";
import { onAbort } from "../runtime/abort.js";
import { unwrapLoss } from "../runtime/thrown.js";
import { Cancellation } from "./cancellation.js";
import { HeldLease, throwIfLost } from "./held-lease.js";
import type { Keeper } from "./keeper.js";
import { enclose, isSupervised } from "./nesting.js";
import { noteThrownByWork } from "./not-acquired.js";
import type { Session } from "./session.js";
import { Watchdog } from "./watchdog.js";

/** Takes a lease, runs `work`, and then gives up the lease. */
export async function runUnder<T>(
  session: Session,
  take: () => Promise<Keeper>,
  work: Work<T>,
): Promise<T> {
  // A cancelled work may need a lock to clean up, and `close` waits for that work.
  const isCleanup = session.closingSignal().aborted && isSupervised(session);
  const closing = isCleanup ? session.open.signal : session.closingSignal();
  closing.throwIfAborted();
  const keeper = await take();
  let result: T;
  try {
    // The callback starts only once `close` knows of it, because it may call `close` at once.
    const callback = Promise.resolve().then(() => runCallback(keeper, closing, work));
    result = await session.supervise(callback);
  } catch (error) {
    noteThrownByWork(error);
    await keeper.giveUp().catch(() => {}); // The callback's error takes precedence.
    if (closing.aborted) await session.delayRejection();
    throw unwrapLoss(error);
  }
  await keeper.giveUp().catch(throwIfLost);
  return result;
}

async function runCallback<T>(keeper: Keeper, closing: AbortSignal, work: Work<T>): Promise<T> {
  closing.throwIfAborted();
  const { name, token } = keeper.grant;
  const cancellation = new Cancellation(keeper);
  const { ending } = cancellation;
  using listener = onAbort(closing, () =>
    cancellation.abort(new LeaseLostError(name, token, "closed")),
  );
  const lease = new HeldLease(keeper, cancellation, ending);
  try {
    if (cancellation.reason !== undefined) cancellation.throwIfAborted();
    using watchdog = new Watchdog(keeper, cancellation);
    const result = await enclose(keeper, work, lease);
    const { reason } = cancellation;
    if (!(reason instanceof LeaseLostError)) return result;
    // `close` puts no lease at risk, and a callback without a signal cannot have stopped early.
    if (reason.why === "closed" && !cancellation.hasSignal && !ending.hasSignal) return result;
    throw reason;
  } finally {
    keeper.releasesOnLoss = true;
    // Belief must end before `close` continues, which would count the lease as lost.
    keeper.giveUp().catch(() => {});
  }
}
