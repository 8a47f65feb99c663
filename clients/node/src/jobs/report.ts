// Reports the start and the end of an attempt. Reports decide nothing about exclusion, so a failed
// one only causes a warning.

import type { Keeper } from "../leases/keeper.js";
import type { Schemas } from "../messages.js";
import { messageOf } from "../runtime/thrown.js";

/** What all reports of an attempt share. */
export interface Subject {
  name: string;
  key: string;
  maxTimeMs?: number;
  /** For the reports of `schedule`. */
  cron?: string;
  zone?: string;
  attempts?: number;
}

type Progress = Pick<Schemas["Report"], "started_at_ms" | "outcome" | "ran_ms"> & {
  reason?: string;
};

/** Reports with the grant of NAME or of the marker. Never rejects. */
export async function report(
  { name, key, cron, zone, maxTimeMs, attempts }: Subject,
  { claimant, grant }: Keeper,
  { reason, ...run }: Progress,
  signal?: AbortSignal,
): Promise<void> {
  using scope = claimant.session.scope(signal);
  const limit = Math.ceil(maxTimeMs ?? Infinity);
  const max_time_ms = Number.isSafeInteger(limit) ? limit : undefined;
  try {
    const fields = { occurrence: key, cron, zone, ...run };
    const details = { reason, max_time_ms, attempts };
    await claimant.report({ name, token: grant.token }, fields, details, scope.signal);
  } catch (error) {
    if (scope.signal.aborted) return;
    claimant.session.log.warn(
      "TENURE_REPORT_FAILED",
      `\`tenure jobs\` may not show the run of "${name}" for "${key}": ${messageOf(error)}`,
    );
  }
}
