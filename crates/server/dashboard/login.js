// Asks for a token, and saves it for the tab if the user wishes.

import { hasCode } from "./api.js";
import { html, render } from "./dom.js";
import { errorMessage } from "./format.js";
import { banner, checkbox, field, heading, note } from "./widgets.js";

const INVALID_TOKEN = "This token is not valid. It may be incomplete, expired or revoked.";
const TOKEN_KEY = "tenure-token";

/** A browser that blocks cookies also refuses access to the storage. */
function tabStorage() {
  try {
    return sessionStorage;
  } catch {
    return undefined;
  }
}

export function savedToken() {
  return tabStorage()?.getItem(TOKEN_KEY) ?? undefined;
}

export function forgetToken() {
  tabStorage()?.removeItem(TOKEN_KEY);
}

/**
 * @param {(token: string) => Promise<void>} signIn Fails if the member does not accept the token.
 * @param {string} [reason] Why the user must sign in again.
 */
export function loginForm(signIn, reason) {
  const input = html("input", {
    type: "password",
    required: true,
    autocomplete: "off",
    placeholder: "tenure-token-…",
  });
  const stay = html("input", { type: "checkbox", disabled: !tabStorage() });
  const problem = html("div", { role: "alert" }, reason && banner("warning", reason));
  const form = html(
    "form",
    { class: "card login" },
    heading("Sign in"),
    note("Paste a token of this cluster."),
    problem,
    field("Token", input),
    checkbox("Stay signed in for this tab", stay),
    note("The token then survives a reload, and the browser may write it to disk."),
    html("button", { class: "primary" }, "Sign in"),
    note(
      "An operator creates a read-only token with ",
      html("code", {}, "tenure token create NAME --role auditor"),
    ),
  );
  form.onsubmit = (event) => {
    event.preventDefault();
    const token = input.value.trim();
    // `fetch` would report other characters in a header like a network failure.
    if (!/^[!-~]+$/.test(token)) return render(problem, banner("bad", INVALID_TOKEN));
    render(problem);
    signIn(token)
      .then(() => {
        if (stay.checked) tabStorage()?.setItem(TOKEN_KEY, token);
      })
      .catch((error) => {
        render(
          problem,
          banner("bad", hasCode(error, "unauthenticated") ? INVALID_TOKEN : errorMessage(error)),
        );
      });
  };
  return form;
}
