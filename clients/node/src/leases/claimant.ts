import type { Attempt, Request } from "../connections/attempt.js";
import { Call, type Success } from "../connections/call.js";
import { isGone, isLocked, isTransient, problemOf } from "../connections/problems.js";
import type { Command, Grant, GrantId } from "../connections/wire.js";
import { UnknownOutcomeError } from "../errors.js";
import type { LeaseState, Schemas } from "../messages.js";
import type { Signal } from "../runtime/abort.js";
import { RATE_MIN, exactNow, now, sleepUntil } from "../runtime/clock.js";
import { drawInstance } from "../runtime/instance.js";
import {
  CONFIRMATION_MAX,
  CONFIRMATION_MIN,
  COOLDOWN_RETRY_MAX,
  EARLY_LOOKS,
  EFFECT_MARGIN,
  SLOW_HEDGE_DELAY_DEFAULT,
  WAIT_SLACK,
  clamp,
  discountDrift,
} from "../runtime/limits.js";
import type { Terms } from "../settings/arguments.js";
import { type Belief, beliefOf, earlierOf } from "./belief.js";
import type { Session } from "./session.js";

/** A healthy cluster answers a direct acquire within this many milliseconds. */
const DIRECT_WITHIN = 2_000;

export type ExtendOptions = { value?: string } & Pick<Request, "isKeepAlive" | "onFault">;

/** Whether another try may win the lease after this error. */
export function canRetry(error: unknown): boolean {
  return isTransient(error) || isGone(problemOf(error)) || isLocked(problemOf(error));
}

/**
 * Sends the commands of one lock call, and cleans up after them.
 *
 * Each claimant has its own instance, so the cluster treats it as a separate client. Two lock calls
 * therefore never share a grant, and a delayed release cannot end the grant of a later call.
 */
export class Claimant {
  /** Until when an unanswered claim can win a grant, or -Infinity. */
  doubtUntil = -Infinity;
  /** A run's second grant. Each extend covers it, and belief needs both. */
  marker: GrantId | undefined;
  /** No grant of this claimant is older. */
  readonly beganAt = now();
  protected readonly instance = drawInstance();
  #seq = 0n;
  /** By when a responsive cluster has applied or dropped an aborted acquire. */
  #settledAt = -Infinity;
  /** The latest token that this claimant has won for each lease. */
  readonly #tokens = new Map<string, bigint>();
  /** Attempts that can report a grant after their call has ended. */
  readonly #abandoned: { attempt: Attempt; names: string[] }[] = [];

  constructor(
    readonly session: Session,
    readonly terms: Terms,
  ) {}

  get holder(): string {
    return this.terms.holder ?? this.session.holder;
  }

  /** After an outage, an attempt must arrive before the rest of the ttl is over. */
  protected get urgentPace(): Partial<Request> {
    const { ttlMs } = this.terms;
    return {
      hedgeDelay: Math.min(ttlMs / 6, COOLDOWN_RETRY_MAX),
      slowHedgeDelay: Math.min(ttlMs / 4, COOLDOWN_RETRY_MAX),
      pauseMax: Math.min(ttlMs / 8, COOLDOWN_RETRY_MAX),
    };
  }

  /** Claims or acquires a lease until it has a confirmed grant. */
  async win(name: string, signal: Signal): Promise<Belief> {
    const { timeoutMs, waitEnd, slots, standby, isUnderway } = this.terms;
    const deadline = timeoutMs === 0 ? this.session.deadline() : waitEnd + WAIT_SLACK;
    for (;;) {
      const body = { ...this.claimFields(), name, ...(slots && { slots }) };
      const path = timeoutMs === 0 && !slots ? "/v1/claim" : "/v1/acquire";
      const priority = isUnderway ? "underway" : undefined;
      const timing: Request = { deadline, waitEnd, standby, priority, isWaiting: timeoutMs !== 0 };
      if (path === "/v1/acquire") timing.waitTtlMs = this.terms.ttlMs;
      this.terms.onConfirm?.(false);
      const belief = this.note(await this.send({ path, body }, timing, signal));
      this.terms.onConfirm?.(true);
      try {
        return await this.#confirm(belief, deadline, signal);
      } catch (error) {
        if (!canRetry(error) || now() >= deadline) throw error;
      }
    }
  }

  /** Claims several leases with one command. */
  async winAll(names: string[], signal: Signal): Promise<Belief[]> {
    const { timeoutMs, waitEnd } = this.terms;
    const deadline = Math.min(
      this.session.deadline(),
      timeoutMs === 0 ? Infinity : waitEnd + WAIT_SLACK,
    );
    const command: Command = { path: "/v1/claim", body: { ...this.claimFields(), names } };
    const timing = { deadline, isWaiting: timeoutMs !== 0 };
    const { response, sentAt } = await this.send<Schemas["Grants"]>(command, timing, signal);
    const beliefs = response.grants.map((grant) => this.note({ response: grant, sentAt }));
    if (this.doubtUntil !== -Infinity && !isOneStep(response.grants)) {
      throw new UnknownOutcomeError(
        "one grant ended while the claim was repeated; the client releases all of them: try again",
      );
    }
    const confirmed = [];
    for (const belief of beliefs) confirmed.push(await this.#confirm(belief, deadline, signal));
    return confirmed.map(requireValid);
  }

  async extend(
    grant: GrantId,
    deadline: number,
    signal: Signal,
    { value, ...options }: ExtendOptions,
  ): Promise<Belief> {
    const timing = { ...options, deadline, pauseMax: this.terms.ttlMs / 8 };
    const extend = async (command: Command): Promise<Belief> =>
      beliefOf(await this.send(command, timing, signal), this.terms.stopMarginMs);
    const own = extend(this.#extendCommand(grant, value));
    if (!this.marker) return own;
    return earlierOf(...(await Promise.all([own, extend(this.#extendCommand(this.marker))])));
  }

  /** Releases a grant, with a cooldown if `cooldownMs` is at least 1. */
  release(grant: GrantId, cooldownMs = 0, signal?: Signal): Promise<void> {
    const cooldown = Math.floor(cooldownMs);
    const body = { ...this.#grantFields(grant), cooldown_ms: cooldown > 0 ? cooldown : undefined };
    return this.end({ path: "/v1/release", body }, cooldown > 0 ? this.urgentPace : {}, signal);
  }

  async transfer(grant: GrantId, to: string): Promise<void> {
    await this.end({ path: "/v1/transfer", body: { ...this.#grantFields(grant), to } }, {});
  }

  /** Releases whatever a failed lock call has won. */
  async abandon(names: string[], wasAborted: boolean): Promise<void> {
    await Promise.all(
      [...this.#tokens].map(([name, token]) =>
        this.session.janitor.insist(() => this.release({ name, token })),
      ),
    );
    // An aborted acquire has lost its response. If it has won, it has usually done so by now.
    const acquire = this.#abandoned.findLast(
      ({ attempt }) => attempt.isUnanswered && attempt.isAcquire,
    )?.attempt;
    if (acquire)
      this.#settledAt = Math.max(now(), acquire.sentAt + EARLY_LOOKS[1]) + EARLY_LOOKS[0];
    // An acquire that has waited long has no direct grant.
    const mayBeDirect = acquire !== undefined && now() < acquire.sentAt + DIRECT_WITHIN;
    for (const pause of wasAborted && acquire ? EARLY_LOOKS : []) {
      if (this.session.open.signal.aborted) break;
      // A direct grant would outlast a program that ends without `close` by its whole ttl.
      const ref = pause === EARLY_LOOKS[0] && mayBeDirect;
      await Promise.all(names.map((name) => this.releaseStrayGrant(name, now() + pause, { ref })));
    }
    await Promise.all(names.map((name) => this.releaseStrayGrant(name)));
  }

  /**
   * Releases the grants that abandoned attempts report. The lock call must have ended: before that,
   * it may return such a grant itself.
   */
  async releaseLateGrants(): Promise<void> {
    await Promise.all(
      this.#abandoned.map(async ({ attempt, names }) => {
        await this.session.janitor.listen(attempt);
        if (attempt.response) {
          const grants = this.grantsOf(attempt.response);
          await Promise.all(grants.map((grant) => this.#releaseIfNewer(grant)));
        } else if (attempt.lifetime && attempt.isUnanswered && !this.session.open.signal.aborted) {
          // The claim may have arrived only now, after the search for its grant.
          const doubtUntil = now() + attempt.lifetime;
          await Promise.all(names.map((name) => this.releaseStrayGrant(name, doubtUntil)));
        }
      }),
    );
  }

  /** Releases the grant that an unanswered attempt has won on a lease or pool, if any. */
  async releaseStrayGrant(
    name: string,
    doubtUntil = this.doubtUntil,
    { ref = false } = {},
  ): Promise<void> {
    if (doubtUntil === -Infinity) return;
    // Without a direct acquire, a stray slot is unconfirmed, and ends within 2 s.
    if (this.terms.slots && !this.session.cluster.allowsDirectSlots) return;
    // A closing client cannot wait that long, but its read must not overtake the acquire.
    if (!(await sleepUntil(doubtUntil, this.session.open.signal, { ref })))
      await sleepUntil(this.#settledAt, this.session.cleanup.signal);
    const due = exactNow();
    const grants = await this.session.janitor.insist(() => this.#findPossibleGrants(name, due));
    // The cluster refuses a release if the grant belongs to another instance.
    for (const grant of grants ?? []) await this.#releaseIfNewer(grant);
  }

  protected grantsOf(response: object): Grant[] {
    return "grants" in response ? (response.grants as Grant[]) : [response as Grant];
  }

  /** Ends a grant that the program has never seen. */
  protected discard(grant: GrantId): Promise<void> {
    return this.release(grant);
  }

  async #findPossibleGrants(name: string, due: number): Promise<GrantId[]> {
    if (this.terms.slots) return findPossibleSlots(this.session, name, this, due);
    const { held } = await this.session.get(name, this.session.cleanup.signal);
    return held?.holder.normalize() === this.holder ? [{ name, token: held.token }] : [];
  }

  /** The program may still hold the latest grant of the lock call, and earlier ones have ended. */
  async #releaseIfNewer(grant: GrantId): Promise<void> {
    if (grant.token > (this.#tokens.get(grant.name.normalize()) ?? 0n))
      await this.session.janitor.insist(() => this.discard(grant));
  }

  /** Extends a grant if it came from the queue, or if its response took too long. */
  async #confirm(belief: Belief, deadline: number, signal: Signal): Promise<Belief> {
    const { ttlMs, value, timeoutMs, stopMarginMs } = this.terms;
    if (exactNow() < (stopMarginMs ? belief.extendAt : belief.safeUntil)) return belief;
    const { grant } = belief;
    const window = clamp(ttlMs, CONFIRMATION_MIN, CONFIRMATION_MAX);
    const command = this.#extendCommand(grant, value);
    const timing: Request = {
      priority: "extend",
      deadline: Math.min(deadline, now() + Math.max(window, ttlMs)),
      isWaiting: timeoutMs !== 0,
      hedgeDelay: window / 3,
      slowHedgeDelay: SLOW_HEDGE_DELAY_DEFAULT,
      pauseMax: Math.min(window, ttlMs) / 8,
    };
    const confirmed = this.note(await this.send(command, timing, signal));
    confirmed.grant.slot = grant.slot;
    return requireValid(confirmed);
  }

  protected note(success: Success<Grant>): Belief {
    this.#tokens.set(success.response.name.normalize(), success.response.token);
    return beliefOf(success, this.terms.stopMarginMs);
  }

  protected async end(
    command: Command,
    pace: Partial<Request>,
    signal: Signal = this.session.cleanup,
  ): Promise<void> {
    try {
      await this.send(command, { deadline: this.session.deadline(), ...pace }, signal);
    } catch (error) {
      if (error !== signal.reason) throw error;
      const cause = this.session.isClosing ? "the client has closed" : "the call was aborted";
      throw new UnknownOutcomeError(`outcome unknown: ${cause}`);
    }
  }

  protected async send<T>(command: Command, timing: Request, signal: Signal): Promise<Success<T>> {
    const call = new Call(this.session.cluster, {
      command,
      hedgeDelay: this.terms.ttlMs / 6,
      slowHedgeDelay: this.terms.ttlMs / 4,
      holder: () => this.holder,
      nextSeq: () => ++this.#seq,
      ...timing,
    });
    try {
      return await call.run(signal);
    } finally {
      const { body } = command;
      if ("seq" in body) {
        this.doubtUntil = Math.max(this.doubtUntil, call.doubtUntil);
        const names =
          "names" in body ? body.names : ["runner" in body ? body.runner.name : body.name];
        for (const attempt of call.open) this.#abandoned.push({ attempt, names });
      }
    }
  }

  protected claimFields(): Omit<Schemas["Claim"], "name"> {
    const { ttlMs, value } = this.terms;
    const { holder } = this;
    const { namespace } = this.session;
    return { namespace, holder, instance: this.instance, seq: ++this.#seq, ttl_ms: ttlMs, value };
  }

  #grantFields({ name, token }: GrantId): GrantId & { namespace: string; instance: bigint } {
    return { namespace: this.session.namespace, name, token, instance: this.instance };
  }

  #extendCommand(grant: GrantId, value?: string): Command {
    return {
      path: "/v1/extend",
      body: { ...this.#grantFields(grant), ttl_ms: this.terms.ttlMs, value },
    };
  }
}

/**
 * Whether the tokens are consecutive, as those of one step are. A gap means that a retry has taken
 * a lease again whose first grant had ended.
 */
function isOneStep(grants: Grant[]): boolean {
  return new Set(grants.map(({ token }, i) => token - BigInt(i))).size === 1;
}

function requireValid(belief: Belief): Belief {
  if (exactNow() < belief.safeUntil) return belief;
  throw new UnknownOutcomeError("the grant ended before it was confirmed: use a longer ttl");
}

// The background reads of a lock call on a pool.

/**
 * Reads the slots that a call may have won. Omits those that are older than the call, or that another
 * call has returned. Otherwise each timeout on a full pool would try to release every slot.
 */
async function findPossibleSlots(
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
