import { setMaxListeners } from "node:events";
import { onAbort } from "./abort.js";
import { now, sleepUntil, timers } from "./clock.js";

const DISPOSED = new Error("the operation has ended");

/**
 * An AbortController that also aborts with any of its parents, and on disposal. Unlike
 * `AbortSignal.any` in Node.js 20, it leaves nothing behind on a long-lived parent.
 */
export class Scope extends AbortController {
  readonly #links: Disposable[] = [];

  constructor(...parents: (AbortSignal | undefined)[]) {
    super();
    setMaxListeners(Infinity, this.signal);
    for (const parent of parents) {
      if (parent?.aborted) this.abort(parent.reason);
      if (!parent || this.signal.aborted) continue;
      this.#links.push(onAbort(parent, () => this.abort(parent.reason)));
    }
  }

  override abort(reason?: unknown): void {
    for (const link of this.#links.splice(0)) link[Symbol.dispose]();
    super.abort(reason);
  }

  /** Aborts the scope after `ms`, unless the returned timer is disposed first. */
  limit(ms: number): Disposable {
    return timers.setTimeout(() => this.abort(new Error(`no response within ${ms} ms`)), ms);
  }

  /** Aborts the scope `ms` after `parent`, with its reason. */
  follow(parent: AbortSignal | undefined, ms: number): this {
    if (!parent || this.signal.aborted) return this;
    const abortLater = async (): Promise<void> => {
      if (ms > 0) await sleepUntil(now() + ms, this.signal, { ref: false });
      this.abort(parent.reason);
    };
    if (parent.aborted) void abortLater();
    else this.#links.push(onAbort(parent, () => void abortLater()));
    return this;
  }

  /**
   * Calls `check` whenever the program asks the signal whether it is aborted. A timer alone is not
   * enough: after a pause or a blocked event loop, the program can run before the timer does.
   */
  checkOnRead(check: () => void): void {
    for (const key of ["aborted", "throwIfAborted"]) {
      Object.defineProperty(this.signal, key, {
        get: (): unknown => {
          check();
          return Reflect.get(AbortSignal.prototype, key, this.signal);
        },
      });
    }
  }

  [Symbol.dispose](): void {
    this.abort(DISPOSED);
  }
}
