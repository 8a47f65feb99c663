// The calls that run a job once for each named occurrence, and their options.

import { inspect } from "node:util";
import { withQuery } from "../connections/wire.js";
import { usageError } from "../errors.js";
import type { Job } from "../lease.js";
import { rejectNested } from "../leases/nesting.js";
import type { Session } from "../leases/session.js";
import type { OnceEachOptions, OnceForOptions } from "../options.js";
import type { OccurrenceResult } from "../results.js";
import { now } from "../runtime/clock.js";
import {
  NAME_MAX,
  PERIOD_MAX,
  REMEMBER_DEFAULT,
  REMEMBER_EACH_MIN,
  REPORTS_VERSION,
  REPORTS_WAIT,
  SCHEDULES_VERSION,
} from "../runtime/limits.js";
import { warnOnce } from "../runtime/warnings.js";
import {
  type Terms,
  checkCallback,
  checkRange,
  parseName,
  parseTerms,
} from "../settings/arguments.js";
import { superviseJob } from "./execution.js";
import { isOfAnotherUnit, lengthOf, occurrenceKey, resolveUnit } from "./keys.js";
import { requireVersion } from "./preconditions.js";
import { type Occurrence, prepare } from "./run.js";
import { zoneFault } from "./zone.js";

interface Reports {
  jobs: { attempts: { occurrence: string }[] }[];
}

const OPTIONS = ["rememberMs", "atMostOnce", "countFailures", "stopMarginMs", "maxTimeMs"];

export async function runOnceEach<T>(
  session: Session,
  name: string,
  options: OnceEachOptions,
  job: Job<T>,
): Promise<OccurrenceResult<T>> {
  checkCallback(job);
  const terms = parseTerms(options, "unit", ...OPTIONS);
  const unit = resolveUnit(options.unit);
  const length = lengthOf(unit);
  const fault = options.atMostOnce && typeof unit === "string" && zoneFault();
  if (fault) throw usageError(`a job with atMostOnce does not start, because ${fault}`);
  const key = occurrenceKey(unit, Date.now());
  if (terms.timeoutMs === undefined) terms.waitEnd = now() + length;
  const { rememberMs = Math.max(10 * length, REMEMBER_EACH_MIN) } = options;
  if (rememberMs < length) {
    warnOnce(
      "TENURE_SCHEDULE",
      `rememberMs is ${rememberMs}, so an occurrence of "${name}" can run again within its unit: ` +
        `give at least ${length}`,
    );
  }
  const result = await superviseJob(session, terms, (terms) =>
    runOccurrence(session, name, terms, { ...options, key, rememberMs, isOnceEach: true }, job),
  );
  if (!result.ran && typeof unit === "number") {
    using scope = session.scope(terms.signal);
    // Reports never change the result, and an old cluster has none.
    await warnOfOtherUnit(session, name, unit, key, scope.signal).catch(() => {});
  }
  return result;
}

/** Durations share keys, as an hour and 24 hours do at midnight. Only the reports show that. */
async function warnOfOtherUnit(
  session: Session,
  name: string,
  unit: number,
  key: string,
  signal: AbortSignal,
): Promise<void> {
  const path = withQuery("/v1/jobs", { namespace: session.namespace, name });
  const { jobs } = await session.read<Reports>(path, signal, { deadline: now() + REPORTS_WAIT });
  const other = jobs[0]?.attempts.find(({ occurrence }) => isOfAnotherUnit(occurrence, unit, key));
  if (!other) return;
  warnOnce(
    "TENURE_SCHEDULE",
    `occurrence ${key} of "${name}" is done, but another unit than ${unit} ms may have run it, ` +
      `because the job has also run for ${other.occurrence}: give each schedule its own name`,
    `another unit of ${name}`,
  );
}

export function runOnceFor<T>(
  session: Session,
  name: string,
  options: OnceForOptions,
  job: Job<T>,
): Promise<OccurrenceResult<T>> {
  checkCallback(job);
  const terms = parseTerms(options, "key", ...OPTIONS);
  return superviseJob(session, terms, (terms) => runOccurrence(session, name, terms, options, job));
}

export async function runOccurrence<T>(
  session: Session,
  name: string,
  terms: Terms,
  options: OnceForOptions & Partial<Occurrence>,
  job: Job<T>,
): Promise<OccurrenceResult<T>> {
  const { key, rememberMs = REMEMBER_DEFAULT } = options;
  const markerName = parseMarker(name, key);
  checkRange("rememberMs", rememberMs, 1000, PERIOD_MAX);
  // A nested call would otherwise wait for the marker that its own caller holds.
  if (terms.timeoutMs !== 0 && !terms.independent) rejectNested(session, name);
  const welcome = await requireVersion(session, terms);
  const version = Math.max(welcome.cluster_version ?? 0, welcome.cluster_version_max ?? 0);
  const canReport = version >= REPORTS_VERSION;
  const canReportTimeouts = (welcome.cluster_version ?? 0) >= SCHEDULES_VERSION;
  const occurrence = { ...options, name, markerName, rememberMs, canReport, canReportTimeouts };
  const prepared = await prepare(session, terms, occurrence);
  if (prepared.state === "ready") return { ran: true, key, result: await prepared.run.run(job) };
  const { holder, ago_ms } = prepared.markerEnd;
  return { ran: false, key, doneBy: holder, doneAgoMs: ago_ms };
}

function parseMarker(name: string, key: unknown): string {
  if (typeof key !== "string" || key.trim() === "") {
    const remedy = "name the occurrence with a string, and check for an unset variable";
    throw usageError(`the key ${inspect(key)} is invalid: ${remedy}`, "bad_name");
  }
  const marker = `${name}/for/${parseName("key", key)}`;
  const bytes = Buffer.byteLength(marker);
  if (bytes <= NAME_MAX) return marker;
  throw usageError(
    `the marker "${marker}" has ${bytes} bytes, but a name has at most ${NAME_MAX}: ` +
      "shorten the name or the key",
    "bad_name",
  );
}
