// The overview's first card: overdue, hung and failing jobs, full pools, and blocked locks.

/** @import { Contention, JobPage } from "./types.js" */
import { html, render } from "./dom.js";
import { count } from "./format.js";
import { jobItem, queueItem } from "./items.js";
import { isBlocked } from "./queues.js";
import { hasHitLimit, isFailing, isOverdue } from "./runs.js";
import { button, card, loading, note } from "./widgets.js";

/** Each kind of problem has its own limit, so that it cannot hide another kind. */
const ITEMS_PER_KIND = 3;

export function attentionCard() {
  const content = html("div", { class: "stack attention" }, loading());
  let limit = ITEMS_PER_KIND;

  /**
   * @param {Contention | undefined} contention
   * @param {JobPage | undefined} page
   */
  function draw(contention, page) {
    const { jobs, now_ms: now } = page ?? { jobs: [], now_ms: 0 };
    const { queues, total, truncated } = contention ?? { queues: [], total: 0 };
    const blocked = queues.filter(isBlocked);
    const notOverdue = jobs.filter((job) => !isOverdue(job));
    const kinds = [
      jobs.filter(isOverdue),
      notOverdue.filter(hasHitLimit),
      blocked.filter(({ slots }) => slots),
      blocked.filter(({ slots }) => !slots),
      notOverdue.filter((job) => isFailing(job) && !hasHitLimit(job)),
    ];
    const items = kinds.flatMap((kind) =>
      kind.slice(0, limit).map((it) => ("attempts" in it ? jobItem(it, now) : queueItem(it))),
    );
    const hidden = kinds.flat().length - items.length;
    const isPartial = !contention || !page || truncated || total > queues.length;
    function showAll() {
      limit = Infinity;
      draw(contention, page);
    }
    render(
      content,
      items.length > 0 && html("ul", { class: "items" }, ...items),
      hidden > 0 && button(`Show ${count(hidden)} more`, showAll),
      isPartial && note("Not all jobs and queues could be checked."),
      !isPartial && items.length === 0 && note("No job, pool or lock needs attention."),
    );
  }
  return { element: card("Needs attention", content), draw };
}
