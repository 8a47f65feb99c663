// The connections to one member, and the requests that wait for one.
//
// A handshake costs as much as many requests. So only a few dials run at a time, and a request takes
// the first connection that is free. The connections have no limit, because waiting acquires would
// then block the releases that they wait for.
//
// A balancer can send one dial to a dead member, and the next to a live one. So the pool dials again
// while an urgent request waits, and the first connection serves it. The kernel of a frozen member
// still accepts connections, so a dial is complete only when the member has answered on it.

import { type Signal, onAbort } from "../runtime/abort.js";
import { now, timers } from "../runtime/clock.js";
import {
  DIALS_MAX,
  FAILURE_KEPT,
  IDLE_KEPT,
  IDLE_MAX,
  REDIAL_AFTER,
  STALE_AFTER,
  STARTS_MAX,
  SURPLUS_TIMEOUT,
} from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import type { Dialer } from "./dialer.js";
import { Connection, type Owner } from "./http.js";

/**
 * The order in which requests get a connection. Calls that have begun finish before others begin, or
 * else a burst would take more leases than it can extend.
 */
const PRIORITIES = ["extend", "release", "short", "underway", "wait"] as const;
export type Priority = (typeof PRIORITIES)[number];

/** What a request needs of its connection. */
export interface Demand {
  priority: Priority;
  /** The request can occupy its connection for any time. */
  isLong?: boolean;
  /** The request may use a stale connection. */
  isKeepAlive?: boolean;
  /** No caller waits for the request, so a connection that it opens is not kept for long. */
  isBackground?: boolean;
}

interface Waiter {
  demand: Demand;
  since: number;
  resolve: (connection: Connection) => void;
  reject: (error: unknown) => void;
}

export class ConnectionPool implements Owner {
  /** When any connection last received data. */
  heardAt = -Infinity;
  /** How long the latest successful dial took. */
  dialMs = 0;
  /** Oldest first. */
  readonly #idle: Connection[] = [];
  /** The connections of waits and watches. */
  readonly #long = new Set<Connection>();
  /** One for each priority. */
  readonly #queues = PRIORITIES.map(() => new Set<Waiter>());
  /** The dials in progress: at most `DIALS_MAX`. */
  #dials = 0;
  /** When the newest dial began. */
  #dialedAt = -Infinity;
  /** Whether a timer will dial again. */
  #isRedialDue = false;
  /** Until when a dial may reach a dead member. */
  #waryUntil = -Infinity;
  /** A connection is suspect if it has been idle since this failure. */
  #failedAt = -Infinity;
  /** When the member last responded that it is overloaded. */
  #fullAt = -Infinity;
  /** The requests of the priority "wait" that have started in this turn: at most `STARTS_MAX`. */
  #starts = 0;
  /** Whether the next turn of the event loop serves the queues. */
  #isDispatchDue = false;
  readonly #open = new Scope();

  constructor(
    private readonly dial: Dialer["dial"],
    /** Whether the client holds a lease. */
    private readonly isHolding: () => boolean,
    /** Replaces the TLS handshake as the member's answer. Throws if the member is silent. */
    private readonly check?: (connection: Connection, signal: Signal) => Promise<void>,
  ) {}

  get isDialing(): boolean {
    return this.#dials > 0;
  }

  /** If `signal` aborts, a slow handshake continues, so that a later request can use it. */
  async take(demand: Demand, signal: Signal): Promise<Connection> {
    signal.throwIfAborted();
    const queue = this.#queues[PRIORITIES.indexOf(demand.priority)]!;
    let waiter: Waiter;
    using listener = onAbort(signal, () => {
      queue.delete(waiter);
      waiter.reject(new Error("no response in time"));
    });
    return await new Promise((resolve, reject) => {
      waiter = { demand, since: now(), resolve, reject };
      queue.add(waiter);
      this.#dispatch();
    });
  }

  keep(connection: Connection): number {
    this.#long.delete(connection);
    if (this.#open.signal.aborted) return 0;
    // An older connection makes room. After a timeout, an extend can use only the new one.
    if (this.#idle.length >= IDLE_MAX) this.#idle.splice(IDLE_KEPT, 1)[0]?.socket.destroy();
    this.#idle.push(connection);
    // The caller first acts on its response. It may now hold a lease, or have an urgent request.
    if (this.#queues.some((queue) => queue.size > 0)) this.#dispatchLater();
    const isNeeded = connection.hasServedCall || (connection.hasAnswered && this.isHolding());
    return isNeeded && this.#idle.length <= IDLE_KEPT ? Infinity : SURPLUS_TIMEOUT;
  }

  remove(connection: Connection): void {
    this.#long.delete(connection);
    const index = this.#idle.lastIndexOf(connection);
    if (index >= 0) this.#idle.splice(index, 1);
  }

  /** Notes that a connection has failed or timed out, so the idle ones may be dead too. */
  noteFailure(): void {
    this.#failedAt = now();
    this.#waryUntil = now() + FAILURE_KEPT;
  }

  /** Notes that the member may have no room for another connection. */
  noteFull(): void {
    this.#fullAt = now();
  }

  /** Ends the waits at a failed address. Probes go to another one, and would not find it silent. */
  leave(address: string): void {
    for (const { socket } of [...this.#idle, ...this.#long])
      if (socket.remoteAddress === address) socket.destroy(new Error("no response in time"));
  }

  closeIdle(): void {
    for (const { socket } of this.#idle.splice(0)) socket.destroy();
  }

  /** Ends the dials and the waits. Requests that were sent continue. */
  close(): void {
    this.#open.abort();
    this.closeIdle();
    this.#dispatch();
  }

  #dispatchLater(): void {
    if (this.#isDispatchDue) return;
    this.#isDispatchDue = true;
    timers.setImmediate(() => {
      this.#isDispatchDue = false;
      this.#starts = 0;
      this.#dispatch();
    });
  }

  #dispatch(): void {
    if (this.#open.signal.aborted) return this.#reject(new Error("the endpoint is no longer used"));
    for (const queue of this.#queues) {
      for (const waiter of queue) {
        const connection = this.#choose(waiter.demand);
        if (!connection) break;
        if (waiter.demand.priority === "wait") {
          this.#dispatchLater();
          // A connection is free, so the other waiting calls need no dial either.
          if (this.#starts === STARTS_MAX) return this.#dialFor(this.#queues.slice(0, -1));
          this.#starts += 1;
        }
        this.remove(connection);
        if (waiter.demand.isLong) this.#long.add(connection);
        queue.delete(waiter);
        if (!waiter.demand.isBackground) connection.hasServedCall = true;
        waiter.resolve(connection);
      }
    }
    this.#dialFor(this.#queues);
  }

  #dialFor(queues: Set<Waiter>[]): void {
    const waiting = queues.reduce((sum, queue) => sum + queue.size, 0);
    while (this.#dials < Math.min(waiting, DIALS_MAX)) void this.#add();
    if (waiting > 0 && this.#dials < DIALS_MAX) this.#dialAgain(queues);
  }

  #dialAgain(queues: Set<Waiter>[]): void {
    // After a failure, an acquire is urgent too: it must return while the cluster keeps its place.
    const isUrgent = queues
      .slice(0, PRIORITIES.indexOf("release") + 1)
      .some(({ size }) => size > 0);
    if (!isUrgent && now() >= this.#waryUntil) return;
    if (now() >= this.#dialedAt + REDIAL_AFTER) void this.#add();
    if (this.#isRedialDue) return;
    this.#isRedialDue = true;
    const wake = (): void => {
      this.#isRedialDue = false;
      this.#dispatchLater();
    };
    timers.setTimeout(wake, Math.max(this.#dialedAt + REDIAL_AFTER - now(), 0)).unref();
  }

  #choose({ priority, isLong, isKeepAlive }: Demand): Connection | undefined {
    if (this.#idle.length === 0) return undefined;
    const staleBefore = now() - STALE_AFTER;
    // A holder keeps a connection for its extends. Only one that has answered is certain to be
    // within the member's limit.
    const spare = this.isHolding() ? this.#newest((one) => one.hasAnswered) : undefined;
    if (!isKeepAlive) this.#closeStale(staleBefore, spare);
    const isUrgent = priority === "extend" || priority === "release";
    if (isUrgent && spare && this.#fullAt > Math.max(staleBefore, this.#failedAt)) return spare;
    // A suspect connection is worth its risk only in a burst, and only with a timeout.
    const maySuspect = this.#dials === DIALS_MAX && priority !== "extend" && !isLong;
    return this.#newest(
      (one) =>
        (!isLong || one !== spare) &&
        (isKeepAlive || one.idleSince > staleBefore) &&
        (maySuspect || one.idleSince > this.#failedAt),
    );
  }

  #newest(fits: (connection: Connection) => boolean): Connection | undefined {
    return this.#idle.findLast((one) => !one.socket.destroyed && fits(one));
  }

  #closeStale(instant: number, spare: Connection | undefined): void {
    for (const connection of this.#idle) {
      if (connection.idleSince > instant) break;
      if (connection !== spare) connection.socket.destroy();
    }
  }

  async #add(): Promise<void> {
    const start = now();
    this.#dials += 1;
    this.#dialedAt = start;
    try {
      await this.#connect();
      this.dialMs = now() - start;
    } catch (error) {
      this.#waryUntil = now() + FAILURE_KEPT;
      // A silent dial says nothing about the later dials of later requests.
      const until = now() - start > REDIAL_AFTER ? start : Infinity;
      // While the member responds, the other requests can still get one of its connections.
      this.#reject(error, this.heardAt > start ? 1 : Infinity, until);
    }
    this.#dials -= 1;
    this.#dispatch();
  }

  /** Adds an idle connection. */
  async #connect({ mayCheck = true } = {}): Promise<void> {
    const { socket, secureContext } = await this.dial(this.#open.signal);
    const connection = new Connection(socket, secureContext, this);
    // A check costs a round trip.
    if (secureContext || !mayCheck || !this.check || now() >= this.#waryUntil)
      return connection.rest();
    await this.check(connection, this.#open);
    // The peer is not silent. It may be a full member, which serves one request on a connection.
    if (socket.destroyed) await this.#connect({ mayCheck: false });
  }

  /** Fails the least urgent of the requests that have arrived by `until`. */
  #reject(error: unknown, count = Infinity, until = Infinity): void {
    for (const queue of this.#queues.toReversed()) {
      for (const waiter of queue) {
        if (waiter.since > until) break;
        if (count-- === 0) return;
        queue.delete(waiter);
        waiter.reject(error);
      }
    }
  }
}
