// Finds a member that responds. The timeouts of several silent endpoints in turn would outlast a
// call or a lease, so the next endpoint gets its hello after a short head start.

import { type Signal, untilAborted } from "../runtime/abort.js";
import { afterRunning, now, timers } from "../runtime/clock.js";
import { CONNECT_TIMEOUT, HEAD_START, HELLO_SHARED } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import type { Member, Remote } from "./member.js";
import type { Roster } from "./roster.js";

/** A hello in progress. It outlives its callers, so that later calls profit from it. */
interface Greeting {
  member: Member;
  startedAt: number;
  remote: Remote;
  scope: Scope;
  clusterId: Promise<string>;
}

export class Greeter {
  /** Oldest first. */
  readonly #greetings = new Set<Greeting>();

  constructor(
    private readonly roster: Roster,
    /** Sends a hello. Returns the id if the member belongs to the client's cluster. */
    private readonly identify: (member: Member, signal: Signal, remote: Remote) => Promise<string>,
    /** Aborts when the client has closed. */
    private readonly open: AbortSignal,
  ) {}

  /** Returns the cluster's id. Rejects early if another member responds first. */
  async greet(member: Member, signal: Signal, remote: Remote): Promise<string> {
    const latest = this.#latest(member);
    // An older hello may be lost, as on a connection that a proxy has dropped.
    const isRecent = latest && now() - latest.startedAt < HELLO_SHARED;
    const greeting = isRecent ? latest : this.#start(member);
    if (!latest) this.#race(greeting);
    using keepProcessAlive = timers.setInterval(() => {}, CONNECT_TIMEOUT);
    try {
      return await untilAborted(greeting.clusterId, signal);
    } finally {
      Object.assign(remote, greeting.remote);
    }
  }

  /** Makes the next hello to `member` avoid the address at which the latest one still waits. */
  avoidAddress(member: Member): void {
    const address = this.#latest(member)?.remote.address;
    if (address) member.addresses.avoid(address);
  }

  #latest(member: Member): Greeting | undefined {
    return [...this.#greetings].findLast((greeting) => greeting.member === member);
  }

  #start(member: Member): Greeting {
    const scope = new Scope(this.open);
    const remote: Remote = {};
    const clusterId = this.identify(member, scope.signal, remote).finally(() => {
      this.#greetings.delete(greeting);
      scope[Symbol.dispose]();
    });
    const greeting: Greeting = { member, startedAt: now(), remote, scope, clusterId };
    this.#greetings.add(greeting);
    clusterId.then(
      () => this.#endRace(),
      () => {}, // The callers, if any, report the failure.
    );
    return greeting;
  }

  /** Greets one more member after each head start, until `first` has ended. */
  #race(first: Greeting, tried = new Set([first.member])): void {
    const { roster } = this;
    afterRunning(Math.min(HEAD_START, CONNECT_TIMEOUT / roster.members.length), () => {
      if (!this.#greetings.has(first) || roster.isConnected) return;
      void roster.update();
      const next = roster.candidates.find((member) => !tried.has(member) && !this.#latest(member));
      if (next) tried.add(this.#start(next).member);
      this.#race(first, tried);
    });
  }

  /** Sends the calls that wait for other members to the one that has responded. */
  #endRace(): void {
    if (!this.roster.isConnected) return;
    for (const { member, scope } of this.#greetings)
      if (member !== this.roster.current) scope.abort();
  }
}
