// Shows the workers of a pool of shards, and the pools that need attention.

/** @import { Child } from "./dom.js" */
/** @import { Pool, TroubledShards } from "./types.js" */
import { count, duration } from "./format.js";
import { item } from "./items.js";
import { table } from "./table.js";
import { badge, card, userText } from "./widgets.js";

/**
 * The share of each holder. An ordinary pool, whose holders have one slot each, gets no card.
 * @param {Pool} pool
 * @param {(holder: string) => Child} showHolder
 */
export function sharesCard({ held, partial }, showHolder) {
  /** @type {Map<string, number>} */
  const shares = new Map();
  for (const { holder } of held) shares.set(holder, (shares.get(holder) ?? 0) + 1);
  if (partial || shares.size === held.length) return undefined;
  const rows = [...shares].sort(([one], [other]) => one.localeCompare(other));
  return card(
    "Workers",
    table(rows, ([holder]) => holder, [
      { title: "Worker", phone: "lead", cell: ([holder]) => showHolder(holder) },
      { title: "Shards", numeric: true, phone: "status", cell: ([, share]) => count(share) },
    ]),
  );
}

/**
 * @param {TroubledShards} pool
 * @param {number} now
 */
export function troubledItem(pool, now) {
  const { slots, unowned, failing, first_failing: first, stuck_holder: stuck } = pool;
  const since = duration(Math.max(0, now - pool.last_poll_ms));
  const problems = [
    unowned > 0 && [`${count(unowned)} of ${count(slots)} have no owner; last worker ${since} ago`],
    first && [
      `${count(failing)} of ${count(slots)} have failed lately, such as ${first.slot} with `,
      userText(first.error),
      ": read the log of ",
      userText(first.holder),
    ],
    pool.other_slots && [
      `Workers have the counts ${Math.min(slots, pool.other_slots)} and `,
      `${Math.max(slots, pool.other_slots)}, and can process the same key`,
    ],
    stuck && [userText(stuck), " does not give up its shards: end that process"],
  ].filter((problem) => Array.isArray(problem));
  const status = unowned > 0 ? "shards without a worker" : first ? "shards fail" : "not balanced";
  const details = problems.flatMap((problem, index) => (index ? [" · ", ...problem] : problem));
  return item(pool, badge("bad", status), ...details);
}
