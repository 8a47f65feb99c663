// Detects a `TZ` that Node.js silently replaces. It takes the system's zone for most POSIX rules,
// UTC for an unknown name, and standard time all year for the path of a zone file.

import { readFileSync } from "node:fs";
import { DAY } from "../runtime/limits.js";

/** A POSIX rule without daylight saving time, such as `JST-9`. */
const FIXED_RULE = /^(?:[a-z]{3,}|<[\w+-]+>)([+-]?)(\d\d?)(?::(\d\d))?(?::00)?$/i;

/** Describes the fault and its remedy, unless local time follows `TZ`. */
export function zoneFault(): string | undefined {
  const { TZ } = process.env;
  if (!TZ || isApplied(TZ.replace(/^:/, "") || "UTC")) return undefined;
  return (
    `Node.js cannot apply TZ=${TZ}, so other machines may derive other keys and repeat a job: ` +
    "set TZ to a zone's name, such as Europe/Berlin or UTC, before the process starts"
  );
}

/** Compares the offsets in four seasons, so that the result does not depend on today's date. */
function isApplied(zone: string): boolean {
  const seasons = [0, 91, 182, 273].map((days) => new Date(Date.now() + days * DAY));
  const actual = seasons.map((date) => date.getTimezoneOffset());
  try {
    const isFile = zone.startsWith("/");
    // The last line of a zone file is its current rule (RFC 8536, section 3.3).
    const rule = isFile ? readFileSync(zone, "latin1").split("\n").at(-2)! : zone;
    if (FIXED_RULE.test(rule)) return actual.every((offset) => offset === minutesOf(rule));
    if (isFile) return new Set(actual).size > 1;
    const timeZone = zone.replace(/^(posix|right)\//, "");
    const format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
    // The text ends with an offset such as `GMT+09:00`, whose sign is the opposite of a rule's.
    return seasons.every((date, i) => actual[i] === -minutesOf(format.format(date).split(" ")[1]!));
  } catch {
    return false; // The file or the name does not exist.
  }
}

/** The offset in a fixed rule, or 0 if it has none. */
function minutesOf(rule: string): number {
  const [, sign, hours = 0, minutes = 0] = FIXED_RULE.exec(rule) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}
