// The address of each view. It is in the URL's fragment, so links and the Back button work without
// a request to the member.

/** @import { Fields } from "./api.js" */
/** @import { LeaseKey } from "./types.js" */
import { queryString } from "./api.js";
import { html } from "./dom.js";
import { userText } from "./widgets.js";

/**
 * @param {string} view
 * @param {Fields} [parameters]
 */
export function address(view, parameters = {}) {
  return `#/${view}${queryString(parameters)}`;
}

export function currentRoute() {
  const [view, ...query] = location.hash.slice("#/".length).split("?");
  return { view, parameters: new URLSearchParams(query.join("?")) };
}

/** @param {LeaseKey} lease */
export function leaseLink({ namespace, name }) {
  return html("a", { href: address("lease", { namespace, name }) }, userText(name));
}

/**
 * A link to all leases of exactly this holder.
 * @param {string} holder
 */
export function holderLink(holder) {
  return html("a", { href: address("leases", { holder }), class: "quiet" }, userText(holder));
}
