// The calls that run a job once for each named occurrence, and their options.

import { inspect } from "node:util";
import { now } from "./clock.js";
import { usageError } from "./errors.js";
import { JobRun, prepare } from "./job.js";
import type { Job } from "./lease.js";
import {
  NAME_MAX,
  PERIOD_MAX,
  REMEMBER_DEFAULT,
  REMEMBER_EACH_MIN,
  REPORTS_VERSION,
} from "./limits.js";
import { rejectNested } from "./lock.js";
import { requireCooldowns } from "./once.js";
import {
  type LeaseOptions,
  type Terms,
  checkCallback,
  checkRange,
  parseName,
  parseTerms,
} from "./options.js";
import type { Session } from "./session.js";
import { type Unit, lengthOf, occurrenceKey } from "./unit.js";

export interface OccurrenceOptions extends LeaseOptions {
  /**
   * How long the cluster remembers that the occurrence is done: 1 s to 366 days. If this time, or
   * its default, exceeds the namespace's limit for the cooldown of a release, the job does not
   * start, and the call rejects with a `UsageError`.
   */
  rememberMs?: number;
  /**
   * Records the occurrence as done before the job starts. No failure or crash then repeats the job,
   * but the job may never run.
   */
  atMostOnce?: boolean;
  /** Treats the occurrence as done even if the job throws, unless it was aborted. */
  countFailures?: boolean;
}

export interface OnceEachOptions extends OccurrenceOptions {
  unit: Unit;
}

export interface OnceForOptions extends OccurrenceOptions {
  /** Names the occurrence, such as a version or an order id. */
  key: string;
}

/** If the occurrence was already done, `doneBy` recorded its run `doneAgoMs` ago. */
export type OccurrenceResult<T> =
  | { ran: true; key: string; result: T }
  | { ran: false; key: string; doneBy: string; doneAgoMs: number };

const OPTIONS = ["rememberMs", "atMostOnce", "countFailures"];

/** @internal */
export function runOnceEach<T>(
  session: Session,
  name: string,
  options: OnceEachOptions,
  job: Job<T>,
): Promise<OccurrenceResult<T>> {
  checkCallback(job);
  const terms = parseTerms(options, "unit", ...OPTIONS);
  const key = occurrenceKey(options.unit, Date.now());
  const length = lengthOf(options.unit);
  if (terms.timeoutMs === undefined) terms.waitEnd = now() + length;
  const { rememberMs = Math.max(10 * length, REMEMBER_EACH_MIN) } = options;
  return runOccurrence(session, name, terms, { ...options, key, rememberMs }, job);
}

/** @internal */
export function runOnceFor<T>(
  session: Session,
  name: string,
  options: OnceForOptions,
  job: Job<T>,
): Promise<OccurrenceResult<T>> {
  checkCallback(job);
  return runOccurrence(session, name, parseTerms(options, "key", ...OPTIONS), options, job);
}

async function runOccurrence<T>(
  session: Session,
  name: string,
  terms: Terms,
  { key, rememberMs = REMEMBER_DEFAULT, atMostOnce, countFailures }: OnceForOptions,
  job: Job<T>,
): Promise<OccurrenceResult<T>> {
  const markerName = parseMarker(name, key);
  checkRange("rememberMs", rememberMs, 1000, PERIOD_MAX);
  // A nested call would otherwise wait for the marker that its own caller holds.
  if (terms.timeoutMs !== 0 && !terms.independent) rejectNested(session, name);
  const welcome = await requireCooldowns(session, terms);
  const version = Math.max(welcome.cluster_version ?? 0, welcome.cluster_version_max ?? 0);
  const canReport = version >= REPORTS_VERSION;
  const plan = { name, key, markerName, rememberMs, atMostOnce, countFailures, canReport };
  const run = await prepare(session, terms, plan);
  return run instanceof JobRun
    ? { ran: true, key, result: await run.run(job) }
    : { ran: false, key, doneBy: run.holder, doneAgoMs: run.ago_ms };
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
