// The overview, for the owners of services: what needs attention, the applications and their leases.

/** @import { Context, Status, View } from "./types.js" */
import { leaseTiles } from "./cluster.js";
import { html, render } from "./dom.js";
import { highlights } from "./highlights.js";
import { healthBadge, healthReasons } from "./members.js";
import { address } from "./route.js";
import { definitions, heading, searchInput } from "./widgets.js";

function searchForm() {
  const label = "Find a lease or holder";
  const input = searchInput({ "aria-label": label, placeholder: label });
  const submit = html("button", { class: "primary" }, "Search");
  const form = html("form", { class: "search", role: "search" }, input, submit);
  form.onsubmit = (event) => {
    event.preventDefault();
    location.hash = address("leases", { text: input.value.trim() });
  };
  return form;
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function overview({ api }) {
  /** @type {Status | undefined} */
  let status;
  const health = html("span", { role: "status" });
  const summary = html("div", { class: "stack" });
  const cards = highlights(api, () => status);

  /** @param {AbortSignal} signal */
  async function refresh(signal) {
    /** @type {Status} */
    const response = await api.get("v1/status");
    if (signal.aborted) return;
    status = response;
    render(health, "Cluster health ", healthBadge(status));
    render(summary, ...healthReasons(status), definitions("tiles", leaseTiles(status)));
  }

  const title = html("div", { class: "options" }, heading("Overview"), health);
  const element = html(
    "div",
    { class: "stack" },
    html("div", { class: "title" }, title, searchForm()),
    summary,
    ...cards.elements,
  );
  return { title: "Overview", element, feeds: () => [{ refresh }, ...cards.feeds] };
}
