import { Call } from "./call.js";
import { now } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { UsageError } from "./errors.js";
import { Scope } from "./scope.js";
import type { LeaseState } from "./wire.js";

/** The state that the calls and leases of one client share. */
export class Session {
  /** Aborts when `close` begins. */
  readonly open = new Scope();
  /** Aborts when `close` stops waiting for releases. */
  readonly cleanup = new Scope();
  /** Pools whose size a warning has reported. */
  readonly warnedPools = new Set<string>();
  readonly #tasks = new Set<Promise<unknown>>();

  constructor(
    readonly cluster: Cluster,
    readonly namespace: string,
    readonly holder: string,
    readonly timeoutMs: number,
  ) {}

  deadline(): number {
    return now() + this.timeoutMs;
  }

  /** A scope that aborts with the caller's signal, or when the client closes. */
  scope(signal?: AbortSignal): Scope {
    return new Scope(signal, this.open.signal);
  }

  /** Makes `close` wait for a task. A rejection of the task counts as handled. */
  track<T>(task: Promise<T>): Promise<T> {
    const forget = (): boolean => this.#tasks.delete(task);
    this.#tasks.add(task);
    task.then(forget, forget);
    return task;
  }

  async read<T>(path: string, signal: AbortSignal, deadline = this.deadline()): Promise<T> {
    const call = new Call(this.cluster, { read: path, deadline });
    return (await call.run<T>(signal)).response;
  }

  get(name: string, signal: AbortSignal, deadline?: number): Promise<LeaseState> {
    return this.read(
      `/v1/leases/${encodeURIComponent(this.namespace)}/${encodeURIComponent(name)}`,
      signal,
      deadline,
    );
  }

  async close(): Promise<void> {
    this.open.abort(new UsageError("the client is closed: connect again"));
    using timer = this.cleanup.limit(this.timeoutMs);
    while (this.#tasks.size > 0) await Promise.allSettled(this.#tasks);
    for (const member of this.cluster.members) member.closeIdleConnections();
  }
}
