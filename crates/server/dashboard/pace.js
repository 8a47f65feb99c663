// Decides how soon a search may be repeated. Each search scans the whole table, whatever its filter.

/** A table of 20,000 leases is searched every 2 s, and one of a million every 100 s. */
const LEASES_PER_REST_MS = 10;
/** Searches then keep a member busy for about 1 % of the time. */
const REST_PER_SCAN_TIME = 100;
const REST_AFTER_SLOW_SCAN_MAX_MS = 10_000;
/** A shorter delay is as likely to come from a busy network or browser. */
const SCAN_MIN_MS = 30;

export class SearchPace {
  /** The durations of the last three scans. The shortest counts, so one delay has no effect. */
  #scansMs = [0, 0, 0];

  /**
   * The duration reveals the leases that the user cannot count: markers, and other namespaces.
   * @param {number} responseMs
   * @param {number} roundTripMs The part of that time that the network takes.
   */
  record(responseMs, roundTripMs) {
    this.#scansMs = [...this.#scansMs.slice(1), responseMs - roundTripMs];
  }

  /** @param {number} leases The table's size, as far as the user knows it. */
  restMs(leases) {
    const scanMs = Math.min(...this.#scansMs);
    const byTime = scanMs < SCAN_MIN_MS ? 0 : scanMs * REST_PER_SCAN_TIME;
    return Math.max(leases / LEASES_PER_REST_MS, Math.min(byTime, REST_AFTER_SLOW_SCAN_MAX_MS));
  }
}
