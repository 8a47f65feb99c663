// The background reads of a lock call on a pool.

import type { GrantId } from "../connections/wire.js";
import type { LeaseState } from "../messages.js";
import { RATE_MIN, exactNow } from "../runtime/clock.js";
import { EFFECT_MARGIN, discountDrift } from "../runtime/limits.js";
import type { Terms } from "../settings/arguments.js";
import type { Session } from "./session.js";

/**
 * Reads the slots that a call may have won. Omits those that are older than the call, or that another
 * call has returned. Otherwise each timeout on a full pool would try to release every slot.
 */
export async function findPossibleSlots(
  session: Session,
  pool: string,
  call: { holder: string; beganAt: number; terms: Terms },
  due: number,
): Promise<GrantId[]> {
  const filter = { prefix: `${pool}/`, holder: call.holder };
  const list = async (): Promise<LeaseState[]> =>
    (await session.list(filter, session.cleanup.signal)).leases;
  const leases = await (call.terms.poolRead?.after(due, list) ?? list());
  const ageMax = (exactNow() - call.beganAt) / RATE_MIN + EFFECT_MARGIN;
  const slots = [];
  for (const { name, held } of leases) {
    if (!held || discountDrift(held.held_for_ms ?? 0) > ageMax) continue;
    if (session.heldSlots.get(name) !== held.token) slots.push({ name, token: held.token });
  }
  return slots;
}
