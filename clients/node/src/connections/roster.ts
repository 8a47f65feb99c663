import { now } from "../runtime/clock.js";
import { ENDPOINTS_AGE_MAX, HEARTBEAT_INTERVAL_MAX } from "../runtime/limits.js";
import type { Log } from "../runtime/log.js";
import type { MemberSource } from "../settings/config.js";
import type { Endpoint } from "../settings/endpoints.js";
import { Member } from "./member.js";

/** The members that a client knows, and the one that it uses. */
export class Roster {
  /** Not empty. */
  members: readonly Member[];
  /** One of `members`. */
  current: Member;
  /** Whether `current` has named the client's cluster since it was chosen or has failed. */
  isConnected = false;
  /** The number of leases that the client holds, or is releasing. */
  holds = 0;
  /** The latest member that has failed while it was connected. */
  #left: Member | undefined;
  /** Members whose silence a warning has reported, until they respond again. */
  readonly #silent = new WeakSet<Member>();
  /** When a warning last reported the silence of each member. */
  readonly #reportedAt = new WeakMap<Member, number>();

  constructor(
    private readonly source: MemberSource,
    private readonly log: Log,
  ) {
    this.members = source.endpoints.map((endpoint) => this.#create(endpoint));
    this.current = this.members[0]!;
  }

  /**
   * The members to greet, in order. The one that has failed may answer only hellos, and must not
   * overtake a distant one. But it may be a balancer that has outlasted the others, so it comes last
   * if they are enough to delay it by three head starts.
   */
  get candidates(): Member[] {
    const index = this.members.indexOf(this.current);
    const inTurn = [...this.members.slice(index), ...this.members.slice(0, index)];
    const others = inTurn.filter((member) => member !== this.#left);
    return others.length < 3 ? others : [...others, ...inTurn.filter((one) => one === this.#left)];
  }

  /** Notes that `member` has named the client's cluster. It is used, unless another one serves. */
  accept(member: Member): void {
    this.#silent.delete(member);
    if (this.isConnected || !this.members.includes(member)) return;
    this.current = member;
    this.isConnected = true;
  }

  /** Moves on to the next member, unless another call has already done so. */
  leave(member: Member): void {
    if (member !== this.current) return;
    if (this.isConnected) this.#left = member;
    this.isConnected = false;
    this.current = this.members[(this.members.indexOf(member) + 1) % this.members.length]!;
  }

  reportSilence(member: Member): void {
    // Behind one address, it responds again while its other waiters have yet to notice the silence.
    const quietUntil = (this.#reportedAt.get(member) ?? -Infinity) + HEARTBEAT_INTERVAL_MAX;
    if (this.#silent.has(member) || now() < quietUntil) return;
    this.#silent.add(member);
    this.#reportedAt.set(member, now());
    const remedy = this.members.length > 1 ? "trying another member" : "connecting again";
    this.log.warn("TENURE_SILENT_MEMBER", `${member.endpoint.text} does not respond: ${remedy}`);
  }

  /** Takes the endpoints that the access file has now, unless a member serves. */
  async update(): Promise<void> {
    const endpoints = await this.source.updates?.get(ENDPOINTS_AGE_MAX);
    if (!endpoints || this.isConnected) return;
    const unused = new Set(this.members);
    this.members = endpoints.map((endpoint) => {
      const known = [...unused].find((member) => member.endpoint.text === endpoint.text);
      if (known) unused.delete(known);
      return known ?? this.#create(endpoint);
    });
    if (unused.has(this.current)) this.current = this.members[0]!;
    for (const member of unused) member.pool.close();
  }

  #create(endpoint: Endpoint): Member {
    const { token, tls } = this.source;
    return new Member(endpoint, () => this.holds > 0, token, endpoint.usesTls ? tls : undefined);
  }
}
