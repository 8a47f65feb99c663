import { exactNow } from "./clock.js";

/** Lets many callers share one read, if it is recent enough for each. One read runs at a time. */
export class SharedRead<T> {
  /** The last successful read. */
  #last: { began: number; result: T } | undefined;
  /** Resolves when all earlier callers have their result. */
  #turn: Promise<unknown> = Promise.resolve();

  /** Returns the result of a read that began after `instant`. All callers pass the same read. */
  after(instant: number, read: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(async () => {
      const began = exactNow();
      if (!this.#last || this.#last.began <= instant) this.#last = { began, result: await read() };
      return this.#last.result;
    });
    this.#turn = result.catch(() => {});
    return result;
  }
}
