// The controls above the list of leases: the search form, the states, and the path of the folder.
// The filter is also the query of the list's address.

/** @import { Filter, Identity } from "./types.js" */
import { html, render } from "./dom.js";
import { allowsFolders } from "./listing.js";
import { address } from "./route.js";
import { checkbox, field, searchInput, userText } from "./widgets.js";

const STATES = {
  "": "All",
  held: "Held",
  leaders: "Leaders",
  contended: "Contended",
  cooldown: "Cooling down",
  lost: "Recently lost",
  pinned: "Pinned",
};

/**
 * @param {URLSearchParams} parameters
 * @param {string} [ownNamespace] The only namespace that the user may read.
 * @returns {Filter}
 */
export function parseFilter(parameters, ownNamespace) {
  const holder = parameters.get("holder") ?? "";
  const state = parameters.get("state") ?? "";
  return {
    namespace: parameters.get("namespace") ?? ownNamespace ?? "",
    prefix: parameters.get("prefix") ?? "",
    holder,
    text: holder ? "" : (parameters.get("text") ?? ""),
    state: !holder && Object.hasOwn(STATES, state) ? state : "",
    markers: parameters.has("markers"),
    flat: parameters.has("flat"),
    sort: parameters.get("sort") ?? "",
    descending: parameters.has("descending"),
  };
}

/**
 * A link to each folder of the prefix.
 * @param {Filter} filter
 */
function folderPath(filter) {
  const parts = filter.prefix.match(/[^/]*\/|[^/]+/g) ?? [];
  const links = ["All names", ...parts].map((part, depth) => {
    const href = address("leases", { ...filter, prefix: parts.slice(0, depth).join("") });
    const current = depth === parts.length && "location";
    return html("a", { href, "aria-current": current }, userText(part));
  });
  return html("nav", { class: "path", "aria-label": "Folder" }, ...links);
}

export class FilterBar {
  #filter;
  #identity;
  #namespace = html("select");
  #states = html("nav", { class: "chips", "aria-label": "State" });
  #path = html("div");
  #folders = html("input", { type: "checkbox" });

  /**
   * @param {Filter} filter
   * @param {Identity} identity
   * @param {(change: Partial<Filter>) => void} onChange
   */
  constructor(filter, identity, onChange) {
    this.#filter = filter;
    this.#identity = identity;
    const text = searchInput({ value: filter.text });
    const markers = html("input", { type: "checkbox", checked: filter.markers });
    const form = html(
      "form",
      { class: "search", role: "search" },
      field("Name or holder contains", text),
      field("Namespace", this.#namespace),
      html("button", { class: "primary" }, "Search"),
    );
    form.onsubmit = (event) => {
      event.preventDefault();
      const wanted = text.value.trim();
      onChange({ namespace: this.#namespace.value, text: wanted, ...(wanted && { holder: "" }) });
    };
    this.#namespace.onchange = () => form.requestSubmit();
    markers.onchange = () => onChange({ markers: markers.checked });
    this.#folders.onchange = () => onChange({ flat: !this.#folders.checked });
    const options = [checkbox("Folders", this.#folders), checkbox("Job markers", markers)];
    this.element = html(
      "div",
      { class: "stack" },
      form,
      html("div", { class: "title" }, this.#states, html("div", { class: "options" }, ...options)),
      this.#path,
    );
    this.showFilter(filter);
    this.showNamespaces([]);
  }

  /** @param {Filter} filter */
  showFilter(filter) {
    this.#filter = filter;
    const states = Object.entries(STATES).map(([state, title]) => {
      const href = address("leases", { ...filter, state, holder: "" });
      const current = state === filter.state && !filter.holder && "true";
      return html("a", { href, "aria-current": current }, title);
    });
    render(this.#states, ...states);
    render(this.#path, filter.prefix !== "" && folderPath(filter));
    this.#path.hidden = !filter.prefix;
    this.#folders.disabled = !allowsFolders(filter);
    this.#folders.checked = allowsFolders(filter) && !filter.flat;
  }

  /** @param {string[]} inUse */
  showNamespaces(inUse) {
    const chosen = this.#filter.namespace;
    const options = [...new Set([this.#identity.namespace ?? "", ...inUse, chosen])].map((value) =>
      html("option", { value, "data-key": value, selected: value === chosen }, value || "All"),
    );
    render(this.#namespace, ...options);
  }
}
