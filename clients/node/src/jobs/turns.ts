// Limits how many schedules ask the cluster or start a run at once. Otherwise thousands would each
// take a marker, and the extends of those would leave no time to finish a run.

import type { Session } from "../leases/session.js";
import { onAbort } from "../runtime/abort.js";
import { SCHEDULE_TURNS } from "../runtime/limits.js";

const turnsBySession = new WeakMap<Session, Turns>();

/** The turns that all schedules of one client share. */
export function turnsOf(session: Session): Turns {
  const turns = turnsBySession.get(session) ?? new Turns();
  turnsBySession.set(session, turns);
  return turns;
}

/** First come, first served. */
class Turns {
  /** Each turn is the function that admits it. */
  readonly #active = new Set<() => void>();
  readonly #queue = new Set<() => void>();

  /** The turn lasts until the result is first disposed. */
  async take(signal: AbortSignal): Promise<Disposable> {
    signal.throwIfAborted();
    const { promise: admitted, resolve: admit } = Promise.withResolvers<void>();
    const end = (): void => {
      this.#queue.delete(admit);
      this.#active.delete(admit);
      this.#admitNext();
    };
    using listener = onAbort(signal, admit);
    this.#queue.add(admit);
    this.#admitNext();
    await admitted;
    if (signal.aborted) end();
    signal.throwIfAborted();
    return { [Symbol.dispose]: end };
  }

  #admitNext(): void {
    const [next] = this.#queue;
    if (!next || this.#active.size >= SCHEDULE_TURNS) return;
    this.#queue.delete(next);
    this.#active.add(next);
    next();
  }
}
