// Checks before a job starts that the cluster will be able to record its run.

import { errorFor, problemOf } from "../connections/problems.js";
import { usageError } from "../errors.js";
import type { Keeper } from "../leases/keeper.js";
import type { Session } from "../leases/session.js";
import type { Schemas } from "../messages.js";
import { COOLDOWNS_VERSION, SCHEDULES_VERSION } from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import type { Terms } from "../settings/arguments.js";

/**
 * Rejects an old cluster before the job runs, instead of at the release after it. Waits for the
 * cluster as long as the call would wait for a lease.
 */
export async function requireVersion(
  session: Session,
  terms: Terms,
  version = COOLDOWNS_VERSION,
): Promise<Pick<Schemas["Welcome"], "cluster_version" | "cluster_version_max">> {
  const { cluster } = session;
  // The version never falls, and `cluster` learns of later ones by itself.
  if (cluster.isConnected && cluster.version >= Math.max(version, SCHEDULES_VERSION))
    return { cluster_version: cluster.version };
  using scope = session.scope(terms.signal);
  const deadline = Math.max(session.deadline(), terms.waitEnd);
  try {
    const timing = { deadline, isWaiting: terms.timeoutMs !== 0 };
    const path = `/v1/hello?needs=${version}`;
    const welcome = await session.read<Schemas["Welcome"]>(path, scope.signal, timing);
    cluster.noteVersion(welcome.cluster_version);
    return welcome;
  } catch (error) {
    if (problemOf(error)?.code !== "not_found") throw error;
    throw errorFor({
      code: "version",
      message: `this job needs cluster version ${version}: upgrade all servers, then run \`tenure members upgrade\``,
    });
  }
}

/** Rejects a cooldown whose release the cluster would refuse. The job would then run again. */
export async function checkCooldownLimit(keeper: Keeper, rememberMs: number): Promise<void> {
  const { session, terms } = keeper.claimant;
  using scope = new Scope(terms.signal, keeper.scope.signal);
  // An overloaded member rejects reads first, so try for as long as the caller would wait.
  const deadline = Math.max(terms.waitEnd, session.deadline());
  const limit = (await session.get(keeper.grant.name, scope.signal, { deadline }))
    .release_cooldown_ms_max;
  if (rememberMs <= (limit ?? Infinity)) return keeper.scope.signal.throwIfAborted();
  throw usageError(
    `rememberMs is ${rememberMs}, but namespace "${session.namespace}" limits the cooldown of a release to ` +
      `${limit} ms. The job has not started; give a lower rememberMs, or raise the limit with ` +
      "`tenure namespace set --release-cooldown-max`",
    "bad_ttl",
  );
}
