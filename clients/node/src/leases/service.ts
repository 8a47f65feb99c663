// What `lead`, `shards` and `schedule` share: they run for a service's whole life.

import { hasCode, isTransient } from "../connections/problems.js";
import { RefusedError } from "../errors.js";
import { Scope } from "../runtime/scope.js";
import type { Session } from "./session.js";

export const SERVICE_OPTIONS = [
  "ttlMs",
  "holder",
  "value",
  "signal",
  "independent",
  "stopMarginMs",
];

/** Runs `loop` with a signal that aborts with the caller's, or when `close` begins. */
export async function untilShutdown<T>(
  session: Session,
  call: string,
  signal: AbortSignal | undefined,
  loop: (shutdown: AbortSignal) => Promise<T>,
  finishWithinMs?: number,
): Promise<T | undefined> {
  session.open.signal.throwIfAborted();
  using shutdown = new Scope();
  const shutDown = (): void =>
    shutdown.abort(new DOMException(`${call} is shutting down`, "AbortError"));
  // The caller's reason can be any value, but the work gets an AbortError.
  using caller = new Scope(signal, session.closing.signal);
  if (caller.signal.aborted) return undefined;
  caller.signal.addEventListener("abort", shutDown);
  return await session.supervise(loop(shutdown.signal), finishWithinMs);
}

/** Whether waiting can cure this error. */
export function canOutlast(session: Session, error: unknown): boolean {
  if (!(error instanceof RefusedError)) return isTransient(error);
  // One member with a wrong clock can reject a valid credential.
  if (error.code === "unauthenticated") return !session.cluster.isLockedOut;
  return !hasCode(error.problem, "forbidden", "version");
}
