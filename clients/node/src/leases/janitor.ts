import type { Attempt } from "../connections/attempt.js";
import type { Cluster } from "../connections/cluster.js";
import { refusalOf } from "../connections/problems.js";
import { now, sleepUntil } from "../runtime/clock.js";
import {
  BACKOFF_MIN,
  CLEANUPS_MAX,
  CONNECT_TIMEOUT,
  HEDGE_DELAY_MAX,
  LISTENERS_MAX,
  LISTEN_MAX,
} from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";

/**
 * Runs the background work that failed calls leave behind. It uses a bounded number of connections,
 * however many calls fail during an outage.
 */
export class Janitor {
  /** The calls that `insist` repeats now: at most `CLEANUPS_MAX`. */
  #running = 0;
  /** Starts each of the calls that wait for their turn. */
  readonly #turns: (() => void)[] = [];
  /** The overdue requests that are still open: at most `LISTENERS_MAX` at each member. */
  readonly #listeners = new Set<Attempt>();

  /** `open` aborts when the client begins to close, and `cleanup` when it stops waiting. */
  constructor(
    private readonly cluster: Cluster,
    private readonly open: AbortSignal,
    private readonly cleanup: AbortSignal,
  ) {}

  /** Repeats a call until the cluster has decided it or is replaced, or the client has closed. */
  async insist<T>(call: () => Promise<T>): Promise<T | undefined> {
    if (this.#running < CLEANUPS_MAX) this.#running += 1;
    else await new Promise<void>((start) => this.#turns.push(start));
    try {
      while (!this.cluster.otherCluster()) {
        try {
          return await call();
        } catch (error) {
          if (refusalOf(error)) break;
        }
        if (!(await this.#pause())) break;
      }
      return undefined;
    } finally {
      const next = this.#turns.shift();
      if (next) next();
      else this.#running -= 1;
    }
  }

  /**
   * Waits for the late response to an attempt, and closes the attempt if none comes. A stalled member
   * can still execute a closed attempt when it resumes. If there is no room to keep the attempt open,
   * the end of another one at that member is the sign of that.
   */
  async listen(attempt: Attempt): Promise<void> {
    using scope = new Scope(this.open);
    void attempt.ended.then(() => scope.abort());
    const isOverdue = await sleepUntil(attempt.notAfter, scope.signal, { ref: false });
    const others = [...this.#listeners].filter(({ member }) => member === attempt.member);
    if (isOverdue && others.length < LISTENERS_MAX) {
      this.#listeners.add(attempt);
      await sleepUntil(now() + LISTEN_MAX, scope.signal, { ref: false });
      this.#listeners.delete(attempt);
    } else if (isOverdue) {
      attempt.close();
      await Promise.race(others.map(({ ended }) => ended));
    }
    if (!isOverdue && attempt.endedAt === undefined) {
      // The client closes. Its read of the lease can overtake the claim, but this response cannot.
      using grace = new Scope(this.cleanup);
      void attempt.ended.then(() => grace.abort());
      await sleepUntil(now() + HEDGE_DELAY_MAX, grace.signal);
    }
    if (attempt.endedAt === undefined) attempt.close();
    await attempt.ended;
  }

  /**
   * Waits between two calls, and returns false if the client has closed. The process must be able to
   * end then. A dial keeps it alive, and can outlast its call and a probe.
   */
  async #pause(): Promise<boolean> {
    const end = now() + 3 * CONNECT_TIMEOUT;
    while (await sleepUntil(now() + BACKOFF_MIN, this.cleanup, { ref: false })) {
      if (now() >= end || !this.cluster.members.some(({ pool }) => pool.isDialing)) return true;
    }
    return false;
  }
}
