// The overview's first card: failing leaders, refused applications, overdue, hung and failing jobs,
// full pools, and blocked locks.

/** @import { Activity, Contention, JobPage } from "./types.js" */
import { problemItems } from "./applications.js";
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
   * @param {Activity | undefined} activity
   */
  function draw(contention, page, activity) {
    const { jobs, now_ms: now } = page ?? { jobs: [], now_ms: 0 };
    const { queues, total, truncated } = contention ?? { queues: [], total: 0 };
    const blocked = queues.filter(isBlocked);
    const notOverdue = jobs.filter((job) => !isOverdue(job));
    const subjects = [
      jobs.filter(isOverdue),
      notOverdue.filter(hasHitLimit),
      blocked.filter(({ slots }) => slots),
      blocked.filter(({ slots }) => !slots),
      notOverdue.filter((job) => isFailing(job) && !hasHitLimit(job)),
    ];
    const problems = activity ? problemItems(activity) : [];
    const items = [
      ...problems.flatMap((kind) => kind.slice(0, limit)),
      ...subjects.flatMap((kind) =>
        kind.slice(0, limit).map((it) => ("attempts" in it ? jobItem(it, now) : queueItem(it))),
      ),
    ];
    const hidden = problems.flat().length + subjects.flat().length - items.length;
    const isPartial = !contention || !page || !activity || truncated || total > queues.length;
    function showAll() {
      limit = Infinity;
      draw(contention, page, activity);
    }
    render(
      content,
      items.length > 0 && html("ul", { class: "items" }, ...items),
      hidden > 0 && button(`Show ${count(hidden)} more`, showAll),
      isPartial && note("Not all applications, jobs and queues could be checked."),
      !isPartial &&
        items.length === 0 &&
        note("No leader, application, job, pool or lock needs attention."),
    );
  }
  return { element: card("Needs attention", content), draw };
}
