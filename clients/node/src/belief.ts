import type { Success } from "./call.js";
import { RATE_MIN } from "./clock.js";
import { discountDrift } from "./limits.js";
import type { Grant } from "./wire.js";

/** The time in which the client may act as the holder of a grant. */
export interface Belief {
  grant: Grant;
  safeUntil: number;
  extendAt: number;
}

/** Counts from the send time, because the grant may have started as soon as the request arrived. */
export function beliefOf({ response: grant, sentAt }: Success<Grant>): Belief {
  const hold = grant.confirmed ? Math.min(grant.hold_ms, discountDrift(grant.ttl_ms)) : 0;
  const isPlausible = grant.extend_after_ms > 0 && grant.extend_after_ms <= (hold * 2) / 3;
  return {
    grant,
    safeUntil: sentAt + hold * RATE_MIN,
    extendAt: sentAt + (isPlausible ? grant.extend_after_ms : grant.ttl_ms / 3),
  };
}
