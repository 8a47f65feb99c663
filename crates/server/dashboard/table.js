// Tables, and the buttons that turn their pages.

/** @import { Child } from "./dom.js" */
import { html } from "./dom.js";
import { button } from "./widgets.js";

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Child} cell
 * @property {boolean} [numeric]
 * @property {"lead" | "status" | "wide" | "labelled" | "hidden"} [phone] Its place in a compact row.
 *   The lead and the status share the first line, and the other cells share the last. A `wide`
 *   cell has its own line between them.
 * @property {() => void} [onSort] Makes the header a button.
 * @property {"ascending" | "descending"} [order] Set if the rows are sorted by this column.
 */

/** @param {(string | false | undefined)[]} names */
function classes(...names) {
  return names.filter(Boolean).join(" ") || undefined;
}

/**
 * A table. On a narrow screen, each row becomes a block of labelled values. On a phone, the rows
 * are compact if a column is the `lead`. Such a table also omits its empty columns.
 * @template Row
 * @param {Row[]} rows
 * @param {(row: Row, index: number) => string} keyOf Identifies a row across refreshes.
 * @param {(Column<Row> | false)[]} optionalColumns
 */
export function table(rows, keyOf, optionalColumns) {
  const offered = optionalColumns.filter((column) => column !== false);
  const isCompact = offered.some(({ phone }) => phone === "lead");
  const columns = offered.filter(({ cell, order }) => !isCompact || order || rows.some(cell));
  const headers = columns.map(({ title, numeric, phone, onSort, order }) => {
    const style = classes(numeric && "numeric", phone);
    const attributes = { scope: "col", class: style, "aria-sort": order };
    return html("th", attributes, onSort ? button(title, onSort) : title);
  });
  const body = rows.map((row, index) => {
    const cells = columns.map(({ title, numeric, phone, cell }) => {
      // Compact tables have many cells that do not apply to their row. Dashes would clutter them.
      const content = cell(row) || (!isCompact && "–");
      const style = classes(numeric && "numeric", phone);
      return html("td", { class: style, "data-title": title }, content);
    });
    return html("tr", { "data-key": keyOf(row, index) }, ...cells);
  });
  return html(
    "table",
    { class: isCompact && "compact" },
    html("thead", {}, html("tr", {}, ...headers)),
    html("tbody", {}, ...body),
  );
}

/**
 * The buttons Previous and Next, unless there is only one page.
 * @template Position
 * @param {Position[]} pages The pages up to the current one.
 * @param {Position | undefined} next
 * @param {(pages: Position[]) => void} turnTo
 */
export function pager(pages, next, turnTo) {
  if (pages.length === 1 && next === undefined) return undefined;
  return html(
    "div",
    { class: "buttons pager", "data-key": "pager" },
    button("Previous", pages.length > 1 && (() => turnTo(pages.slice(0, -1)))),
    html("span", { role: "status" }, `Page ${pages.length}`),
    button("Next", next !== undefined && (() => turnTo([...pages, next]))),
  );
}
