import net from "node:net";
import { now } from "../runtime/clock.js";
import { ADDRESS_FAILURE_KEPT } from "../runtime/limits.js";

/**
 * Chooses among the addresses of a host, each of which may be another member. It stays with one
 * address until that fails, so that a probe reaches the member of the waiters.
 */
export class AddressChoice {
  /** The address of the latest connection. */
  #current = "";
  /** The host's addresses of the same IP version. One member can have one of each version. */
  #siblings: string[] = [];
  /** The addresses that have failed since their last connection. */
  readonly #failedAt = new Map<string, number>();

  /** `onLeave` gets an address that has failed, once another one has connected. */
  constructor(private readonly onLeave: (address: string) => void) {}

  /**
   * Makes `address` the last choice. A frozen server accepts connections, so only the caller can
   * tell that it is silent. Returns whether another address is worth a try.
   */
  avoid(address: string, isFull = false): boolean {
    this.#failedAt.set(address, now());
    if (isFull) this.#current = ""; // It still serves its open connections.
    const isPromising = (one: string): boolean => now() - this.#failure(one) > ADDRESS_FAILURE_KEPT;
    return this.#siblings.length > 1 && this.#siblings.some(isPromising);
  }

  /** Puts the current address first, and those that have failed last. */
  order(addresses: string[]): string[] {
    const first = Math.max(addresses.indexOf(this.#current), 0);
    const inTurn = [...addresses.slice(first), ...addresses.slice(0, first)];
    return inTurn.sort((a, b) => this.#failure(a) - this.#failure(b));
  }

  /** Records which of the `ordered` addresses has connected. */
  use(address: string, ordered: string[]): void {
    for (const passed of ordered.slice(0, ordered.indexOf(address))) this.avoid(passed);
    this.#failedAt.delete(address);
    this.#siblings = ordered.filter((one) => net.isIP(one) === net.isIP(address));
    if (this.#siblings.length > 1 && this.#failedAt.has(this.#current)) this.onLeave(this.#current);
    this.#current = address;
    for (const old of this.#failedAt.keys()) if (!ordered.includes(old)) this.#failedAt.delete(old);
  }

  #failure(address: string): number {
    return this.#failedAt.get(address) ?? Number.MIN_SAFE_INTEGER;
  }
}
