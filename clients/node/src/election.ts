import { isDeepStrictEqual } from "node:util";
import { now, sleepUntil } from "./clock.js";
import { UsageError, hasCode, isTransient, problemOf } from "./errors.js";
import { Lease } from "./lease.js";
import { BACKOFF_MIN } from "./limits.js";
import { lock } from "./lock.js";
import { type CallOptions, type LeaseOptions, parseTerms } from "./options.js";
import type { Session } from "./session.js";
import { watch } from "./watch.js";
import type { LeaseState } from "./wire.js";

export interface Leader {
  holder: string;
  token: bigint;
  value: string;
}

/** A candidate or observer in the election for a lease. */
export class Election {
  readonly #session: Session;
  /** The latest term, until `resign`. */
  #lease: Lease | undefined;
  #isCampaigning = false;

  constructor(
    session: Session,
    readonly name: string,
  ) {
    this.#session = session;
  }

  /**
   * Waits until this candidate leads, and publishes `options.value`, such as its address. The term
   * ends with the signal of the returned lease. A candidate that already leads keeps its lease.
   */
  async campaign(options: LeaseOptions = {}): Promise<Lease> {
    const terms = parseTerms(options, this.#session.holder);
    const current = this.#lease;
    if (current?.held) {
      if (terms.value !== undefined) await current.setValue(terms.value);
      return current;
    }
    if (this.#isCampaigning) {
      throw new UsageError(
        `a campaign for "${this.name}" is in progress: use one Election for each candidate`,
      );
    }
    this.#isCampaigning = true;
    try {
      return (this.#lease = new Lease(await lock(this.#session, this.name, terms)));
    } finally {
      this.#isCampaigning = false;
    }
  }

  /** Publishes a new value without an election. */
  async proclaim(value: string): Promise<void> {
    if (!this.#lease)
      throw new UsageError(`this candidate does not lead "${this.name}": campaign first`);
    await this.#lease.setValue(value);
  }

  /**
   * Ends this candidate's term, as `Lease.release` does. Without a term, it does nothing. To
   * withdraw a campaign that still waits, abort its signal.
   */
  async resign(): Promise<void> {
    const lease = this.#lease;
    this.#lease = undefined;
    await lease?.release();
  }

  /** The current leader, or null. */
  async leader({ signal }: CallOptions = {}): Promise<Leader | null> {
    using scope = this.#session.scope(signal);
    return leaderOf(await this.#session.get(this.name, scope.signal));
  }

  /**
   * Yields the current leader, and then each new leader or value; null means that there is none.
   * It may skip intermediate states. It continues through outages of the cluster.
   */
  async *observe({ signal }: CallOptions = {}): AsyncGenerator<Leader | null, void> {
    using scope = this.#session.scope(signal);
    let last: Leader | null | undefined;
    for (;;) {
      try {
        for await (const leader of this.#follow(scope.signal)) {
          if (!isDeepStrictEqual(leader, last)) yield (last = leader);
        }
      } catch (error) {
        scope.signal.throwIfAborted();
        if (!isTransient(error) && !hasCode(problemOf(error), "compacted", "index_ahead"))
          throw error;
        await sleepUntil(now() + BACKOFF_MIN, scope.signal);
      }
    }
  }

  /** Reads the leader now and after each change. */
  async *#follow(signal: AbortSignal): AsyncGenerator<Leader | null> {
    let state = await this.#session.get(this.name, signal);
    yield leaderOf(state);
    for await (const event of watch(this.#session, {
      name: this.name,
      after: state.revision,
      signal,
    })) {
      if (event.revision <= state.revision) continue;
      state = await this.#session.get(this.name, signal);
      yield leaderOf(state);
    }
  }
}

/** Ignores an unconfirmed grant, whose holder may have died in the queue. */
function leaderOf({ held }: LeaseState): Leader | null {
  return held?.confirmed
    ? { holder: held.holder.normalize(), token: held.token, value: held.value ?? "" }
    : null;
}
