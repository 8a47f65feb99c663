// The types that the program's work receives. They are interfaces, so that a test can fake them.

/** A function that runs under a lease. It must stop when `lease.signal` aborts. */
export type Work<T> = (lease: Lease) => T | Promise<T>;

/** A function that runs for the occurrence with this key. It must stop when `lease.signal` aborts. */
export type Job<T> = (lease: Lease, key: string) => T | Promise<T>;

export interface ReleaseOptions {
  /** Refuses every claim of the lease for this long: at most 366 days. */
  cooldownMs?: number;
}

/** A lease that this process has won. The client extends it until it is released or lost. */
export interface Lease extends AsyncDisposable {
  /** The name in Unicode NFC. For a slot of a pool, that is `POOL/SLOT`. */
  readonly name: string;
  readonly holder: string;
  /**
   * The fencing token, which is higher than that of every earlier grant. Show it to each protected
   * resource before the first read, and with every write.
   */
  readonly token: bigint;
  /** The number of the slot, if the lease belongs to a pool. */
  readonly slot: number | undefined;
  /**
   * Aborts when the lease can no longer be relied on. The reason is a `LeaseLostError`, or an
   * `AbortError` after a release. `aborted` and `throwIfAborted()` read the clock.
   *
   * For the work of a leader, job, shard or `withLock`, it also aborts while the lease is still
   * held: at a shutdown, a move, a revoke, a time limit, and the stop margin.
   */
  readonly signal: AbortSignal;
  /**
   * Aborts as soon as the client learns of a revoke, while the lease is still held. The reason is
   * then a `RefusedError` with the code `ending`. Otherwise it aborts with `signal`.
   */
  readonly ending: AbortSignal;
  /** Whether this process may act as the holder now. Once false, it stays false. */
  readonly held: boolean;
  /** How long the lease stays held if no further extend succeeds. */
  readonly remainingMs: number;
  /** The time since this process won the lease, or 0 if the lease has ended. */
  readonly heldForMs: number;

  /** Changes the text that readers of the lease see. */
  setValue(value: string): Promise<void>;

  /**
   * Aborts `signal`, and then releases the lease. Rejects with a `LeaseLostError` if the lease was
   * lost before. If the cluster does not respond, it rejects, and the release continues in the
   * background. If the cluster refuses the cooldown, it releases without one, and rejects. A second
   * call sends nothing, and has the outcome of the first.
   */
  release(options?: ReleaseOptions): Promise<void>;

  /**
   * Like `release`, but hands the lease to a holder that waits in its queue. If the cluster refuses
   * the transfer, the client releases the lease.
   */
  transfer(to: string): Promise<void>;

  /** Releases the lease. Rejects only if the lease was lost. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** Several leases that were all held at one instant. */
export interface LeaseGroup extends AsyncDisposable {
  readonly leases: readonly Lease[];
  /** Aborts when the first of the leases ends. The others stay held until `release`. */
  readonly signal: AbortSignal;
  /** Aborts with the first `ending` of the leases. */
  readonly ending: AbortSignal;
  /** Whether all leases are held now. */
  readonly held: boolean;

  /** The lease for one of the names of the lock call. */
  get(name: string): Lease;

  /** Releases all leases, as `Lease.release` does. A loss takes precedence over other errors. */
  release(): Promise<void>;

  /** Releases all leases. Rejects only if one was lost. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** A `Job` that also gets the scheduled time of its occurrence. */
export type ScheduledJob = (lease: Lease, key: string, scheduledAt: Date) => unknown;

/** The lease of one shard, which the work of `shards` gets. */
export interface Shard extends Lease {
  /** The number of the shard, from 0 to `count - 1`. */
  readonly slot: number;
}
