// Shows the state of a lease, in the list and on the lease's own page.

/** @import { Held, Lease, Stale } from "./types.js" */
import { html } from "./dom.js";
import { duration } from "./format.js";
import { badge, banner } from "./widgets.js";

/** @param {Lease} lease */
function mainBadge({ held, cooldown }) {
  if (!held) return badge("neutral", cooldown ? "cooldown" : "free");
  if (held.ending !== undefined) return badge("bad", "ending");
  return held.confirmed ? badge("good", "held") : badge("warning", "unconfirmed");
}

/** @param {Lease} lease */
export function stateBadges(lease) {
  return html("span", {}, mainBadge(lease), " ", lease.pins && badge("accent", "pinned"));
}

/** @param {Held} held */
export function timeLeft({ remaining_ms, ttl_ms }) {
  const bar = html("progress", { max: ttl_ms, value: remaining_ms, "aria-hidden": "true" });
  return html("span", { class: "time-left" }, duration(remaining_ms), bar);
}

/** @param {Stale} stale */
export function staleWarning({ member, heard_ago_ms }) {
  const contact = heard_ago_ms === undefined ? "since it started" : `for ${duration(heard_ago_ms)}`;
  return banner(
    "warning",
    `This may be out of date: member ${member} has been cut off from its cluster ${contact}.`,
  );
}
