// Shows waiters: those of one queue, and the first of each contended lease or pool.

/** @import { QueueSummary, Waiter, Waiters } from "./types.js" */
import { html } from "./dom.js";
import { count, duration } from "./format.js";
import { occupancy } from "./pool.js";
import { holderLink, leaseLink } from "./route.js";
import { table } from "./table.js";
import { NO_ANSWER, badge, card, note, userText } from "./widgets.js";

export const NO_QUEUES =
  "The waiters are unknown: the cluster has no leader, or its leader runs an earlier release.";

/**
 * A leader of an earlier release does not report the time.
 * @param {Waiter} waiter
 */
export function waitingTime({ waited_ms, exact }) {
  if (waited_ms === undefined) return undefined;
  return (exact === false ? "at least " : "") + duration(waited_ms);
}

/** @param {Waiter} waiter */
export function waiterName({ holder, connected }) {
  return html("span", {}, userText(holder), " ", !connected && badge("warning", "disconnected"));
}

/**
 * @param {string} title
 * @param {Waiters | undefined} queue
 */
export function queueCard(title, queue) {
  if (!queue?.total) return card(title, note(queue ? "No waiters." : NO_ANSWER));
  const items = queue.waiters.map((waiter) => {
    const time = waitingTime(waiter);
    const waited = time && html("span", { class: "note" }, `waiting for ${time}`);
    return html("li", {}, html("div", { class: "title" }, waiterName(waiter), waited));
  });
  const others = queue.total - items.length;
  return card(
    title,
    html("ol", { class: "queue" }, ...items),
    others > 0 && note(`and ${count(others)} more`),
  );
}

/** @param {QueueSummary} queue */
function heldBy(queue) {
  if (queue.slots) return html("span", {}, badge("accent", "pool"), " ", occupancy(queue));
  return queue.holder && holderLink(queue.holder);
}

/**
 * @param {QueueSummary[]} queues
 * @param {boolean} withNamespaces
 */
export function queuesTable(queues, withNamespaces) {
  // A pool and a lease can have the same name.
  return table(queues, ({ namespace, name, slots }) => JSON.stringify([namespace, name, !slots]), [
    { title: "Name", phone: "lead", cell: leaseLink },
    withNamespaces && { title: "Namespace", cell: ({ namespace }) => userText(namespace) },
    { title: "Holder", phone: "labelled", cell: heldBy },
    {
      title: "Waiters",
      phone: "status",
      cell: ({ waiters }) => badge("warning", `${count(waiters)} waiting`),
    },
    { title: "First waiter", phone: "labelled", cell: ({ first }) => waiterName(first) },
    { title: "Waited", numeric: true, phone: "labelled", cell: ({ first }) => waitingTime(first) },
  ]);
}
