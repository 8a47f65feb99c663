// The building blocks that several views share.

/** @import { Attributes, Child } from "./dom.js" */
import { html } from "./dom.js";

/** @typedef {"good" | "warning" | "bad" | "neutral" | "accent"} Tone */

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Child} cell
 * @property {boolean} [numeric]
 * @property {() => void} [onSort] Makes the header a button.
 * @property {"ascending" | "descending"} [order] Set if the rows are sorted by this column.
 */

/**
 * A view's heading. It takes the focus after a navigation, so that screen readers announce it.
 * @param {Child} title
 */
export function heading(title) {
  return html("h1", { tabindex: -1 }, title);
}

/**
 * Text that a user chose. It wraps anywhere, and its direction cannot affect the text around it.
 * @param {string} text
 */
export function userText(text) {
  return html("bdi", {}, text);
}

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return html("span", { class: `badge ${tone}` }, text);
}

/** @param {Child[]} children */
export function note(...children) {
  return html("p", { class: "note" }, ...children);
}

/**
 * @param {Tone} tone
 * @param {Child[]} children
 */
export function banner(tone, ...children) {
  return html("p", { class: `banner ${tone}` }, ...children);
}

/**
 * @param {string} title
 * @param {Child[]} children
 */
export function card(title, ...children) {
  const attributes = { class: "card", "aria-label": title, "data-key": title };
  return html("section", attributes, html("h2", {}, title), ...children);
}

/**
 * @param {string} label
 * @param {(() => void) | false} onClick `false` disables the button, which can still have the focus.
 * @param {Attributes} [attributes]
 */
export function button(label, onClick, attributes = {}) {
  const element = html(
    "button",
    { type: "button", "aria-disabled": !onClick && "true", ...attributes },
    label,
  );
  element.onclick = onClick || null;
  return element;
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 */
export function field(label, control) {
  return html("label", { class: "field" }, html("span", {}, label), control);
}

/**
 * A list of terms and their values. Terms without a value are left out.
 * @param {"facts" | "tiles" | "counts"} style
 * @param {Record<string, Child>} values
 */
export function definitions(style, values) {
  const items = Object.entries(values).map(
    ([term, value]) =>
      value && html("div", { "data-key": term }, html("dt", {}, term), html("dd", {}, value)),
  );
  return html("dl", { class: style }, ...items);
}

/**
 * A table. On a narrow screen, each row becomes a block of labelled values.
 * @template Row
 * @param {Row[]} rows
 * @param {(row: Row, index: number) => string} keyOf Identifies a row across refreshes.
 * @param {(Column<Row> | false)[]} optionalColumns
 */
export function table(rows, keyOf, optionalColumns) {
  const columns = optionalColumns.filter((column) => column !== false);
  const headers = columns.map(({ title, numeric, onSort, order }) => {
    const attributes = { scope: "col", class: numeric && "numeric", "aria-sort": order };
    return html("th", attributes, onSort ? button(title, onSort) : title);
  });
  const body = rows.map((row, index) => {
    const cells = columns.map(({ title, numeric, cell }) =>
      html("td", { class: numeric && "numeric", "data-title": title }, cell(row) || "–"),
    );
    return html("tr", { "data-key": keyOf(row, index) }, ...cells);
  });
  return html(
    "table",
    {},
    html("thead", {}, html("tr", {}, ...headers)),
    html("tbody", {}, ...body),
  );
}
