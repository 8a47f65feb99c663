// Shows the workers of a pool of shards, and the pools that need attention.

/** @import { Child } from "./dom.js" */
/** @import { Pool, TroubledShards } from "./types.js" */
import { count, duration } from "./format.js";
import { problemItem } from "./items.js";
import { table } from "./table.js";
import { card, userText } from "./widgets.js";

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
    pool.other_holder && [
      userText(pool.other_holder),
      ` has the count ${pool.other_slots}, and `,
      pool.holder ? userText(pool.holder) : "another worker",
      ` has ${slots}, so the first gets no shard until the others have stopped`,
    ],
    unowned > 0 && [`${count(unowned)} of ${count(slots)} have no owner; last worker ${since} ago`],
    first && [
      `${count(failing)} of ${count(slots)} have failed lately, such as ${first.slot} with `,
      userText(first.error),
      ": read the log of ",
      userText(first.holder),
    ],
    stuck && [userText(stuck), " does not give up its shards: end that process"],
  ].filter((problem) => Array.isArray(problem));
  const details = problems.flatMap((problem, index) => (index ? [" · ", ...problem] : problem));
  return problemItem(pool, worstProblem(pool), ...details);
}

/** @param {TroubledShards} pool */
function worstProblem({ other_holder, unowned, first_failing }) {
  if (other_holder) return "counts differ";
  if (unowned > 0) return "shards without a worker";
  return first_failing ? "shards fail" : "not balanced";
}
