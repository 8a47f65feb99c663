import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { Call } from "./call.js";
import { Cluster } from "./cluster.js";
import {
  CONNECT_OPTIONS,
  type ConnectOptions,
  configureMembers,
  defaultNamespace,
} from "./config.js";
import { Election } from "./election.js";
import { RefusedError, isLocked } from "./errors.js";
import { type LeaseGroup, lockAll } from "./group.js";
import type { Keeper } from "./keeper.js";
import { Lease, type Work } from "./lease.js";
import { REQUEST_TIMEOUT_DEFAULT, WAIT_MAX } from "./limits.js";
import { lock, runUnder } from "./lock.js";
import { type OnceOptions, type OnceResult, runOnce } from "./once.js";
import {
  type CallOptions,
  type LeaseOptions,
  type LockOptions,
  checkCallback,
  checkKeys,
  checkRange,
  parseName,
  parseTerms,
} from "./options.js";
import { Session } from "./session.js";
import { type WatchOptions, watch } from "./watch.js";
import { type LeaseEvent, type LeaseState, type Schemas, withQuery } from "./wire.js";

/** Returns a client once a member has responded. */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  checkKeys(options, CONNECT_OPTIONS);
  const {
    namespace = defaultNamespace(),
    holder = `${hostname().slice(0, 64)}:${process.pid}:${randomBytes(4).toString("hex")}`,
    requestTimeoutMs = REQUEST_TIMEOUT_DEFAULT,
  } = options;
  checkRange("requestTimeoutMs", requestTimeoutMs, 1, WAIT_MAX);
  const cluster = new Cluster(await configureMembers(options));
  const session = new Session(
    cluster,
    parseName("namespace", namespace),
    parseName("holder", holder),
    requestTimeoutMs,
  );
  await new Call(cluster, { deadline: session.deadline() }).run(session.open.signal);
  return new Client(session);
}

/**
 * Uses the leases of one namespace in one cluster. Tasks that lock one name wait in the cluster's
 * queue, as separate processes do. Leases are not reentrant.
 */
export class Client implements AsyncDisposable {
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Waits for a lease in a first-come, first-served queue, also through outages of the cluster. */
  async lock(name: string, options: LockOptions = {}): Promise<Lease> {
    return new Lease(await this.#lock(name, options));
  }

  /** Takes a lease if it is free. Otherwise returns null. */
  tryLock(name: string, options: Omit<LockOptions, "timeoutMs"> = {}): Promise<Lease | null> {
    return this.lock(name, { ...options, timeoutMs: 0 }).catch(nullIfLocked);
  }

  /**
   * Locks a lease, runs `work`, and releases the lease. Rejects with the error of `work`, or else
   * with a `LeaseLostError` if the lease was lost.
   */
  async withLock<T>(
    name: string,
    ...args: [work: Work<T>] | [options: LockOptions, work: Work<T>]
  ): Promise<T> {
    const [options, work] = args.length === 1 ? [{}, args[0]] : args;
    checkCallback(work);
    return runUnder(await this.#lock(name, options), work);
  }

  /** Waits for up to 16 leases, and returns all or none. Overlapping calls do not deadlock. */
  async lockAll(names: readonly string[], options: LeaseOptions = {}): Promise<LeaseGroup> {
    return lockAll(this.#session, names, parseTerms(options, this.#session.holder));
  }

  /** Takes up to 16 leases in one step if all are free, or returns null. Needs cluster version 3. */
  tryLockAll(
    names: readonly string[],
    options: Omit<LeaseOptions, "timeoutMs"> = {},
  ): Promise<LeaseGroup | null> {
    return this.lockAll(names, { ...options, timeoutMs: 0 }).catch(nullIfLocked);
  }

  /**
   * Runs a scheduled job on only one of the machines that call this. After a success, the job is
   * skipped for 90% of the period, counted from the start of that run. Needs cluster version 3.
   *
   * While the job runs elsewhere, the call waits for at most 0.9 periods. If that job throws or
   * loses its lease, the next caller runs it. A crash between the job's end and the release also
   * repeats the job, so the job must be idempotent.
   *
   * If the period exceeds the namespace's limit for the cooldown of a release, the call rejects
   * with a `UsageError`, and does not start the job.
   */
  async once<T>(name: string, options: OnceOptions, job: Work<T>): Promise<OnceResult<T>> {
    return runOnce(this.#session, parseName("name", name), options, job);
  }

  /** Creates a candidate or observer in the election for a lease. */
  election(name: string): Election {
    return new Election(this.#session, parseName("name", name));
  }

  /** Reads a lease. A lease that was never claimed is free. */
  async get(name: string, { signal }: CallOptions = {}): Promise<LeaseState> {
    using scope = this.#session.scope(signal);
    return await this.#session.get(parseName("name", name), scope.signal);
  }

  /** Reads the leases with a prefix, in pages. A watch after `revision` misses no change. */
  async list(
    prefix = "",
    { signal }: CallOptions = {},
  ): Promise<{ leases: LeaseState[]; revision: bigint }> {
    using scope = this.#session.scope(signal);
    const filter = {
      namespace: this.#session.namespace,
      prefix: prefix.normalize() || undefined,
      limit: 1000,
    };
    const readPage = (after?: string): Promise<Schemas["Page"]> =>
      this.#session.read(withQuery("/v1/leases", { ...filter, after }), scope.signal);
    let page = await readPage();
    const { leases, revision } = page;
    while (page.next) {
      page = await readPage(page.next);
      leases.push(...page.leases);
    }
    return { leases, revision };
  }

  /** Rejects unless `token` belongs to the lease's current grant. Resources use it for fencing. */
  async check(
    name: string,
    token: bigint,
    { signal }: CallOptions = {},
  ): Promise<Schemas["Checked"]> {
    using scope = this.#session.scope(signal);
    const query = { namespace: this.#session.namespace, name: parseName("name", name), token };
    return await this.#session.read(withQuery("/v1/check", query), scope.signal);
  }

  /**
   * Yields each change after a revision, once and in order, and resumes after a lost connection.
   * After the error `compacted`, read the leases again.
   */
  watch(options: WatchOptions): AsyncGenerator<LeaseEvent, void> {
    return watch(this.#session, options);
  }

  /**
   * Ends all calls, aborts the signals of all leases, and releases the leases. Waits for at most
   * the request timeout; an unreleased lease ends after its ttl. Stop the work under the leases first.
   */
  close(): Promise<void> {
    return this.#session.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #lock(name: string, options: LockOptions): Promise<Keeper> {
    return lock(
      this.#session,
      parseName("name", name),
      parseTerms(options, this.#session.holder, "slots"),
    );
  }
}

function nullIfLocked(error: unknown): null {
  if (error instanceof RefusedError && isLocked(error.problem)) return null;
  throw error;
}
