// Limits how many schedules ask the cluster or start a run at once. Otherwise thousands would each
// take a marker, and the extends of those would leave no time to finish a run.

import { onAbort } from "./abort.js";
import { SCHEDULE_TURNS } from "./limits.js";

/** First come, first served. */
export class Turns {
  /** Each turn is the function that admits it. */
  readonly #active = new Set<() => void>();
  readonly #queue = new Set<() => void>();

  /** The turn lasts until the result is first disposed. */
  async take(signal: AbortSignal): Promise<Disposable> {
    signal.throwIfAborted();
    let admit!: () => void;
    const admitted = new Promise<void>((resolve) => (admit = resolve));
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
