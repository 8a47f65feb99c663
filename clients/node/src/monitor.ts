// Notices that the member of a waiting acquire has fallen silent.
//
// The sign of life is the heartbeat in the acquire's own response, because a probe can reach another
// member behind the same address. An old member sends no heartbeats, and a proxy may hold them back.
// So an overdue heartbeat means:
//
//   the request has had a heartbeat   the member is silent
//   it has had none                   probe the endpoint, once an interval
//     and the endpoint responds       also repeat the acquire on a new connection, but only once

import { afterRunning, now, timers } from "./clock.js";
import type { Cluster } from "./cluster.js";
import * as limits from "./limits.js";
import type { Heartbeats, Member } from "./member.js";
import { probe, silenceLimit } from "./probe.js";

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
