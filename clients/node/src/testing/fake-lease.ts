import { LeaseLostError, RefusedError } from "../errors.js";
import type { Lease, ReleaseOptions, Shard } from "../lease.js";

type Fields = Partial<Pick<Lease, "name" | "holder" | "token" | "slot">>;

/**
 * A lease without a server, for the work of a leader, job or lock. It is held until the test calls
 * `lose`, or the work releases it.
 */
export class FakeLease implements Lease {
  readonly name: string;
  readonly holder: string;
  readonly token: bigint;
  readonly slot: number | undefined;
  readonly signal: AbortSignal;
  readonly ending: AbortSignal;
  /** The argument of the latest `setValue`. */
  value: string | undefined;
  /** The options of `release`, or the successor of `transfer`, once the work has called either. */
  released: (ReleaseOptions & { to?: string }) | undefined;
  /** Why the lease has ended, if it has. */
  private endReason: Error | undefined;
  private readonly controllers = { signal: new AbortController(), ending: new AbortController() };

  constructor({ name = "lease", holder = "holder", token = BigInt(1), slot }: Fields = {}) {
    this.name = name;
    this.holder = holder;
    this.token = token;
    this.slot = slot;
    this.signal = this.controllers.signal.signal;
    this.ending = this.controllers.ending.signal;
  }

  get held(): boolean {
    return !this.endReason;
  }

  get remainingMs(): number {
    return this.held ? 15_000 : 0;
  }

  get heldForMs(): number {
    return this.held ? 1 : 0;
  }

  /** Aborts `ending` and `signal`, which asks the work to stop. The lease stays held. */
  revoke(): void {
    const message = `lease "${this.name}" was revoked`;
    const problem = { code: "ending", message } as const;
    this.controllers.signal.abort(new LeaseLostError(this.name, this.token, problem));
    this.controllers.ending.abort(new RefusedError(message, problem));
  }

  /** Ends the lease with a `LeaseLostError`. */
  lose(): void {
    const message = "the test has ended the lease";
    this.end(new LeaseLostError(this.name, this.token, { code: "lost", message }));
  }

  setValue(value: string): Promise<void> {
    if (this.endReason) return Promise.reject(this.endReason);
    this.value = value;
    return Promise.resolve();
  }

  release(options: ReleaseOptions = {}): Promise<void> {
    if (this.endReason instanceof LeaseLostError) return Promise.reject(this.endReason);
    this.released ??= options;
    this.end(new DOMException(`lease "${this.name}" was released`, "AbortError"));
    return Promise.resolve();
  }

  async transfer(to: string): Promise<void> {
    if (this.endReason) throw this.endReason;
    this.released = { to };
    await this.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  private end(reason: Error): void {
    this.endReason ??= reason;
    this.controllers.signal.abort(reason);
    this.controllers.ending.abort(reason);
  }
}

/** A `FakeLease` for the work of `shards`. Its default slot is 0. */
export class FakeShard extends FakeLease implements Shard {
  declare readonly slot: number;

  constructor({ slot = 0, name = `shards/${slot}`, ...fields }: Fields = {}) {
    super({ ...fields, name, slot });
  }
}
