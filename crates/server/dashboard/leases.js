// The list of leases, with its search form and the namespace's recent ends.

/** @import { Position } from "./listing.js" */
/** @import { Context, Ends, Feed, Lease, Usage, View } from "./types.js" */
/** @import { Column } from "./widgets.js" */
import { html, render } from "./dom.js";
import { count, duration } from "./format.js";
import { historyTable } from "./history.js";
import { BATCH_LEASES, readPage } from "./listing.js";
import { address, leaseLink } from "./route.js";
import { sum } from "./samples.js";
import { staleWarning, stateBadges, timeLeft } from "./state.js";
import { banner, button, card, field, heading, note, table, userText } from "./widgets.js";

const RECENT_ENDS = 10;
/** A search by holder scans every lease, and delays the member meanwhile. */
const REPEATED_SCAN_LEASES_MAX = 20_000;

/** @implements {View} */
export class LeaseList {
  title = "Leases";
  #context;
  /** The search as it was submitted. An empty namespace stands for all. */
  #filter;
  #order;
  /** @type {Position[]} The pages up to the current one. Never empty. */
  #pages = [{ offset: 0 }];
  /** @type {Usage["namespaces"]} */
  #namespaces = [];
  #namespaceSelect = html("select");
  #results = html("div", { class: "stack" }, note("Loading…"));

  /**
   * @param {Context} context
   * @param {URLSearchParams} parameters
   */
  constructor(context, parameters) {
    this.#context = context;
    this.#filter = {
      namespace: parameters.get("namespace") ?? context.identity.namespace ?? "",
      prefix: parameters.get("prefix") ?? "",
      holder: parameters.get("holder") ?? "",
    };
    this.#order = { sort: parameters.get("sort") ?? "", descending: parameters.has("descending") };
    this.#showNamespaces();
    this.element = html(
      "div",
      { class: "stack" },
      heading(this.title),
      this.#searchForm(),
      this.#results,
    );
  }

  /** @returns {Feed} */
  feed() {
    const namespace = this.#soleNamespace();
    const once = this.#isExpensive();
    return {
      watch: namespace ? { namespace, prefix: this.#filter.prefix } : undefined,
      once,
      refresh: async (signal) => {
        const usage = await this.#readUsage();
        if (signal.aborted) return;
        this.#namespaces = usage.namespaces;
        this.#showNamespaces();
        if (namespace !== this.#soleNamespace() || once !== this.#isExpensive())
          this.#context.restart();
        else await this.#showResults(namespace, signal);
      },
    };
  }

  /** @returns {Promise<Usage>} */
  async #readUsage() {
    const { api, identity } = this.#context;
    if (identity.role !== "app") return api.get("v1/usage");
    // An app may count only its own leases.
    const { held } = await api.get("v1/count");
    return { namespaces: [{ namespace: identity.namespace ?? "", held }] };
  }

  /** The namespace of all listed leases, if they share one. A watch or a history needs one. */
  #soleNamespace() {
    if (this.#filter.namespace) return this.#filter.namespace;
    return this.#namespaces.length > 1 ? undefined : (this.#namespaces[0]?.namespace ?? "default");
  }

  /** @param {string} wanted */
  #heldIn(wanted) {
    return sum(
      this.#namespaces.map(({ namespace, held }) => (!wanted || namespace === wanted ? held : 0)),
    );
  }

  #isExpensive() {
    return (
      this.#filter.holder !== "" && this.#heldIn(this.#filter.namespace) > REPEATED_SCAN_LEASES_MAX
    );
  }

  #searchForm() {
    const attributes = { type: "search", autocapitalize: "off", spellcheck: "false" };
    const prefix = html("input", { ...attributes, value: this.#filter.prefix });
    const holder = html("input", { ...attributes, value: this.#filter.holder });
    const form = html(
      "form",
      { class: "search", role: "search" },
      field("Namespace", this.#namespaceSelect),
      field("Name starts with", prefix),
      field("Holder is", holder),
      html("div", {}, html("button", { class: "primary" }, "Search")),
    );
    form.onsubmit = (event) => {
      event.preventDefault();
      this.#filter = {
        namespace: this.#namespaceSelect.value,
        prefix: prefix.value,
        holder: holder.value,
      };
      this.#turnTo([{ offset: 0 }]);
    };
    this.#namespaceSelect.onchange = () => form.requestSubmit();
    return form;
  }

  /** @param {Position[]} pages */
  #turnTo(pages) {
    this.#pages = pages;
    history.replaceState(null, "", address("leases", { ...this.#filter, ...this.#order }));
    this.#context.restart();
  }

  #showNamespaces() {
    const chosen = this.#filter.namespace;
    const inUse = this.#namespaces.map(({ namespace }) => namespace);
    const options = [...new Set([this.#context.identity.namespace ?? "", ...inUse, chosen])].map(
      (value) =>
        html("option", { value, "data-key": value, selected: value === chosen }, value || "All"),
    );
    render(this.#namespaceSelect, ...options);
  }

  /**
   * @param {string | undefined} namespace
   * @param {AbortSignal} signal
   */
  async #showResults(namespace, signal) {
    const { api } = this.#context;
    const pages = this.#pages;
    const page = await readPage(api, this.#filter, this.#order, pages[pages.length - 1]);
    /** @type {Ends | undefined} */
    const recent =
      namespace && !page.stale
        ? await api.getOptional("v1/history", { namespace, limit: RECENT_ENDS })
        : undefined;
    if (signal.aborted) return;

    const { next } = page;
    const pager = html(
      "div",
      { class: "buttons" },
      button("Previous", pages.length > 1 && (() => this.#turnTo(pages.slice(0, -1)))),
      html("span", { role: "status" }, `Page ${pages.length}`),
      button("Next", next !== undefined && (() => this.#turnTo([...pages, next]))),
    );
    const held = note(
      `In total, ${count(this.#heldIn(this.#filter.namespace))} held in `,
      namespace ? userText(namespace) : "all namespaces",
    );
    render(
      this.#results,
      page.stale && staleWarning(page.stale),
      this.#isExpensive() &&
        banner(
          "accent",
          "A search by holder among this many leases does not update itself. Search again to update it.",
        ),
      page.partlySorted &&
        banner(
          "accent",
          `Sorted only within each ${count(BATCH_LEASES)} consecutive names. Narrow the search to sort all results.`,
        ),
      card(
        "Current leases",
        html("div", { class: "title" }, held, pager),
        page.leases.length > 0 ? this.#table(page.leases, !namespace) : this.#noResults(namespace),
      ),
      recent &&
        card("Recently ended in this namespace", historyTable(recent.ends, { withNames: true })),
      !namespace && note("Choose a namespace to see its recently ended grants."),
    );
  }

  /** @param {string | undefined} namespace */
  #noResults(namespace) {
    const name = this.#filter.prefix;
    if (!namespace || !name) return note("No leases found.");
    return note(
      "No leases found. Free leases are not listed: see the history of ",
      leaseLink({ namespace, name }),
      ".",
    );
  }

  /**
   * @param {Lease[]} leases
   * @param {boolean} withNamespaces
   */
  #table(leases, withNamespaces) {
    return table(leases, ({ namespace, name }) => JSON.stringify([namespace, name]), [
      this.#sortable("", { title: "Name", cell: leaseLink }),
      withNamespaces && { title: "Namespace", cell: ({ namespace }) => userText(namespace) },
      this.#sortable("holder", {
        title: "Holder",
        cell: ({ held }) => held && userText(held.holder),
      }),
      { title: "State", cell: stateBadges },
      this.#sortable("age", {
        title: "Held for",
        cell: ({ held }) => held?.held_for_ms !== undefined && duration(held.held_for_ms),
      }),
      this.#sortable("left", { title: "Time left", cell: ({ held }) => held && timeLeft(held) }),
      this.#sortable("ttl", {
        title: "TTL",
        numeric: true,
        cell: ({ held }) => held && duration(held.ttl_ms),
      }),
      this.#sortable("token", { title: "Token", numeric: true, cell: ({ held }) => held?.token }),
    ]);
  }

  /**
   * @param {string} sort
   * @param {Column<Lease>} column
   * @returns {Column<Lease>}
   */
  #sortable(sort, column) {
    const direction = this.#order.descending ? "descending" : "ascending";
    const order = sort === this.#order.sort ? direction : undefined;
    const onSort = () => {
      this.#order = { sort, descending: order === "ascending" };
      this.#turnTo([{ offset: 0 }]);
    };
    return { ...column, order, onSort };
  }
}
