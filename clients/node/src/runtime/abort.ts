/** The side of a `Scope` that stands in for an AbortSignal. */
export interface LightSignal extends Pick<AbortSignal, "aborted" | "reason" | "throwIfAborted"> {
  /** Called at the abort. Only for `onAbort`. */
  readonly onAbortCallbacks: Set<() => void>;
}

export type Signal = AbortSignal | LightSignal;

/** The callbacks of `onAbort`. A signal has the listener `runCallbacks` while its set is not empty. */
const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

function runCallbacks(this: AbortSignal): void {
  for (const callback of callbacks.get(this) ?? []) callback();
}

/**
 * Calls `callback` when `signal` aborts, unless the result is disposed first. Thousands of calls can
 * share a signal, and `addEventListener` would scan all their listeners each time.
 */
export function onAbort(signal: Signal, callback: () => void): Disposable {
  if ("onAbortCallbacks" in signal) {
    signal.onAbortCallbacks.add(callback);
    return { [Symbol.dispose]: () => signal.onAbortCallbacks.delete(callback) };
  }
  const set = callbacks.get(signal) ?? new Set();
  if (set.size === 0) {
    callbacks.set(signal, set);
    signal.addEventListener("abort", runCallbacks);
  }
  set.add(callback);
  return {
    [Symbol.dispose]: () => {
      set.delete(callback);
      if (set.size === 0) signal.removeEventListener("abort", runCallbacks);
    },
  };
}

/** Has the outcome of `step`, or rejects when `signal` aborts. The step then continues. */
export async function untilAborted<T>(step: Promise<T>, signal: Signal): Promise<T> {
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  using listener = onAbort(signal, () => reject(signal.reason));
  step.then(resolve, reject);
  return await promise;
}
