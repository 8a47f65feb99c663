// Node.js reads files and resolves names on the four threads of libuv, which the program's own work
// can occupy for any time. A connection therefore never depends on such a read.

import { now, settledWithin } from "../runtime/clock.js";
import { REFRESH_WAIT, RELOAD_WAIT } from "../runtime/limits.js";

/** A value that each use loads again, with the last good one as a fallback. */
export class Refreshed<T> {
  #value: T | undefined;
  /** The only load in progress, so that a file system that hangs does not collect more. */
  #load: Promise<T> | undefined;
  /** Resolves when that load has ended, or is overdue. */
  #wait: Promise<void> | undefined;
  /** When the latest load began. */
  #loadedAt = -Infinity;

  constructor(
    initial: T | undefined,
    private readonly load: () => Promise<T>,
  ) {
    this.#value = initial;
  }

  /** A value that never changes. */
  static of<T>(value: T): Refreshed<T> {
    return new Refreshed(value, () => Promise.resolve(value));
  }

  /** The last good value. */
  get latest(): T | undefined {
    return this.#value;
  }

  /** Loads the value if it is `ageMax` old. Waits only briefly, unless there is no earlier one. */
  async get(ageMax = 0): Promise<T> {
    if (this.#value && now() - this.#loadedAt < ageMax) return this.#value;
    const load = this.refresh();
    await (this.#wait ??= settledWithin(load, REFRESH_WAIT));
    return this.#value ?? load;
  }

  /** Like `get`, but waits longer, and for a load that begins after this call. */
  async reload(): Promise<T> {
    const load = Promise.allSettled([this.#load]).then(() => this.refresh());
    await settledWithin(load, RELOAD_WAIT);
    return this.#value ?? load;
  }

  /** Starts a load, unless one is in progress. A late result serves the next use. */
  refresh(): Promise<T> {
    if (!this.#load) this.#loadedAt = now();
    return (this.#load ??= this.load()
      .then((value) => (this.#value = value))
      .finally(() => (this.#load = this.#wait = undefined)));
  }
}
