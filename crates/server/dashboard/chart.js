// A line chart of the last minutes. Lines differ in their dashes as well as their colour, and the
// legend states the current values, so the chart needs neither colour nor sight.

import { html, svg } from "./dom.js";
import { duration } from "./format.js";

const SPAN_STEP_MS = 30_000;

/**
 * @typedef {object} Series
 * @property {string} name
 * @property {(number | undefined)[]} values One for each time. `undefined` leaves a gap.
 */

/**
 * The top of an axis: a round number whose half is round too.
 * @param {number} largest
 */
function axisTop(largest) {
  if (largest <= 0) return 1;
  const magnitude = 10 ** Math.floor(Math.log10(largest));
  return magnitude * ([1, 2, 3, 4, 6, 8].find((step) => step * magnitude >= largest) ?? 10);
}

/**
 * @param {number[]} times In milliseconds, ascending.
 * @param {Series[]} series
 * @param {(value: number) => string} format Adds the unit.
 */
export function chart(times, series, format) {
  const now = times.at(-1) ?? 0;
  const span = Math.max(1, Math.ceil((now - (times[0] ?? 0)) / SPAN_STEP_MS)) * SPAN_STEP_MS;
  const top = axisTop(
    Math.max(...series.flatMap(({ values }) => values.map((value) => value ?? 0))),
  );
  const withUnit = (/** @type {number | undefined} */ value) =>
    value === undefined ? "–" : format(value);

  const lines = series.map(({ values }, line) => {
    const steps = values.map((value, index) => {
      if (value === undefined) return "";
      const point = `${100 - (100 * (now - times[index])) / span} ${100 - (100 * value) / top}`;
      // A segment of length zero draws a dot for a single value.
      return values[index - 1] === undefined ? `M${point}h0` : `L${point}`;
    });
    return svg("path", { class: `line line-${line}`, d: steps.join("") });
  });
  const legend = series.map(({ name, values }, line) => {
    const sample = svg("path", { class: `line line-${line}`, d: "M1 4H25" });
    const key = svg("svg", { width: 26, height: 8, "aria-hidden": "true" }, sample);
    return html("li", {}, key, `${name} `, html("strong", {}, withUnit(values.at(-1))));
  });
  const plot = html(
    "div",
    { class: "plot", "aria-hidden": "true" },
    axis("y-axis", [top, top / 2, 0].map(withUnit)),
    svg(
      "svg",
      { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
      svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" }),
      ...lines,
    ),
    axis("x-axis", [`${duration(span)} ago`, "now"]),
  );
  return html("div", {}, plot, html("ul", { class: "legend" }, ...legend));
}

/**
 * @param {string} style
 * @param {string[]} labels
 */
function axis(style, labels) {
  return html("div", { class: style }, ...labels.map((label) => html("span", {}, label)));
}
