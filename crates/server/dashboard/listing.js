// Reads one page of the list of leases, and the queues that go with it.
//
// The API lists in the order of names only. In that order, each page is one read. For another
// order, the listing reads a batch of consecutive names, sorts it, and pages within it. The size of
// a response therefore does not grow with the number of leases.

/** @import { Api } from "./api.js" */
/** @import { Contention, Filter, Lease, Matches, Page, Row } from "./types.js" */
import { MARKER_INFIX, idOf, isMarker, withoutMarkers } from "./names.js";
import { readAllJobs } from "./runs.js";

export const PAGE_ROWS = 50;
/** The largest limit that the API accepts. A search may return fewer rows. */
const BATCH_ROWS = 1000;
const SMALL_FOLDER_LEASES = 5;

/** @type {Record<string, (lease: Partial<Lease>) => string | number | bigint>} */
const SORT_KEYS = {
  holder: ({ held }) => held?.holder ?? "",
  age: ({ held }) => held?.held_for_ms ?? (held ? Infinity : -1),
  left: ({ held, cooldown }) => (held ?? cooldown)?.remaining_ms ?? Infinity,
  ttl: ({ held }) => held?.ttl_ms ?? Infinity,
  token: ({ held }) => BigInt(held?.token ?? 0),
};

/**
 * @typedef {object} Position
 * @property {string} [after] The API's cursor of the batch.
 * @property {number} offset The page's first row in the sorted batch.
 */

/**
 * Whether the filter allows folders. They would hide the results of a search or a sort.
 * @param {Filter} filter
 */
export function allowsFolders({ text, holder, state, sort }) {
  return !text && !holder && !state && !sort;
}

/**
 * @param {Api} api
 * @param {Filter} filter
 * @param {{after?: string, limit: number}} range
 * @returns {Promise<Omit<Matches, "matches"> & {matches?: number}>}
 */
async function readBatch(api, filter, range) {
  const { namespace, prefix, text, holder, state, markers, flat } = filter;
  if (!holder) {
    const tree = allowsFolders(filter) && !flat;
    return api.getOrStale("v1/search", { namespace, prefix, text, state, markers, tree, ...range });
  }
  // A search matches substrings, so it would list the leases of `pod-12` for `pod-1`.
  /** @type {Page} */
  const page = await api.getOrStale("v1/leases", { namespace, prefix, holder, ...range });
  const rows = (markers ? page.leases : withoutMarkers(page.leases)).map((lease) => ({
    namespace: lease.namespace,
    name: lease.name,
    lease,
  }));
  return { ...page, rows, matches: (range.after ?? page.next) ? undefined : rows.length };
}

/**
 * Replaces each small folder by its leases, if the first batch of a flat search has them all.
 * @param {Api} api
 * @param {Filter} filter
 * @param {Row[]} rows
 */
async function openSmallFolders(api, filter, rows) {
  const small = rows.filter(
    ({ folder }) => folder && !folder.pool && folder.leases <= SMALL_FOLDER_LEASES,
  );
  if (small.length === 0) return rows;
  const flat = await readBatch(api, { ...filter, flat: true }, { limit: BATCH_ROWS });
  return rows.flatMap((row) => {
    if (!small.includes(row)) return row;
    const leases = flat.rows.filter(
      ({ namespace, name }) => namespace === row.namespace && name.startsWith(row.name),
    );
    return leases.length === row.folder?.leases ? leases : row;
  });
}

/**
 * @param {Api} api
 * @param {Filter} filter
 * @param {Position} position
 */
export async function readPage(api, filter, { after, offset }) {
  const { sort, descending } = filter;
  const key = Object.hasOwn(SORT_KEYS, sort) ? SORT_KEYS[sort] : undefined;
  const reorders = key !== undefined || descending;
  const batch = await readBatch(api, filter, { after, limit: reorders ? BATCH_ROWS : PAGE_ROWS });
  if (key) {
    const keyOf = (/** @type {Row} */ row) => key(row.lease ?? {});
    batch.rows.sort((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)));
  }
  if (descending) batch.rows.reverse();

  const end = offset + PAGE_ROWS;
  const rows = batch.rows.slice(offset, end);
  // A second search is too slow in a large table, or without a quorum.
  const opensFolders = !batch.stale && !descending && (batch.matches ?? 0) <= BATCH_ROWS;
  const nextBatch = batch.next ? { after: batch.next, offset: 0 } : undefined;
  return {
    ...batch,
    rows: opensFolders ? await openSmallFolders(api, filter, rows) : rows,
    next: end < batch.rows.length ? { after, offset: end } : nextBatch,
    partlySorted: reorders && Boolean(after ?? batch.next),
  };
}

/**
 * The queues under the filter's prefix, or `undefined` if the leader does not provide them.
 * @param {Api} api
 * @param {Pick<Filter, "namespace" | "prefix">} filter
 */
export async function readQueues(api, { namespace, prefix }) {
  // The queue of the slots in `gpu/` has the name `gpu`.
  const start = prefix.replace(/\/\d*$/, "");
  const query = { namespace, prefix: start, standbys: true, limit: BATCH_ROWS };
  /** @type {Contention | undefined} */
  const contention = await api.getOptional("v1/queues", query);
  if (!contention?.queues.some(({ name }) => name.includes(MARKER_INFIX))) return contention;
  // Replicas wait for a job's marker only to take over if its run fails.
  const jobIds = new Set((await readAllJobs(api))?.jobs.map(idOf));
  const queues = contention.queues.map((queue) =>
    isMarker(queue, jobIds) ? { ...queue, marker: true, standbys: queue.waiters } : queue,
  );
  return { ...contention, queues };
}

/**
 * The queues that match the filter. The API cannot search them.
 * @param {Contention} contention
 * @param {Filter} filter
 */
export function matchingQueues({ queues }, { prefix, text }) {
  const wanted = text.normalize().toLowerCase();
  return queues.filter(
    ({ name, slots, holder = "", first }) =>
      (slots ? `${name}/` : name).startsWith(prefix.normalize()) &&
      [name, holder, first.holder].some((part) => part.toLowerCase().includes(wanted)),
  );
}
