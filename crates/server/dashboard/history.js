// Shows how grants ended.

/** @import { End, EndOf } from "./types.js" */
/** @import { Tone } from "./widgets.js" */
import { html } from "./dom.js";
import { duration } from "./format.js";
import { leaseLink } from "./route.js";
import { badge, note, table, userText } from "./widgets.js";

/** @type {Record<string, [Tone, string] | undefined>} */
const REASONS = {
  expired: ["bad", "not extended in time"],
  unconfirmed: ["warning", "the new holder did not confirm it"],
  released: ["neutral", "by its holder"],
  transferred: ["neutral", "to another holder"],
  revoked: ["warning", "no reason given"],
  restored: ["warning", "the cluster was restored from a backup"],
};

/** @param {End} end */
function reason(end) {
  const [tone, explanation] = REASONS[end.why] ?? ["neutral", ""];
  return html(
    "span",
    {},
    badge(tone, end.why),
    " ",
    end.reason ? userText(end.reason) : explanation,
  );
}

/**
 * @param {EndOf[]} ends
 * @param {{withNames: boolean}} options
 */
export function historyTable(ends, { withNames }) {
  if (ends.length === 0) return note("The history has no ended grant.");
  const rows = table(ends, ({ end }) => end.token, [
    withNames && { title: "Lease", cell: leaseLink },
    { title: "Holder", cell: ({ end }) => userText(end.holder) },
    { title: "Reason", cell: ({ end }) => reason(end) },
    { title: "Ended", numeric: true, cell: ({ end }) => `${duration(end.ago_ms)} ago` },
    { title: "Left at last extend", numeric: true, cell: ({ end }) => duration(end.remained_ms) },
    { title: "Token", numeric: true, cell: ({ end }) => end.token },
  ]);
  const clock = note("These times are on the lease clock, which stops while no lease is held.");
  return html("div", { class: "stack" }, rows, clock);
}
