// Drives the dashboard in the installed Chromium. Elements are found as a user of a screen reader
// finds them: by role and name.

/** @import { Browser, BrowserContextOptions, Locator, Page } from "playwright-core" */
/** @import { Member } from "./cluster.js" */
import assert from "node:assert/strict";
import axe from "axe-core";
import { chromium } from "playwright-core";
import { PATIENCE_MS, eventually, run, stopAll } from "./system.js";

export const DESKTOP = { width: 1280, height: 800 };
export const PHONE = { width: 360, height: 740 };

/** @type {Browser | undefined} */
let browser;
/** @type {string[]} Exceptions, alerts and violations of the Content-Security-Policy. */
const incidents = [];

async function launch() {
  const { stdout } = await run("sh", ["-c", "command -v chromium"]);
  const args = [
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-gpu",
    "--disable-quic",
    "--disable-sync",
    "--no-first-run",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  ];
  return chromium.launch({ executablePath: stdout.trim(), args });
}

/** @param {BrowserContextOptions} [options] */
export async function newTab(options = {}) {
  browser ??= await launch();
  const context = await browser.newContext({
    viewport: DESKTOP,
    ignoreHTTPSErrors: true,
    ...options,
  });
  context.setDefaultTimeout(PATIENCE_MS);
  const page = await context.newPage();
  page.on("pageerror", (error) => incidents.push(`${error.stack}`));
  page.on("dialog", (dialog) => {
    incidents.push(`alert: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("console", (message) => {
    if (/Content.Security.Policy/.test(message.text())) incidents.push(message.text());
  });
  return page;
}

/**
 * Opens a view in a new tab, and signs in if there is a token.
 * @param {Member} member
 * @param {string} route
 */
export async function open(member, route, token = member.token) {
  const page = await newTab();
  await page.goto(`${member.url}/#/${route}`);
  if (token) await signIn(page, token);
  return page;
}

/**
 * @param {Page} page
 * @param {string} token
 */
export async function signIn(page, token) {
  await page.getByLabel("Token").fill(token);
  await click(page, "Sign in");
}

/** Closes all tabs, and fails if one of them had an incident. */
export async function closeTabs() {
  for (const context of browser?.contexts() ?? []) await context.close();
  assert.deepEqual(incidents.splice(0), []);
}

export async function shutDown() {
  await browser?.close();
  await stopAll();
}

/**
 * @param {Page | Locator} scope
 * @param {string} name
 */
export function click(scope, name) {
  return scope.getByRole("button", { name, exact: true }).click();
}

/**
 * Clicks the first link with this name.
 * @param {Page | Locator} scope
 * @param {string} name
 */
export function follow(scope, name) {
  return scope.getByRole("link", { name, exact: true }).first().click();
}

/**
 * The first row of a table that has a link with this name.
 * @param {Page} page
 * @param {string} name
 */
export function row(page, name) {
  return page
    .getByRole("row")
    .filter({ has: page.getByRole("link", { name, exact: true }) })
    .first();
}

/**
 * @param {Page} page
 * @param {string} name
 */
export function card(page, name) {
  return page.getByRole("region", { name: new RegExp(`^${name}`) });
}

/**
 * @param {Locator} scope
 * @param {string} title
 */
export function column(scope, title) {
  return scope.locator(`td[data-title="${title}"]`);
}

/**
 * @param {Page | Locator} scope
 * @param {string} term
 */
export function fact(scope, term) {
  return scope.locator(`dt:text-is("${term}") + dd`);
}

/**
 * Waits until the elements have exactly these texts, or their joined texts match the pattern.
 * @param {Locator} elements
 * @param {string[] | RegExp} expected
 */
export function shows(elements, expected) {
  return eventually(async () => {
    const texts = (await elements.allTextContents()).map((text) => text.trim());
    if (expected instanceof RegExp) assert.match(texts.join("\n"), expected);
    else assert.deepEqual(texts, expected);
  });
}

/**
 * Checks that the page fits the width and passes axe's rules: dark on a phone, light on a desktop.
 * @param {Page} page
 */
export async function assertAccessible(page) {
  await page.evaluate(axe.source);
  for (const viewport of [PHONE, DESKTOP]) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme: viewport === PHONE ? "dark" : "light" });
    const overflowing = await page
      .locator("html, section, dialog")
      .evaluateAll((boxes) =>
        boxes
          .filter((box) => box.scrollWidth > box.clientWidth)
          .map((box) => box.ariaLabel ?? box.tagName),
      );
    assert.deepEqual(overflowing, [], `at ${viewport.width} px, these overflow: ${overflowing}`);
    /** @type {axe.Result[]} */
    const violations = await page.evaluate(
      "axe.run({preload: false}).then((result) => result.violations)",
    );
    assert.deepEqual(
      violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`),
      [],
    );
  }
}
