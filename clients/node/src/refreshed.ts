// Node.js reads files and resolves names on the four threads of libuv, which the program's own work
// can occupy for any time. A connection therefore never depends on such a read.

import { settledWithin } from "./clock.js";
import { REFRESH_WAIT } from "./limits.js";

/** A value that each use loads again, with the last good one as a fallback. */
export class Refreshed<T> {
  #value: T | undefined;
  /** The only load in progress, so that a file system that hangs does not collect more. */
  #load: Promise<T> | undefined;
  /** Resolves when that load has ended, or is overdue. */
  #wait: Promise<void> | undefined;

  constructor(
    initial: T | undefined,
    private readonly load: () => Promise<T>,
  ) {
    this.#value = initial;
  }

  /** Waits only briefly for a new value, unless there is no earlier one. */
  async get(): Promise<T> {
    const load = this.refresh();
    await (this.#wait ??= settledWithin(load, REFRESH_WAIT));
    return this.#value ?? load;
  }

  /** Starts a load, unless one is in progress. A late result serves the next use. */
  refresh(): Promise<T> {
    return (this.#load ??= this.load()
      .then((value) => (this.#value = value))
      .finally(() => (this.#load = this.#wait = undefined)));
  }
}
