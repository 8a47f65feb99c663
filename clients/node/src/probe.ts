// Tells a silent member from one at which an acquire waits for its lease.

import { afterRunning, now, sleepUntil } from "./clock.js";
import type { Cluster } from "./cluster.js";
import { CONNECT_TIMEOUT, PROBE_AFTER } from "./limits.js";
import type { Member, Remote } from "./member.js";
import { Scope } from "./scope.js";

/** The probe in progress at each member. It outlives its callers. */
const probes = new WeakMap<Member, Promise<boolean>>();

/** Resolves with true if `member` is silent. The client has then moved on to the next one. */
export function probe(cluster: Cluster, member: Member): Promise<boolean> {
  const result = probes.get(member) ?? run(cluster, member).finally(() => probes.delete(member));
  probes.set(member, result);
  return result;
}

/** How long a sign of life may be overdue. */
export function silenceLimit(cluster: Cluster, { pool }: Member): number {
  // A hello may need a new connection, which takes a distant client several round trips.
  return cluster.responses.hedgeDelay({}, 0) + Math.min(pool.dialMs, CONNECT_TIMEOUT);
}

async function run(cluster: Cluster, member: Member): Promise<boolean> {
  const { pool } = member;
  const { heardAt } = pool;
  using scope = new Scope(cluster.open.signal);
  // A member that serves other calls needs no hello.
  await sleepUntil(heardAt + PROBE_AFTER, scope.signal, { ref: false });
  if (pool.heardAt > heardAt) return false;
  const remote: Remote = {};
  using timer = afterRunning(silenceLimit(cluster, member), () => scope.abort());
  const start = now();
  await member.hello({ signal: scope.signal, remote, isBackground: true }).catch(() => {});
  // A host that refuses a new connection is not silent, and may still serve the open ones.
  const hasTimedOut = scope.signal.aborted || now() - start > CONNECT_TIMEOUT / 2;
  if (pool.heardAt > heardAt || !hasTimedOut || cluster.open.signal.aborted) return false;
  cluster.roster.reportSilence(member);
  pool.noteFailure();
  cluster.avoid(member, remote);
  return true;
}
