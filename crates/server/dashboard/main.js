// The dashboard's entry point: identifies the user, shows the view that the address names, and
// reports failures.
//
//   main ──▶ a view, such as overview or leases ──▶ widgets ──▶ dom
//     └────▶ live: repeats the view's refresh ──▶ events ──▶ api

/** @import { Context, Identity, View } from "./types.js" */
import { Api, hasCode } from "./api.js";
import { applicationView } from "./application.js";
import { applicationsView } from "./applications.js";
import { clusterView } from "./cluster.js";
import { html, render } from "./dom.js";
import { errorMessage, timeOfDay } from "./format.js";
import { jobsView } from "./jobs.js";
import { leaseView } from "./lease.js";
import { LeaseList } from "./leases.js";
import { keepFresh } from "./live.js";
import { forgetToken, loginForm, savedToken } from "./login.js";
import { overview } from "./overview.js";
import { address, currentRoute } from "./route.js";
import { banner, button, heading, userText } from "./widgets.js";

const [navigationBar, sessionBar, problemArea, viewArea] = [
  "navigation",
  "session",
  "problem",
  "view",
].map((id) => /** @type {HTMLElement} */ (document.getElementById(id)));
const anonymous = new Api(location.href);

/** @type {Context | undefined} Set while the member accepts the user. */
let context;
/** @type {View} */
let view;
/** @type {number | undefined} The time of the view's last successful refresh. */
let refreshedAt;
/** Stops the view's feed. */
let running = new AbortController();

function restart() {
  running.abort();
  running = new AbortController();
  // A hidden tab costs the member nothing, and frees one of the browser's six connections to it.
  if (document.hidden) return;
  for (const [index, feed] of (view.feeds?.() ?? []).entries())
    void keepFresh(
      context?.api ?? anonymous,
      feed,
      running.signal,
      index === 0 ? report : () => {},
    );
}

/** @param {unknown} [error] The outcome of a refresh. */
function report(error) {
  if (hasCode(error, "unauthenticated")) {
    return signOut((context ?? savedToken()) && "Your credential has expired or was revoked.");
  }
  // At its connection limit, a member serves only operators and auditors that identify themselves.
  if (!context && hasCode(error, "overloaded")) return signOut(errorMessage(error));
  if (!error) refreshedAt = Date.now();
  showProblem(error);
}

/** @param {unknown} [error] */
function showProblem(error) {
  viewArea.classList.toggle("outdated", Boolean(error));
  if (!error) return render(problemArea);
  const age = refreshedAt !== undefined && ` The data below is from ${timeOfDay(refreshedAt)}.`;
  const advice = hasCode(error, "unreachable") && " Wait, or open another member's dashboard.";
  render(problemArea, banner("bad", html("strong", {}, errorMessage(error)), advice, age));
}

/** @param {View} next */
function show(next) {
  view = next;
  refreshedAt = undefined;
  document.title = `${view.title} – Tenure`;
  document.querySelector("dialog")?.close();
  showProblem();
  viewArea.replaceChildren(view.element);
  view.element.querySelector("h1")?.focus();
  restart();
}

/**
 * The views that the role may read, with their titles. The first is the default.
 * @param {Identity} identity
 * @returns {Record<string, string>}
 */
function menuOf({ role, namespace }) {
  if (role === "unit") return { lease: "Own lease" };
  const seesCluster = (role === "operator" || role === "auditor") && !namespace;
  const menu = { leases: "Leases", jobs: "Jobs", applications: "Applications" };
  return seesCluster ? { overview: "Overview", ...menu, cluster: "Cluster" } : menu;
}

function navigate() {
  if (!context) return;
  const { identity } = context;
  const menu = menuOf(identity);
  const { view: wanted, parameters } = currentRoute();
  const isDetail = wanted === "lease" || (wanted === "application" && "applications" in menu);
  const current = isDetail || Object.hasOwn(menu, wanted) ? wanted : Object.keys(menu)[0];
  const links = Object.entries(menu).map(([name, title]) =>
    html("a", { href: address(name), "aria-current": name === current && "page" }, title),
  );
  render(navigationBar, ...links);

  if (current === "overview") return show(overview(context));
  if (current === "cluster") return show(clusterView(context));
  if (current === "applications") return show(applicationsView(context));
  if (current === "application") return show(applicationView(context, parameters));
  if (current === "leases") return show(new LeaseList(context, parameters));
  if (current === "jobs") return show(jobsView(context, parameters));
  const namespace = parameters.get("namespace") ?? identity.namespace ?? "default";
  show(leaseView(context, { namespace, name: parameters.get("name") ?? identity.lease ?? "" }));
}

/** @param {Api} api */
async function signIn(api) {
  /** @type {Identity} */
  const identity = await api.get("v1/whoami");
  context = { api, identity, restart };
  const user = html("span", {}, userText(identity.principal), ` (${identity.role})`);
  render(
    sessionBar,
    identity.authentication === "disabled" ? "Authentication is off" : user,
    identity.authentication === "token" && button("Sign out", () => signOut()),
  );
  navigate();
}

/** @param {string} [reason] */
function signOut(reason) {
  context = undefined;
  forgetToken();
  render(navigationBar);
  render(sessionBar);
  const element = loginForm((token) => signIn(new Api(location.href, token)), reason);
  show({ title: "Sign in", element });
  element.querySelector("input")?.focus();
}

window.addEventListener("hashchange", navigate);
document.addEventListener("visibilitychange", restart);
show({
  title: "Connecting",
  element: html("div", {}, heading("Connecting…")),
  feeds: () => [{ refresh: () => signIn(new Api(location.href, savedToken())) }],
});
