// Pages and sorts the list of leases.
//
// The API lists in the order of names only. In that order, each page is one read. For another
// order, the listing reads a batch of consecutive names, sorts it, and pages within it. The cost of
// a read therefore does not grow with the number of leases.

/** @import { Api, Fields } from "./api.js" */
/** @import { Lease, Page } from "./types.js" */

const PAGE_LEASES = 50;
/** The most that the API returns at once. */
export const BATCH_LEASES = 1000;

/** @type {Record<string, (lease: Lease) => string | number | bigint>} */
const SORT_KEYS = {
  holder: ({ held }) => held?.holder ?? "",
  age: ({ held }) => held?.held_for_ms ?? (held ? Infinity : -1),
  left: ({ held }) => held?.remaining_ms ?? Infinity,
  ttl: ({ held }) => held?.ttl_ms ?? Infinity,
  token: ({ held }) => BigInt(held?.token ?? 0),
};

/**
 * @typedef {object} Position
 * @property {string} [after] The API's cursor of the batch.
 * @property {number} offset The page's first row in the sorted batch.
 */
/** @typedef {{sort: string, descending: boolean}} Order */

/**
 * @param {Api} api
 * @param {Fields} filter
 * @param {Order} order
 * @param {Position} position
 */
export async function readPage(api, filter, { sort, descending }, { after, offset }) {
  const key = Object.hasOwn(SORT_KEYS, sort) ? SORT_KEYS[sort] : undefined;
  const reorders = key !== undefined || descending;
  /** @type {Page} */
  const batch = await api.getOrStale("v1/leases", {
    ...filter,
    after,
    limit: reorders ? BATCH_LEASES : PAGE_LEASES,
  });
  if (key) batch.leases.sort((a, b) => Number(key(a) > key(b)) - Number(key(a) < key(b)));
  if (descending) batch.leases.reverse();

  const end = offset + PAGE_LEASES;
  const nextBatch = batch.next ? { after: batch.next, offset: 0 } : undefined;
  return {
    leases: batch.leases.slice(offset, end),
    next: end < batch.leases.length ? { after, offset: end } : nextBatch,
    partlySorted: reorders && Boolean(after ?? batch.next),
    stale: batch.stale,
  };
}
