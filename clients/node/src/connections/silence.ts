// Tells a silent member from one at which an acquire waits for its lease.
//
// The sign of life is the heartbeat in the acquire's own response, because a probe can reach another
// member behind the same address. A proxy may hold heartbeats back. So an overdue heartbeat means:
//
//   the request has had a heartbeat   the member is silent
//   it has had none                   probe the endpoint, once an interval
//     and the endpoint responds       also repeat the acquire on a new connection, but only once

import { afterRunning, now, sleepUntil, timers } from "../runtime/clock.js";
import * as limits from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import type { Cluster } from "./cluster.js";
import type { Heartbeats, Member, Remote } from "./member.js";

/** `unproven`: the endpoint responds, but the request has had no heartbeat. */
export type Verdict = "silent" | "unproven";

/** Watches one attempt of an acquire. */
export class Monitor implements Heartbeats, Disposable {
  readonly intervalMs: number;
  hasHeard = false;
  /** Fires when a heartbeat is overdue. */
  #timer: NodeJS.Timeout | undefined;
  /** Runs from then until the verdict. */
  #grace: Disposable | undefined;
  #isDisposed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly member: Member,
    ttlMs: number,
    /** Until when the verdict may be `unproven`. */
    private readonly repeatUntil: number,
    private readonly onVerdict: (verdict: Verdict) => void,
  ) {
    const { HEARTBEAT_INTERVAL_MIN, HEARTBEAT_INTERVAL_MAX } = limits;
    this.intervalMs = limits.clamp(ttlMs, HEARTBEAT_INTERVAL_MIN, HEARTBEAT_INTERVAL_MAX);
  }

  /** Notes that the request is sent. */
  start(): void {
    const delay = this.intervalMs + limits.HEARTBEAT_SLACK;
    this.#timer = timers.setInterval(() => this.#onOverdue(), delay);
  }

  hear(): void {
    if (this.#isDisposed) return;
    this.hasHeard = true;
    this.#timer?.refresh();
    this.#endGrace();
  }

  /** Probes the endpoint, and gives a verdict if all of it is silent. */
  async probe(): Promise<void> {
    if ((await probe(this.cluster, this.member)) && !this.#isDisposed) this.onVerdict("silent");
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    timers.clearTimeout(this.#timer);
    this.#endGrace();
  }

  #onOverdue(): void {
    const began = now();
    if (!this.hasHeard) void this.probe();
    // After a pause of this process, the heartbeat may have arrived and only be unread.
    const graceMs = silenceLimit(this.cluster, this.member) - limits.HEARTBEAT_SLACK;
    this.#grace ??= afterRunning(graceMs, () => {
      this.#grace = undefined;
      if (this.hasHeard) this.onVerdict("silent");
      else if (this.member.pool.heardAt > began && now() < this.repeatUntil)
        this.onVerdict("unproven");
    });
  }

  #endGrace(): void {
    this.#grace?.[Symbol.dispose]();
    this.#grace = undefined;
  }
}

/** The probe in progress at each member. It outlives its callers. */
const probes = new WeakMap<Member, Promise<boolean>>();

/** Resolves with true if `member` is silent. The client has then moved on to the next one. */
export function probe(cluster: Cluster, member: Member): Promise<boolean> {
  const result =
    probes.get(member) ?? runProbe(cluster, member).finally(() => probes.delete(member));
  probes.set(member, result);
  return result;
}

/** How long a sign of life may be overdue. */
function silenceLimit(cluster: Cluster, { pool }: Member): number {
  // A hello may need a new connection, which takes a distant client several round trips.
  return cluster.responses.hedgeDelay({}, 0) + Math.min(pool.dialMs, limits.CONNECT_TIMEOUT);
}

async function runProbe(cluster: Cluster, member: Member): Promise<boolean> {
  const { pool } = member;
  const { heardAt } = pool;
  using scope = new Scope(cluster.open.signal);
  // A member that serves other calls needs no hello.
  await sleepUntil(heardAt + limits.PROBE_AFTER, scope.signal, { ref: false });
  if (pool.heardAt > heardAt) return false;
  const remote: Remote = {};
  using timer = afterRunning(silenceLimit(cluster, member), () => scope.abort());
  const start = now();
  await member.hello({ signal: scope.signal, remote, isBackground: true }).catch(() => {});
  // A host that refuses a new connection is not silent, and may still serve the open ones.
  const hasTimedOut = scope.signal.aborted || now() - start > limits.CONNECT_TIMEOUT / 2;
  if (pool.heardAt > heardAt || !hasTimedOut || cluster.open.signal.aborted) return false;
  cluster.roster.reportSilence(member);
  pool.noteFailure();
  cluster.avoid(member, remote);
  return true;
}
