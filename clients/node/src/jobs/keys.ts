// The keys of a schedule's occurrences. Every client derives the same ones.

import { inspect } from "node:util";
import { usageError } from "../errors.js";
import type { Unit } from "../options.js";
import { DAY, LOOK_AHEAD_MAX } from "../runtime/limits.js";
import { warnOnce } from "../runtime/warnings.js";
import { zoneFault } from "./zone.js";

/** The nominal lengths, from which the defaults of `onceEach` derive. */
const CALENDAR_LENGTHS = new Map([
  ["day", DAY],
  ["week", 7 * DAY],
  ["month", 31 * DAY],
]);

/**
 * Returns the key that `onceEach` uses if it starts at this instant, such as `2026-12-26`,
 * `2026-W52`, `2026-12` or `2026-12-26T03:15Z`. It looks ahead by 1% of the unit, at most 2 s,
 * because timers can fire early.
 */
export function occurrenceKey(unit: Unit, at: Date | number): string {
  unit = resolveUnit(unit);
  const length = lengthOf(unit);
  const ahead = new Date(Number(at) + Math.min(length / 100, LOOK_AHEAD_MAX));
  if (Number.isNaN(ahead.getTime()))
    throw usageError(`the instant must be a Date or Unix milliseconds, not ${inspect(at)}`);
  if (typeof unit === "number") return intervalKey(length, ahead.getTime());
  const fault = zoneFault();
  if (fault) warnOnce("TENURE_ZONE", fault);
  // The local date as a day in UTC, where no day has 23 or 25 hours.
  const date = new Date(Date.UTC(ahead.getFullYear(), ahead.getMonth(), ahead.getDate()));
  const word = unit.toLowerCase();
  return word === "week" ? isoWeek(date) : date.toISOString().slice(0, word === "day" ? 10 : 7);
}

/**
 * Replaces the name of a duration by its length.
 * @internal
 */
export function resolveUnit(unit: Unit): Unit {
  const word = typeof unit === "string" && unit.toLowerCase();
  if (word === "minute") return 60_000;
  return word === "hour" ? 3_600_000 : unit;
}

/** @internal */
export function lengthOf(unit: unknown): number {
  const length = typeof unit === "string" && CALENDAR_LENGTHS.get(unit.toLowerCase());
  if (length) return length;
  if (typeof unit === "number" && unit > 0 && unit % 1000 === 0 && DAY % unit === 0) return unit;
  throw usageError(
    `unit ${inspect(unit)} is invalid: use "minute", "hour", "day", "week", "month", or a number ` +
      "of milliseconds that makes whole seconds and divides 24 hours, such as 900_000. For other " +
      "times, use schedule",
  );
}

/**
 * Whether `other` is the key of an interval that `unit` cannot produce, within one unit of `key`.
 * @internal
 */
export function isOfAnotherUnit(other: string, unit: number, key: string): boolean {
  if (!/^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?Z$/.test(other)) return false;
  const start = Date.parse(other);
  return Math.abs(start - Date.parse(key)) < unit && intervalKey(unit, start) !== other;
}

function intervalKey(length: number, at: number): string {
  const start = new Date(Math.floor(at / length) * length).toISOString();
  return `${start.slice(0, length % 60_000 === 0 ? 16 : 19)}Z`;
}

/** An ISO week begins on Monday, and belongs to the year of its Thursday. */
function isoWeek(date: Date): string {
  const sinceMonday = (date.getUTCDay() + 6) % 7;
  const thursday = date.getTime() + (3 - sinceMonday) * DAY;
  const year = new Date(thursday).getUTCFullYear();
  const week = Math.floor((thursday - Date.UTC(year, 0, 1)) / (7 * DAY)) + 1;
  return `${year}-W${String(week).padStart(2, "0")}`;
}
