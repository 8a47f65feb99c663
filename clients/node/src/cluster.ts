import { now } from "./clock.js";
import { OtherClusterError, problemOf, refusalOf, warn } from "./errors.js";
import { checkIsolation } from "./isolation.js";
import {
  BACKOFF_MAX,
  BACKOFF_MIN,
  CONNECT_TIMEOUT,
  DIRECT_VERSION,
  OUTAGE_WARNING_INTERVAL,
} from "./limits.js";
import type { ClusterIdentity, Member, Remote } from "./member.js";
import { ResponseTimes } from "./patience.js";

/** The failure of an attempt that has reached another cluster. */
class ForeignEndpoint extends Error {
  constructor(
    message: string,
    readonly clusterId: string,
  ) {
    super(message);
  }
}

/** Chooses the member for each attempt, and keeps the client with one cluster. */
export class Cluster {
  readonly responses = new ResponseTimes();
  /** The only holder name that the credential may use, if the first welcome has named one. */
  holder: string | undefined;
  /** The cluster version in the latest welcome. */
  version = 0;
  /** Whether the latest welcome was for the credential of a unit. */
  #isUnit = false;
  #index = 0;
  /** The first cluster that responded, or one recovered from it. */
  #id: string | undefined;
  /** Members that have named this id since their last failure. */
  readonly #verified = new Set<Member>();
  /** Other clusters that a warning has reported. */
  readonly #foreign = new Map<Member, string>();
  /** Why the latest attempt at a member was turned away, since the own cluster last responded. */
  readonly #rejections = new Map<Member, ForeignEndpoint | "unauthenticated">();
  /** Until when `reportOutage` emits no further warning. */
  #quietUntil = -Infinity;

  /** `members` is not empty. `isImplicit` means that the program has not named them. */
  constructor(
    readonly members: readonly Member[],
    private readonly isImplicit: boolean,
    private readonly implicitNamespace?: string,
  ) {}

  get current(): Member {
    return this.members[this.#index]!;
  }

  get isConnected(): boolean {
    return this.#verified.has(this.current);
  }

  /** Whether every endpoint rejects the credential, or belongs to another cluster. */
  get isLockedOut(): boolean {
    return this.#rejections.size === this.members.length;
  }

  /**
   * Whether an acquire may ask for a grant that needs no confirmation. A unit cannot list leases,
   * so it could not find the slot of an aborted call.
   */
  allowsDirect({ isPool }: { isPool: boolean }): boolean {
    return this.version >= DIRECT_VERSION && !(isPool && this.#isUnit);
  }

  /** The error for waiting calls, if every endpoint belongs to another cluster. */
  otherCluster(): OtherClusterError | undefined {
    const foreign = [...this.#rejections.values()].filter((why) => why instanceof ForeignEndpoint);
    if (foreign.length < this.members.length) return undefined;
    return new OtherClusterError(this.#id!, foreign[0]!.clusterId);
  }

  /** Notes how an attempt has ended. `error` is undefined after a success. */
  record(member: Member, error: unknown): void {
    const code = problemOf(error)?.code;
    if (error instanceof ForeignEndpoint) this.#rejections.set(member, error);
    else if (code === "unauthenticated") this.#rejections.set(member, code);
    else if (code || !error) this.#rejections.clear();
    else this.#rejections.delete(member); // An unreachable endpoint may be ours.
  }

  /** Warns that a waiting call reaches no member. All calls share one warning an interval. */
  reportOutage(cause: string): void {
    if (now() < this.#quietUntil) return;
    this.#quietUntil = now() + OUTAGE_WARNING_INTERVAL;
    warn("TENURE_UNREACHABLE", `the cluster does not respond; still trying: ${cause}`);
  }

  /** Moves on to the next member, unless another call has already done so. */
  avoid(member: Member, { address }: Remote): void {
    this.#verified.delete(member);
    if (member === this.current) this.#index = (this.#index + 1) % this.members.length;
    if (address) member.dialer.avoid(address);
    member.closeIdleConnections();
  }

  /** Checks that `member` belongs to the client's cluster, and returns the cluster's id. */
  async verify(member: Member, signal: AbortSignal, remote: Remote): Promise<string> {
    if (this.isImplicit) checkIsolation(member.endpoint, this.implicitNamespace);
    if (this.#id && this.#verified.has(member)) return this.#id;
    try {
      return this.#bind(member, await member.hello(CONNECT_TIMEOUT, signal, remote));
    } catch (error) {
      const refusal = refusalOf(error);
      if (!refusal || refusal.code === "unauthenticated") throw error;
      // This is a fault of the endpoint, and must not count as a refusal of the call.
      throw new Error(`cannot read the cluster's id: ${refusal.message}`);
    }
  }

  throwIfSuperseded(id: string): void {
    if (id !== this.#id)
      throw new Error("the response is from a cluster that a recovery has replaced");
  }

  /** The pause after a number of consecutive failures. */
  backoff(failures: number, wasConnected: boolean): number {
    // Many clients may have lost this member at the same moment.
    if (wasConnected && failures === 1) return Math.random() * BACKOFF_MIN;
    const rounds = failures / this.members.length;
    if (!Number.isInteger(rounds)) return 0;
    return Math.min(BACKOFF_MIN * 2 ** (rounds - 1), BACKOFF_MAX) * (1 - Math.random() / 2);
  }

  #bind(
    member: Member,
    { cluster, predecessors, holder, cluster_version }: ClusterIdentity,
  ): string {
    if (!cluster)
      throw new Error("the response names no cluster: check that this is a Tenure server");
    if (!this.#id) this.holder = holder?.normalize();
    if (!this.#id || predecessors?.includes(this.#id)) {
      this.#id = cluster;
      this.#verified.clear();
    }
    if (cluster === this.#id) {
      this.#verified.add(member);
      this.version = cluster_version ?? 0;
      this.#isUnit = Boolean(holder);
      for (const [other, why] of this.#rejections)
        if (why instanceof ForeignEndpoint) this.#rejections.delete(other);
      return cluster;
    }
    const message =
      `it belongs to cluster ${cluster}, but this client uses cluster ${this.#id}: ` +
      "list only members of one cluster, and connect again after a restore";
    if (this.#foreign.get(member) !== cluster) {
      this.#foreign.set(member, cluster);
      warn("TENURE_OTHER_CLUSTER", `ignoring endpoint ${member.endpoint.text}: ${message}`);
    }
    throw new ForeignEndpoint(message, cluster);
  }
}
