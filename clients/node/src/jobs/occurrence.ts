// Runs a job once for a named occurrence, for `onceFor` and `schedule`.

import { inspect } from "node:util";
import { usageError } from "../errors.js";
import type { Job } from "../lease.js";
import { rejectNested } from "../leases/nesting.js";
import type { Session } from "../leases/session.js";
import type { OnceForOptions } from "../options.js";
import type { OccurrenceResult } from "../results.js";
import { NAME_MAX, PERIOD_MAX, REMEMBER_DEFAULT } from "../runtime/limits.js";
import {
  type Terms,
  checkCallback,
  checkRange,
  parseName,
  parseWorkTerms,
} from "../settings/arguments.js";
import { superviseJob } from "./execution.js";
import { type Occurrence, prepare } from "./run.js";

const OPTIONS = ["rememberMs", "atMostOnce", "countFailures", "maxTimeMs"];

export function runOnceFor<T>(
  session: Session,
  name: string,
  options: OnceForOptions,
  job: Job<T>,
): Promise<OccurrenceResult<T>> {
  checkCallback(job);
  const terms = parseWorkTerms(options, "key", ...OPTIONS);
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
  const occurrence = { ...options, name, markerName, rememberMs };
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
