// The one subscription of a client, through which all its schedules get their hints.
//
//   subscribe ──▶ all jobs join, in pages ──▶ hints, and the changes of the jobs
//       ▲                                                      │
//       └───────────────── the subscription ends ──────────────┘
//
// It is open, and keeps the process alive, only while the client has a schedule.

import { errorFor, hasCode, refusalOf } from "../connections/problems.js";
import { canOutlast } from "../leases/service.js";
import type { Session } from "../leases/session.js";
import { follow } from "../leases/watch.js";
import type { Schemas } from "../messages.js";
import { type Signal, untilAborted } from "../runtime/abort.js";
import { now, sleepUntil, timers } from "../runtime/clock.js";
import {
  JOBS_PER_TURN,
  JOIN_PAGE_MAX,
  SUBSCRIBE_PAUSE,
  SUBSCRIPTION_QUIET_MAX,
  TURNS_MAX,
  TURNS_MIN,
  clamp,
} from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";

interface Subscriber {
  runner: Schemas["Runner"];
  onHint(hint: Schemas["Hint"]): void;
  /** The job will get no more hints. */
  onError(error: unknown): void;
}

const SOURCE = {
  path: () => "/v1/jobs/subscribe",
  quietMs: SUBSCRIPTION_QUIET_MAX,
  noun: "subscription",
};
const subscriptions = new WeakMap<Session, Subscription>();

export function subscriptionOf(session: Session): Subscription {
  if (!subscriptions.has(session)) subscriptions.set(session, new Subscription(session));
  return subscriptions.get(session)!;
}

class Subscription {
  readonly turns = new Turns();
  readonly #subscribers = new Map<number, Subscriber>();
  #lastId = 0;
  /** The ids that were added or removed, and that the member does not know of yet. */
  #changed = new Set<number>();
  /** Resumes `#sendChanges`. */
  #wake: (() => void) | undefined;
  /** Aborts when the last subscriber has left. */
  #open: Scope | undefined;

  constructor(private readonly session: Session) {}

  /** The subscriber gets hints until the result is disposed. */
  add(subscriber: Subscriber): Disposable {
    const id = ++this.#lastId;
    this.#subscribers.set(id, subscriber);
    this.#noteChange(id);
    if (this.#subscribers.size === 1) {
      const { signal } = (this.#open = new Scope());
      this.#keepOpen(signal).catch((error: unknown) => {
        if (!signal.aborted) for (const one of this.#subscribers.values()) one.onError(error);
      });
    }
    return { [Symbol.dispose]: () => this.#subscribers.delete(id) && this.#noteChange(id) };
  }

  #noteChange(id: number): void {
    if (this.#subscribers.size === 0) {
      this.#open?.abort();
      this.session.faults.delete(this);
    }
    this.#changed.add(id);
    this.#wake?.();
  }

  /** Rejects when `signal` aborts, or with an error that waiting cannot cure. */
  async #keepOpen(signal: AbortSignal): Promise<never> {
    for (;;) {
      try {
        await this.#listen(signal);
      } catch (error) {
        signal.throwIfAborted();
        const refusal = refusalOf(error);
        // A join gets this after the end of its subscription.
        const isOver = hasCode(refusal, "not_found");
        if (!isOver && !canOutlast(this.session, error)) throw error;
        if (!isOver && refusal)
          this.session.log.warnOnce("TENURE_SCHEDULE", `no job can start: ${refusal.message}`);
      }
      await sleepUntil(now() + SUBSCRIBE_PAUSE * Math.random(), signal);
    }
  }

  /** Rejects with the error of a stream or a join. */
  async #listen(signal: AbortSignal): Promise<void> {
    await this.session.awaitMember(signal);
    using scope = new Scope(signal);
    let joins: Scope | undefined;
    const { faults } = this.session;
    const onBuffered = (message: string): unknown =>
      faults.set(this, `no job can start: ${message}`);
    const events = follow(this.session, { ...SOURCE, onBuffered }, scope.signal);
    for await (const { name, data } of events) {
      for (const hint of name === "hints" ? (data as Schemas["Hints"]).hints : [])
        this.#subscribers.get(hint.id)?.onHint(hint);
      if (name !== "subscribed") continue;
      faults.delete(this);
      joins?.abort();
      const own = (joins = new Scope(scope));
      this.#sendChanges((data as Schemas["Subscribed"]).subscription, own).catch(
        (error: unknown) => {
          if (!own.aborted) scope.abort(error);
        },
      );
    }
  }

  /** Lets all jobs join, and then sends each change until the stream has ended. */
  async #sendChanges(subscription: string, stream: Scope): Promise<never> {
    const changed = (this.#changed = new Set(this.#subscribers.keys()));
    for (;;) {
      const change = new Promise<void>((resolve) => (this.#wake = resolve));
      if (changed.size === 0) await untilAborted(change, stream);
      const page = changed.values().take(JOIN_PAGE_MAX).toArray();
      for (const id of page) changed.delete(id);
      await this.#join(subscription, page, stream.signal);
    }
  }

  async #join(subscription: string, page: number[], signal: AbortSignal): Promise<void> {
    const leave = page.filter((id) => !this.#subscribers.has(id));
    const jobs = page
      .filter((id) => this.#subscribers.has(id))
      .map((id) => ({ id, runner: this.#subscribers.get(id)!.runner }));
    const command = { path: "/v1/jobs/join", body: { subscription, jobs, leave } } as const;
    try {
      const { refused } = await this.session.send<Schemas["JoinedJobs"]>(command, signal);
      for (const { id, error } of refused) this.#subscribers.get(id)?.onError(errorFor(error));
    } catch (error) {
      if (!hasCode(refusalOf(error), "bad_request", "too_large")) throw error;
      if (page.length === 1) return this.#subscribers.get(page[0]!)?.onError(error);
      // One malformed job must not end the others of its page.
      for (const id of page) await this.#join(subscription, [id], signal);
    }
  }
}

// Limits the starts and finishes that a client's schedules have in flight. Each needs a connection,
// and a handshake costs as much as many requests. Thousands of jobs can be due at once, and must
// neither delay the extends nor wait for long, so the limit grows with the backlog.

/** First come, first served. */
class Turns {
  /** Each turn is the function that admits it. */
  readonly #active = new Set<() => void>();
  readonly #queue = new Set<() => void>();
  /** The longest that the queue has been since it was empty. */
  #backlog = 0;

  /** Waits for a turn, which lasts until the result is disposed. */
  async take(signal: Signal): Promise<Disposable> {
    const { promise: admitted, resolve: admit } = Promise.withResolvers<void>();
    this.#queue.add(admit);
    this.#admit();
    await untilAborted(admitted, signal).catch(() => this.#end(admit));
    return { [Symbol.dispose]: () => this.#end(admit) };
  }

  /** Takes a turn at once, even beyond the limit. A finish must not wait. */
  seize(): Disposable {
    const turn = (): void => {};
    this.#active.add(turn);
    return { [Symbol.dispose]: () => this.#end(turn) };
  }

  #end(turn: () => void): void {
    this.#queue.delete(turn);
    this.#active.delete(turn);
    // The finish of a short job comes first, and uses the connection of its start.
    timers.setImmediate(() => this.#admit());
  }

  #admit(): void {
    this.#backlog = Math.max(this.#backlog, this.#queue.size);
    const limit = clamp(this.#backlog / JOBS_PER_TURN, TURNS_MIN, TURNS_MAX);
    for (const admit of this.#queue) {
      if (this.#active.size >= limit) return;
      this.#queue.delete(admit);
      this.#active.add(admit);
      admit();
    }
    this.#backlog = 0;
  }
}
