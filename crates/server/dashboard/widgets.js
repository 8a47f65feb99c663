// The building blocks that several views share.

/** @import { Attributes, Child } from "./dom.js" */
import { html } from "./dom.js";

/** @typedef {"good" | "warning" | "bad" | "neutral" | "accent"} Tone */

export const NO_ANSWER = "Not available: the leader did not provide it.";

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

export function loading() {
  return html("p", { class: "note loading" }, "Loading…");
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
 * @param {string} label
 * @param {HTMLInputElement} control
 */
export function checkbox(label, control) {
  return html("label", { class: "check" }, control, label);
}

/** @param {Attributes} attributes */
export function searchInput(attributes) {
  return html("input", {
    type: "search",
    autocapitalize: "off",
    spellcheck: "false",
    ...attributes,
  });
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
