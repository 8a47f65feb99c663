// Shows how grants ended.

/** @import { End, EndOf } from "./types.js" */
/** @import { Tone } from "./widgets.js" */
import { html } from "./dom.js";
import { duration } from "./format.js";
import { leaseLink } from "./route.js";
import { table } from "./table.js";
import { badge, note, userText } from "./widgets.js";

/** @type {Record<string, [Tone, string] | undefined>} */
const REASONS = {
  expired: ["bad", "not extended in time"],
  unconfirmed: ["warning", "the new holder did not confirm it"],
  released: ["neutral", "by its holder"],
  transferred: ["neutral", "to another holder"],
  revoked: ["warning", "no reason given"],
  restored: ["warning", "the cluster was restored from a backup"],
};

/** @param {string} why */
export function toneOf(why) {
  return REASONS[why]?.[0] ?? "neutral";
}

/**
 * Who held the grant, and why and when it ended.
 * @param {End} end
 */
export function endSummary({ holder, why, reason, ago_ms }) {
  const parts = [userText(holder), " ", badge(toneOf(why), why), ` ${duration(ago_ms)} ago`];
  return html("span", { class: "sentence" }, ...parts, ...(reason ? [": ", userText(reason)] : []));
}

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
    withNames && { title: "Lease", phone: "lead", cell: leaseLink },
    {
      title: "Holder",
      phone: withNames ? undefined : "lead",
      cell: ({ end }) => userText(end.holder),
    },
    {
      title: "Held",
      numeric: true,
      phone: "labelled",
      cell: ({ held_ms }) => held_ms !== undefined && duration(held_ms),
    },
    { title: "Reason", cell: ({ end }) => reason(end) },
    {
      title: "Ended",
      numeric: true,
      phone: "status",
      cell: ({ end }) => `${duration(end.ago_ms)} ago`,
    },
    {
      title: "Left at last extend",
      numeric: true,
      phone: "hidden",
      cell: ({ end }) => duration(end.remained_ms),
    },
    { title: "Token", numeric: true, phone: "hidden", cell: ({ end }) => end.token },
  ]);
  const clock = note("These ages omit any time without leases before this member started.");
  return html("div", { class: "stack" }, rows, clock);
}
