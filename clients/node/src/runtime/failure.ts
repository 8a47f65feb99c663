// Says in a few words why a work has failed. The cluster stores this text, so it
// has a message, which can hold secrets, only on request.

import { CAUSES_MAX, REASON_PART_MAX } from "./limits.js";
import { isError, messageOf, orElse } from "./thrown.js";

export function failureReason(error: unknown, withMessage = false): string {
  const type = orElse("Error", () => shorten(typeOf(error)));
  const message = withMessage && shorten(messageOf(error));
  return message ? `${type}: ${message}` : type;
}

function typeOf(error: unknown, depth = 0): string {
  if (!isError(error)) return typeof error;
  // A subclass inherits the name "Error", unless it sets its own.
  const type = /^(error)?$/i.test(error.name) ? error.constructor.name || "Error" : error.name;
  if (type !== "Error" && type !== "AggregateError") return type;
  // The system errors of Node.js have no classes, but codes such as ECONNREFUSED.
  const { code } = error as NodeJS.ErrnoException;
  if (code && /^E[A-Z0-9_]+$/.test(code)) return code;
  return isError(error.cause) && depth < CAUSES_MAX ? typeOf(error.cause, depth + 1) : type;
}

/** Cuts between characters, and replaces lone surrogates, which a member would refuse. */
function shorten(text: string): string {
  const buffer = Buffer.alloc(REASON_PART_MAX);
  return buffer.toString("utf8", 0, buffer.write(text));
}
