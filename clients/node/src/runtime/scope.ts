import { setMaxListeners } from "node:events";
import { type LightSignal, type Signal, onAbort } from "./abort.js";
import { now, sleepUntil, timers } from "./clock.js";

const DISPOSED = new Error("the operation has ended");

/**
 * Like an AbortController, and also aborts with any of its parents, and on disposal. It
 * leaves nothing behind on a long-lived parent.
 *
 * An AbortSignal is slow to create and to abort. The client's own functions therefore accept the
 * scope itself, and `signal` is created at its first read.
 */
export class Scope implements LightSignal {
  readonly onAbortCallbacks = new Set<() => void>();
  /** Undefined until the scope aborts. */
  reason: unknown;
  readonly #links: Disposable[] = [];
  #controller: AbortController | undefined;
  #check: (() => void) | undefined;

  constructor(...parents: (Signal | undefined)[]) {
    for (const parent of parents) {
      if (parent?.aborted) this.abort(parent.reason);
      if (!parent || this.aborted) continue;
      this.#links.push(onAbort(parent, () => this.abort(parent.reason)));
    }
  }

  get aborted(): boolean {
    this.#check?.();
    return this.reason !== undefined;
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  /** Whether `signal` has been read. */
  get hasSignal(): boolean {
    return this.#controller !== undefined;
  }

  get signal(): AbortSignal {
    if (this.#controller) return this.#controller.signal;
    this.#controller = new AbortController();
    const { signal } = this.#controller;
    setMaxListeners(Infinity, signal);
    if (this.reason !== undefined) this.#controller.abort(this.reason);
    // The first listener aborts the children, so that the program's listeners see a final state.
    else signal.addEventListener("abort", () => this.#runCallbacks());
    if (this.#check) this.checkOnRead(this.#check);
    return signal;
  }

  abort(reason: unknown = AbortSignal.abort().reason): void {
    if (this.reason !== undefined) return;
    this.reason = reason;
    for (const link of this.#links.splice(0)) link[Symbol.dispose]();
    if (this.#controller) this.#controller.abort(reason);
    else this.#runCallbacks();
  }

  #runCallbacks(): void {
    for (const callback of this.onAbortCallbacks) callback();
  }

  /** Aborts the scope after `ms`, unless the returned timer is disposed first. */
  limit(ms: number): Disposable {
    return timers.setTimeout(() => this.abort(new Error(`no response within ${ms} ms`)), ms);
  }

  /** Aborts the scope `ms` after `parent`, with its reason. */
  follow(parent: Signal | undefined, ms: number): this {
    if (!parent || this.aborted) return this;
    const abortLater = async (): Promise<void> => {
      if (ms > 0) await sleepUntil(now() + ms, this, { ref: false });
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
    this.#check = check;
    if (!this.hasSignal) return;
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
