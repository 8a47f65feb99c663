// The worker of `shards`, which always waits in a pool and follows the cluster's advice.
//
//   waiter ──grant──▶ term, whose work starts again and again ──▶ transfer, or release
//      ▲                             ▲
//      └── the share ── the poll ── the moves cancel terms
//
// The pool alone excludes a second owner. Wrong or missing advice costs only balance.

import { randomBytes } from "node:crypto";
import { inspect } from "node:util";
import { refusalOf } from "../connections/problems.js";
import { withQuery } from "../connections/wire.js";
import { usageError } from "../errors.js";
import type { Keeper } from "../leases/keeper.js";
import { lock } from "../leases/lock.js";
import { SERVICE_OPTIONS, untilShutdown } from "../leases/service.js";
import type { Session } from "../leases/session.js";
import type { LeaseEvent, Schemas } from "../messages.js";
import type { ShardsOptions } from "../options.js";
import { now, sleepUntil } from "../runtime/clock.js";
import {
  SHARD_POLL,
  SHARD_POLL_MIN,
  SHARD_WAITERS_MAX,
  SHARD_WAITERS_MIN,
  SLOTS_MAX,
  clamp,
} from "../runtime/limits.js";
import { Scope } from "../runtime/scope.js";
import { SharedRead } from "../runtime/shared-read.js";
import { type Terms, checkCallback, checkKeys } from "../settings/arguments.js";
import { keepTrying } from "./campaign.js";
import { keepWatching } from "./revokes.js";
import { ShardTerm, type ShardWork } from "./shard-term.js";
import { TERM_OPTIONS, endTerm, parseTermOptions } from "./term.js";

/** The value is not among them, because it shows a failing work. */
const OPTIONS = ["count", ...SERVICE_OPTIONS.filter((key) => key !== "value"), ...TERM_OPTIONS];

export async function runShards(
  session: Session,
  name: string,
  options: ShardsOptions,
  work: ShardWork,
): Promise<void> {
  checkKeys(options, OPTIONS);
  checkCallback(work);
  const terms = parseShardTerms(options);
  const serve = async (shutdown: AbortSignal): Promise<void> => {
    const holder = await keepTrying(session, shutdown, () => workerName(session, terms, shutdown));
    if (holder) await new Worker(session, name, { ...terms, holder }, work, shutdown).run();
  };
  await untilShutdown(session, "shards", terms.signal, serve, terms.finishWithinMs);
}

function parseShardTerms({ count, ...options }: ShardsOptions): Terms {
  if (!Number.isInteger(count) || count < 1 || count > SLOTS_MAX)
    throw usageError(`count must be an integer from 1 to ${SLOTS_MAX}, not ${inspect(count)}`);
  return { ...parseTermOptions(options), slots: count, poolRead: new SharedRead() };
}

/** Waits for a member's welcome. Calls with the same holder name would count as one worker. */
async function workerName(session: Session, terms: Terms, signal: AbortSignal): Promise<string> {
  await session.awaitMember(signal);
  const holder = terms.holder ?? session.holder;
  return session.cluster.holder ? holder : `${holder}:${randomBytes(3).toString("hex")}`;
}

class Worker {
  /** Aborts at a shutdown or a failure, and with it all waiters and work. */
  readonly #open: Scope;
  /** The watch, the waiters and the terms. They never reject. */
  readonly #tasks = new Set<Promise<void>>();
  /** Each cancels a lock call, and maps to whether that has left the queue with a grant. Oldest first. */
  readonly #waiters = new Map<Scope, boolean>();
  /** By token, until the work has ended. */
  readonly #shards = new Map<bigint, ShardTerm>();
  /** How many shards the last poll has advised. */
  #share = 0;
  /** Aborts at the first grant since the last poll began. */
  #granted = new Scope();
  /** The warnings of the last poll. */
  #warnings: string[] = [];
  /** The first error that waiting cannot cure. */
  #failure: Error | undefined;

  /** `terms` has the worker's own holder name. */
  constructor(
    private readonly session: Session,
    private readonly name: string,
    private readonly terms: Terms,
    private readonly work: ShardWork,
    shutdown: AbortSignal,
  ) {
    this.#open = new Scope(shutdown);
  }

  /** Settles after a shutdown or a failure, once all work has ended. */
  async run(): Promise<void> {
    this.#adjustWaiters();
    this.#spawn(this.#watch());
    this.#spawn(this.#poll());
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
    if (this.#failure) throw this.#failure;
  }

  /** A rejection of the task ends the call. */
  #spawn(task: Promise<void>): void {
    const guarded: Promise<void> = task
      .catch((error: Error) => {
        this.#failure ??= error;
        this.#open.abort(error);
      })
      .finally(() => this.#tasks.delete(guarded));
    this.#tasks.add(guarded);
  }

  /** Keeps an acquire open for each slot that the worker lacks. */
  #adjustWaiters(): void {
    const open = [...this.#waiters.keys()].filter((waiter) => !this.#waiters.get(waiter));
    const confirming = this.#waiters.size - open.length;
    const lacking = this.#share - this.#shards.size - confirming;
    const wanted = clamp(lacking, SHARD_WAITERS_MIN, SHARD_WAITERS_MAX);
    for (const surplus of open.slice(wanted)) {
      this.#waiters.delete(surplus);
      surplus.abort(); // The lock call then looks for a grant that it may have won.
    }
    for (let count = open.length; count < wanted && !this.#open.aborted; count++) {
      const waiter = new Scope(this.#open);
      this.#waiters.set(waiter, false);
      this.#spawn(this.#wait(waiter));
    }
  }

  /** Runs one acquire, and then the shard that it has won. */
  async #wait(waiter: Scope): Promise<void> {
    const { session, name, terms } = this;
    const { signal } = waiter;
    // A worker without a waiter has no share, so the replacement cannot wait for the confirmation.
    const onConfirm = (isConfirming: boolean): void => {
      if (signal.aborted || this.#waiters.get(waiter) === isConfirming) return;
      this.#waiters.set(waiter, isConfirming);
      this.#adjustWaiters();
      if (isConfirming) this.#granted[Symbol.dispose]();
    };
    const keeper = await keepTrying(session, signal, () =>
      lock(session, name, { ...terms, signal, onConfirm }),
    );
    this.#waiters.delete(waiter);
    waiter[Symbol.dispose]();
    if (keeper) await this.#serve(keeper);
  }

  async #serve(keeper: Keeper): Promise<void> {
    const term = new ShardTerm(keeper, this.#open.signal);
    const earlier = [...this.#shards.values()].filter(
      ({ lease }) => lease.slot === term.lease.slot,
    );
    this.#shards.set(keeper.grant.token, term);
    try {
      await term.serve(this.work, earlier, this.#open.signal);
    } finally {
      this.#shards.delete(keeper.grant.token);
      await endTerm(keeper, { successor: term.successor });
    }
  }

  async #poll(): Promise<void> {
    while (!this.#open.aborted) {
      using granted = (this.#granted = new Scope(this.#open));
      const pause = await this.#followAdvice();
      const due = now() + pause;
      // A grant may mean that a worker has left. It hastens the poll, except at a busy member.
      await sleepUntil(pause > SHARD_POLL ? due : now() + SHARD_POLL_MIN, this.#open);
      await sleepUntil(due, granted);
    }
  }

  /** Polls once, and returns the time until the next poll. */
  async #followAdvice(): Promise<number> {
    const { session, name } = this;
    const { holder, slots } = this.terms;
    const path = withQuery("/v1/shards", { namespace: session.namespace, name, holder, slots });
    const advice = await session
      .read<Schemas["ShardAdvice"]>(path, this.#open.signal)
      .catch((error: unknown) => this.#notePollFailure(error));
    if (!advice) return SHARD_POLL;
    this.#warn(advice.warnings);
    this.#share = advice.share;
    this.#adjustWaiters();
    for (const { token, to } of advice.moves) this.#shards.get(token)?.moveTo(to);
    return advice.wait_ms;
  }

  /** The worker continues in its cluster. The pool gives each slot an owner even without advice. */
  #notePollFailure(error: unknown): undefined {
    if (this.#open.aborted) return;
    const otherCluster = this.session.cluster.otherCluster();
    if (otherCluster) throw otherCluster;
    const code = refusalOf(error)?.code;
    if (code) this.#warn([`the shards of "${this.name}" are not balanced: ${code}`]);
  }

  /** Emits the warnings that the previous poll did not have. */
  #warn(warnings: string[]): void {
    for (const warning of warnings) {
      if (!this.#warnings.includes(warning)) this.session.log.warn("TENURE_SHARDS", warning);
    }
    this.#warnings = warnings;
  }

  /** Reports the revokes of all shards with one watch. */
  async #watch(): Promise<void> {
    const { signal } = this.#open;
    const prefix = `${this.name}/`;
    const read = async (): Promise<bigint> => {
      const { leases, revision } = await this.session.list(
        { prefix, holder: this.terms.holder },
        signal,
      );
      for (const state of leases) {
        if (state.held) this.#shards.get(state.held.token)?.noteState(state);
      }
      return revision;
    };
    const onEvent = (event: LeaseEvent): void => {
      if ("ending" in event) this.#shards.get(event.ending.token)?.noteEvent(event);
      if ("ended" in event) this.#shards.get(event.ended.token)?.noteEvent(event);
    };
    const error = await keepWatching(this.session, { prefix, signal }, read, onEvent);
    if (error) throw error;
  }
}
