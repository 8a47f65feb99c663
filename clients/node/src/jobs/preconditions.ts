// Checks before a job starts that the cluster will be able to record its run.

import { usageError } from "../errors.js";
import type { Keeper } from "../leases/keeper.js";
import { Scope } from "../runtime/scope.js";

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
