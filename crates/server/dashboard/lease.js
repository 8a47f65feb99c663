// One lease: its grant, queue, pins and history, and the actions on it.

/** @import { Action } from "./actions.js" */
/** @import { Context, Ends, Held, Lease, LeaseKey, Queue, View } from "./types.js" */
import { confirmAction, endCooldown, pin, revoke, transfer, unpin } from "./actions.js";
import { html, render } from "./dom.js";
import { count, dateAndTime, duration } from "./format.js";
import { historyTable } from "./history.js";
import { staleWarning, stateBadges, timeLeft } from "./state.js";
import { badge, button, card, definitions, heading, note, table, userText } from "./widgets.js";

const HISTORY_ENDS = 100;
/** The roles that are offered actions. The member checks each call itself. */
const ADMIN_ROLES = ["operator", "app-admin"];
const NO_ANSWER = "Not available: the leader did not provide it.";

/**
 * A grant from below cluster version 3 has no start time. The leader may know a lower bound.
 * @param {Held} held
 * @param {Queue["grant"]} estimate
 */
function ageFacts({ token, held_for_ms }, estimate) {
  const age = held_for_ms === undefined ? estimate : { token, held_for_ms, exact: true };
  if (age?.token !== token) return { "Held for": "unknown" };
  const time = duration(age.held_for_ms);
  if (!age.exact) return { "Held for": `at least ${time}` };
  return { "Held for": time, "Held since": `about ${dateAndTime(Date.now() - age.held_for_ms)}` };
}

/**
 * @param {Lease} lease
 * @param {Queue | undefined} queue
 */
function grantCard(lease, queue) {
  const { held, cooldown } = lease;
  return card(
    "Grant",
    definitions("facts", {
      State: html("span", { role: "status" }, stateBadges(lease)),
      Holder: held && userText(held.holder),
      ...(held && ageFacts(held, queue?.grant)),
      "Time left": held && timeLeft(held),
      Namespace: userText(lease.namespace),
      Token: held?.token,
      TTL: held && duration(held.ttl_ms),
      Value: held?.value && userText(held.value),
      "Revoked because": held?.ending && userText(held.ending),
      "Next holder": held?.ending_heir && userText(held.ending_heir),
      "Cooldown left": cooldown && duration(cooldown.remaining_ms),
      "Reserved for": cooldown?.admitted && userText(cooldown.admitted),
    }),
  );
}

/** @param {Queue | undefined} queue */
function queueCard(queue) {
  if (!queue?.total) return card("Queue", note(queue ? "No waiters." : NO_ANSWER));
  const waiters = queue.waiters.map(({ holder, connected }) =>
    html("li", {}, userText(holder), " ", !connected && badge("warning", "disconnected")),
  );
  const others = queue.total - waiters.length;
  return card("Queue", html("ol", {}, ...waiters), others > 0 && note(`and ${count(others)} more`));
}

/**
 * @param {Lease} lease
 * @param {((action: Action) => void) | false} offer
 */
function pinsCard({ pins }, offer) {
  if (!pins) return card("Pins", note("No pins."));
  return card(
    "Pins",
    table(pins, ({ entity }) => entity, [
      { title: "Owner", cell: ({ entity }) => userText(entity) },
      { title: "Reason", cell: ({ why }) => why && userText(why) },
      offer && {
        title: "Action",
        numeric: true,
        cell: ({ entity }) =>
          button("Unpin", () => offer(unpin(entity)), { "aria-label": `Unpin ${entity}` }),
      },
    ]),
  );
}

/** @param {Ends | undefined} history */
function historyCard(history) {
  return card(
    "History",
    history ? historyTable(history.ends, { withNames: false }) : note(NO_ANSWER),
    history?.ends.length === HISTORY_ENDS && note(`These are the newest ${HISTORY_ENDS} ends.`),
  );
}

/**
 * Rejects `.` and `..`. The browser resolves them, so a link could make the page call another path.
 * @param {string} text
 */
function pathSegment(text) {
  if (text === "." || text === "..") throw new Error(`"${text}" is not a valid name or namespace.`);
  return encodeURIComponent(text);
}

/**
 * @param {Context} context
 * @param {LeaseKey} key
 * @returns {View}
 */
export function leaseView({ api, identity, restart }, key) {
  const buttons = html("div", { class: "buttons" });
  const outcome = html("div", { role: "status" });
  const details = html("div", { class: "stack" }, note("Loading…"));
  const mayAct = ADMIN_ROLES.includes(identity.role);
  const pinOwner = identity.authentication === "disabled" ? "dashboard" : identity.principal;

  /** @param {Action} action */
  function offer(action) {
    render(outcome);
    confirmAction(api, key, action, (message) => {
      render(outcome, message);
      restart();
    });
  }

  /** @param {AbortSignal} signal */
  async function refresh(signal) {
    const path = `v1/leases/${pathSegment(key.namespace)}/${pathSegment(key.name)}`;
    /** @type {Lease} */
    const lease = await api.getOrStale(path);
    /** @type {[Queue?, Ends?]} */
    const [queue, history] = lease.stale
      ? []
      : await Promise.all([
          api.getOptional("v1/queue", { ...key }),
          api.getOptional("v1/history", { ...key, limit: HISTORY_ENDS }),
        ]);
    if (signal.aborted) return;

    const { held, cooldown, last_end } = lease;
    const waiters = queue?.waiters.map(({ holder }) => holder) ?? [];
    if (mayAct) {
      render(
        buttons,
        button("Pin", () => offer(pin(pinOwner))),
        button("Transfer", held !== undefined && (() => offer(transfer(held, waiters)))),
        button("Revoke", held !== undefined && (() => offer(revoke(held)))),
        cooldown && last_end && button("End cooldown", () => offer(endCooldown(last_end))),
      );
    }
    render(
      details,
      lease.stale && staleWarning(lease.stale),
      grantCard(lease, queue),
      html("div", { class: "columns" }, queueCard(queue), pinsCard(lease, mayAct && offer)),
      historyCard(history),
    );
  }

  const title = html("div", { class: "title" }, heading(userText(key.name)), buttons);
  return {
    title: key.name,
    element: html("div", { class: "stack" }, title, outcome, details),
    feed: () => ({ refresh, watch: { ...key } }),
  };
}
