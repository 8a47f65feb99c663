// What a lease's name says about it: slots of pools, and markers of jobs (docs/reference/glossary.md).

/** @import { LeaseKey } from "./types.js" */

const SLOTS_MAX = 1024;
export const MARKER_INFIX = "/for/";

/**
 * A string that identifies a name across namespaces.
 * @param {LeaseKey} key
 */
export function idOf({ namespace, name }) {
  return JSON.stringify([namespace, name]);
}

/**
 * The pool and the slot's number, if the name has the form of a slot.
 * @param {string} name
 */
export function parseSlot(name) {
  const [, pool, number] = /^(.+)\/(0|[1-9]\d*)$/s.exec(name) ?? [];
  return Number(number) < SLOTS_MAX ? { pool, slot: Number(number) } : undefined;
}

/**
 * Whether the lease is a marker of one of these jobs. The name alone proves nothing: an ordinary
 * lease may be called `waiting/for/godot`.
 * @param {LeaseKey} key
 * @param {Set<string>} jobIds
 */
export function isMarker({ namespace, name }, jobIds) {
  const infixes = [...name.matchAll(new RegExp(`(?=${MARKER_INFIX})`, "g"))];
  return infixes.some(({ index }) => jobIds.has(idOf({ namespace, name: name.slice(0, index) })));
}

/**
 * Leaves out each marker whose job's lease is among the items.
 * @template {LeaseKey} Item
 * @param {Item[]} items
 */
export function withoutMarkers(items) {
  const ids = new Set(items.map(idOf));
  return items.filter((item) => !isMarker(item, ids));
}

/**
 * @param {string} job
 * @param {string} occurrence
 */
export function markerName(job, occurrence) {
  return job + MARKER_INFIX + occurrence;
}
