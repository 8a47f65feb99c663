// Asks for a token.

import { hasCode } from "./api.js";
import { html, render } from "./dom.js";
import { errorMessage } from "./format.js";
import { banner, field, heading, note } from "./widgets.js";

const INVALID_TOKEN = "This token is not valid. It may be incomplete, expired or revoked.";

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
  const problem = html("div", { role: "alert" }, reason && banner("warning", reason));
  const form = html(
    "form",
    { class: "card login" },
    heading("Sign in"),
    note("Paste a token of this cluster. The page forgets it when you close or reload the tab."),
    problem,
    field("Token", input),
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
    signIn(token).catch((error) => {
      render(
        problem,
        banner("bad", hasCode(error, "unauthenticated") ? INVALID_TOKEN : errorMessage(error)),
      );
    });
  };
  return form;
}
