// Draws a lease's holders over time, with a lane for each holder.
//
// The API has the end of each past grant, but not its start. The grant started at some time after
// the previous end, so that span is dotted. Only the current grant can have a solid bar.
// The history's table has the same facts for screen readers.

/** @import { End, Lease } from "./types.js" */
/** @import { Tone } from "./widgets.js" */
import { html, svg } from "./dom.js";
import { duration } from "./format.js";
import { toneOf } from "./history.js";
import { card, note, userText } from "./widgets.js";

const GRANTS_MAX = 20;
const LANES_MAX = 8;
/** Leaves room to the left of the oldest mark. */
const MARGIN = 1.05;

/**
 * @typedef {object} Span A grant. Its times count back from now.
 * @property {string} holder
 * @property {number} to
 * @property {number} [from] Its start if `exact`, otherwise the end of the previous grant.
 * @property {boolean} [exact]
 * @property {string} [why] Absent for the current grant.
 */

/**
 * The grants that fit, newest first.
 * @param {Lease} lease
 * @param {End[]} ends Newest first.
 * @returns {Span[]}
 */
function spansOf({ held, last_end }, ends) {
  /** @type {Span[]} */
  const spans = ends.map(({ holder, why, ago_ms }, index) => ({
    holder,
    why,
    to: ago_ms,
    from: ends[index + 1]?.ago_ms,
  }));
  // The history is read after the lease. It may already have the end of that grant, and its times
  // count back from a later instant.
  if (held && !ends.some(({ token }) => token === held.token)) {
    const delay = last_end?.token === ends[0].token ? ends[0].ago_ms - last_end.ago_ms : 0;
    const { holder, held_for_ms } = held;
    const age = held_for_ms === undefined ? undefined : held_for_ms + delay;
    spans.unshift({ holder, to: 0, from: age ?? ends[0].ago_ms, exact: age !== undefined });
  }
  const holders = new Set();
  return spans.slice(0, GRANTS_MAX).filter(({ holder }) => holders.add(holder).size <= LANES_MAX);
}

/**
 * The mark of an end. Its shape repeats its colour.
 * @param {Tone} tone
 * @param {string} x
 */
function mark(tone, x) {
  const shapes = { bad: "M-5-5L5 5M-5 5L5-5", warning: "M0-5L5 0L0 5L-5 0Z" };
  const d = tone === "bad" || tone === "warning" ? shapes[tone] : "M0-6V6";
  return svg("svg", { x, y: "50%" }, svg("path", { class: `mark ${tone}`, d }));
}

/**
 * @param {boolean | undefined} exact
 * @param {string} x1
 * @param {string} x2
 */
function bar(exact, x1, x2) {
  return svg("line", { class: exact ? "span exact" : "span", x1, x2, y1: "50%", y2: "50%" });
}

/**
 * @param {SVGElement} symbol
 * @param {string} meaning
 */
function legendItem(symbol, meaning) {
  return html("li", {}, svg("svg", { width: 20, height: 14 }, symbol), meaning);
}

/**
 * @param {Lease} lease
 * @param {End[]} ends Newest first.
 */
export function timelineCard(lease, ends) {
  if (ends.length === 0) return undefined;
  const spans = spansOf(lease, ends);
  const oldest = spans.map(({ exact, from = 0, to }) => (exact ? from : to));
  const range = MARGIN * Math.max(1000, ...oldest);
  const x = (/** @type {number} */ ago) => `${100 * Math.max(0, 1 - ago / range)}%`;

  const lanes = [...new Set(spans.map(({ holder }) => holder))].flatMap((holder) => {
    const own = spans.filter((span) => span.holder === holder);
    const bars = own.map(({ exact, from = range, to }) => bar(exact, x(from), x(to)));
    const marks = own.map(({ why, to }) => why && mark(toneOf(why), x(to)));
    return [html("span", {}, userText(holder)), svg("svg", { class: "lane" }, ...bars, ...marks)];
  });
  const labels = [`${duration(range)} ago`, "now"].map((label) => html("span", {}, label));
  const reasons = [...new Set(spans.flatMap(({ why }) => why ?? []))];
  const legend = [
    spans[0].exact && legendItem(bar(true, "15%", "85%"), "current grant"),
    ...reasons.map((why) => legendItem(mark(toneOf(why), "50%"), why)),
  ];
  return card(
    "Holders over time",
    html(
      "div",
      { class: "stack", "aria-hidden": "true" },
      html("div", { class: "timeline" }, ...lanes, html("div", { class: "x-axis" }, ...labels)),
      html("ul", { class: "legend" }, ...legend),
    ),
    note(
      "The chart shows only the ends of grants. A grant started somewhere on its dotted line, or before the chart.",
    ),
  );
}
