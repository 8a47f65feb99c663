import { Leadership } from "./elections/leadership.js";
import { leaderOf, observe } from "./elections/observer.js";
import { UsageError } from "./errors.js";
import type { Lease, Work } from "./lease.js";
import { HeldLease } from "./leases/held-lease.js";
import { lock } from "./leases/lock.js";
import type { Session } from "./leases/session.js";
import type { CallOptions, LeadOptions, LeaseOptions } from "./options.js";
import type { Health, Leader } from "./results.js";
import { parseTerms } from "./settings/arguments.js";

/** A candidate or observer in the election for a lease. */
export class Election {
  /** The latest term of `campaign`, until `resign`. */
  private lease: Lease | undefined;
  /** The latest call of `lead`. */
  private leadership: Leadership | undefined;
  /** Whether a campaign waits, or `lead` runs. */
  private isBusy = false;

  /** @internal */
  constructor(
    private readonly session: Session,
    readonly name: string,
  ) {}

  /**
   * Leads for a service's whole life. It campaigns, and runs `work` in each term. At a revoke, the
   * stop margin or a loss, it aborts `lease.signal`, waits for the work to end, and campaigns again.
   * If the work fails, it logs the error, releases, and campaigns again after `restartAfterMs`.
   *
   * `options.signal` and `client.close()` shut it down: it aborts `lease.signal`, waits for the
   * work, releases, and returns undefined. If a work without `everyMs` returns by itself, the call
   * releases, and returns that result. It rejects only with errors that waiting cannot cure.
   */
  lead<T>(
    ...args: [work: Work<T>] | [options: LeadOptions, work: Work<T>]
  ): Promise<T | undefined> {
    const [options, work] = args.length === 1 ? [{}, args[0]] : args;
    return this.session.call(() =>
      this.occupy(() =>
        (this.leadership = new Leadership(this.session, this.name)).run(options, work),
      ),
    );
  }

  /**
   * Reports on `lead` for a liveness probe, without a request. A follower is healthy, also while
   * the cluster is down, because a restart would not help.
   */
  health(): Health {
    const idle = { healthy: true, leading: false, reason: "lead has not started" };
    const connected = this.session.cluster.isConnected && !this.session.open.signal.aborted;
    return { ...(this.leadership?.health() ?? idle), connected };
  }

  /**
   * Waits until this candidate leads, and publishes `options.value`, such as its address. The term
   * ends with the signal of the returned lease. A candidate that already leads keeps its lease.
   *
   * Prefer `lead`, which also campaigns again after a loss.
   */
  campaign(options: LeaseOptions = {}): Promise<Lease> {
    return this.session.call(async () => {
      const terms = { ...parseTerms(options), standby: true };
      const current = this.lease;
      if (current?.held) {
        if (terms.value !== undefined) await current.setValue(terms.value);
        return current;
      }
      return this.occupy(
        async () => (this.lease = new HeldLease(await lock(this.session, this.name, terms))),
      );
    });
  }

  /** Publishes a new value without an election. */
  async proclaim(value: string): Promise<void> {
    const lease = this.leadership?.term?.lease ?? this.lease;
    if (!lease)
      throw new UsageError(
        `this candidate does not lead "${this.name}": call this inside the work of lead`,
      );
    await lease.setValue(value);
  }

  /**
   * Ends this candidate's term, as `Lease.release` does. Without a term, it does nothing. To
   * withdraw a campaign that still waits, abort its signal. During `lead`, it only cancels the
   * work: `lead` then releases, and campaigns again.
   */
  async resign(): Promise<void> {
    this.leadership?.term?.cancel(new DOMException("the candidate has resigned", "AbortError"));
    const lease = this.lease;
    this.lease = undefined;
    await lease?.release();
  }

  /** The current leader, or null. */
  leader(options: CallOptions = {}): Promise<Leader | null> {
    return this.session.callInScope(
      async (signal) => leaderOf(await this.session.get(this.name, signal)),
      options,
    );
  }

  /**
   * Yields the current leader, and then each new leader or value; null means that there is none.
   * It may skip intermediate states. It continues through outages of the cluster.
   */
  observe({ signal }: CallOptions = {}): AsyncGenerator<Leader | null, void> {
    return this.session.stream(observe(this.session, this.name, signal));
  }

  /** Runs the only campaign of this candidate. */
  private async occupy<T>(campaign: () => Promise<T>): Promise<T> {
    if (this.isBusy || this.lease?.held) {
      throw new UsageError(
        `a campaign or term for "${this.name}" is in progress: use one Election for each candidate`,
      );
    }
    this.isBusy = true;
    try {
      return await campaign();
    } finally {
      this.isBusy = false;
    }
  }
}
