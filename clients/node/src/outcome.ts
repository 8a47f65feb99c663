// Decides what a refusal proves about a call whose other attempts may be unanswered.

import { UnknownOutcomeError, errorFor, isDone, isMalformed } from "./errors.js";
import { discountDrift } from "./limits.js";
import type { Command, Problem } from "./wire.js";

const REQUESTED_ENDS: Partial<Record<Command["path"], string>> = {
  "/v1/release": "released",
  "/v1/revoke": "revoked",
  "/v1/transfer": "transferred",
};

/** How the command's grant ended, if the refusal says so. */
function ownEnd({ body }: Command, { end }: Problem): Problem["end"] {
  return "token" in body && end?.token === body.token ? end : undefined;
}

/** Whether the refusal decides the call, whatever its other attempts did. */
export function isConclusive(command: Command, refusal: Problem): boolean {
  // A revoke can have taken effect although the holder then released the grant.
  if (command.path === "/v1/revoke")
    return isMalformed(refusal) || ownEnd(command, refusal)?.why === "revoked";
  return (
    isMalformed(refusal) ||
    (command.path === "/v1/acquire" && isDone(refusal)) ||
    (command.path in REQUESTED_ENDS && ownEnd(command, refusal) != null)
  );
}

/**
 * Throws the outcome of a refused retry, unless the refusal proves that an unanswered attempt has
 * succeeded. `ageMs` is the age of the oldest unanswered attempt.
 */
export function judgeRetry(command: Command, refusal: Problem, ageMs: number): void {
  const end = ownEnd(command, refusal);
  if (end && end.why === REQUESTED_ENDS[command.path]) return;
  if (isConclusive(command, refusal) || (end && discountDrift(end.ago_ms) > ageMs + 1)) {
    throw errorFor(refusal);
  }
  throw new UnknownOutcomeError(
    // The refusal's message can say that nothing was done, which is true only of its own attempt.
    `outcome unknown: one attempt got no response, and another was refused as ${refusal.code}`,
    refusal,
  );
}
