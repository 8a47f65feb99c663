// The page about the cluster itself: its health, members, rates and latencies.

/** @import { Context, Recent, Status, View } from "./types.js" */
import { html, render } from "./dom.js";
import { charts, totalCards } from "./figures.js";
import { count } from "./format.js";
import { healthBadge, healthReasons, membersCard } from "./members.js";
import { address } from "./route.js";
import { Samples, totalDuring, totalSinceStart } from "./samples.js";
import { definitions, field, heading, loading, note } from "./widgets.js";

const STORES = { raft: "Raft", postgresql: "PostgreSQL" };

/** Outlives the view, so that the totals continue when the user returns. */
const samples = new Samples();

/**
 * @param {string} title
 * @param {number | undefined} value
 * @param {string} state The filter of the list that the tile opens.
 */
function linkedTile(title, value, state) {
  const text = value === undefined ? "unknown" : count(value);
  const attributes = { href: address("leases", { state }), "aria-label": `${title}: ${text}` };
  return { [title]: html("a", attributes, text) };
}

/** @param {Status} status */
export function leaseTiles(status) {
  return {
    ...linkedTile("Leases held", status.held, "held"),
    ...linkedTile("Waiters and standbys", status.waiters, "contended"),
  };
}

/** @param {Status} status */
function tiles(status) {
  const healthy = status.members.filter(({ health }) => health === "ok");
  return definitions("tiles", {
    Leader: status.leader ? `Member ${status.leader}` : "none",
    "Healthy members": `${healthy.length} of ${status.members.length}`,
    ...leaseTiles(status),
  });
}

/**
 * @param {Context} context
 * @returns {View}
 */
export function clusterView({ api }) {
  /** @type {Status | undefined} */
  let status;
  const health = html("span", { role: "status" });
  const cluster = html("div", { class: "stack" }, loading());
  const totals = html("div", { class: "columns" });
  const period = html(
    "select",
    {},
    html("option", { value: "start" }, "Since each member started"),
    html("option", { value: "page" }, "While this page was open, up to 5 min"),
  );
  period.onchange = draw;

  function draw() {
    if (!status) return;
    render(health, "Health ", healthBadge(status));
    render(
      cluster,
      note(
        `Cluster ${status.cluster} on ${STORES[status.store]}, as member ${status.member} sees it`,
      ),
      ...healthReasons(status),
      tiles(status),
      membersCard(status),
      charts(status, samples.withPast()),
    );
    const total =
      period.value === "start" ? totalSinceStart(status) : totalDuring(samples.intervals);
    render(totals, ...totalCards(status, total));
  }

  function statusFeed() {
    let hasPast = false;
    /** @param {AbortSignal} signal */
    async function refresh(signal) {
      /** @type {Status} */
      const response = await api.get("v1/status");
      if (signal.aborted) return;
      status = response;
      samples.add(status, performance.now());
      draw();
      if (hasPast) return;
      /** @type {Recent | undefined} */
      const recent = await api.getOptional("v1/status/recent", {});
      if (signal.aborted || !recent) return;
      hasPast = true;
      samples.setPast(recent, performance.now());
      draw();
    }
    return { refresh };
  }

  const element = html(
    "div",
    { class: "stack" },
    html("div", { class: "options" }, heading("Cluster"), health),
    cluster,
    html("div", { class: "title" }, field("Period of the figures below", period)),
    totals,
  );
  return { title: "Cluster", element, feeds: () => [statusFeed()] };
}
