// A client of the public HTTP API (docs/reference/api.md). It does not touch the document, so it also runs
// in Node.js.

/** Longer than a call's default deadline of 5 s, so that the member's own error arrives first. */
const TIMEOUT_MS = 7000;

/** @typedef {Record<string, string | number | boolean | undefined>} Fields */

/** A failed call. */
export class ApiError extends Error {
  /**
   * @param {string} code A code of the API, or `unreachable` if the member did not respond.
   * @param {string} message
   */
  constructor(code, message) {
    super(message);
    this.code = code;
  }
}

/**
 * Whether `error` is a failed call with one of these codes.
 * @param {unknown} error
 * @param {string[]} codes
 */
export function hasCode(error, ...codes) {
  return error instanceof ApiError && codes.includes(error.code);
}

/**
 * The query string with its `?`, without the fields that are empty.
 * @param {Fields} fields
 */
export function queryString(fields) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(fields)) {
    if (value) query.set(name, String(value));
  }
  return query.toString() && `?${query}`;
}

function unreachable() {
  return new ApiError("unreachable", "The member does not respond.");
}

export class Api {
  #base;
  #headers;
  /** The shortest time that a read has taken. It estimates the network's round trip. */
  roundTripMs = Infinity;

  /**
   * @param {string} base The URL of the dashboard's page. Paths are relative to it.
   * @param {string} [token]
   */
  constructor(base, token) {
    this.#base = base;
    this.#headers = token ? { authorization: `Bearer ${token}` } : undefined;
  }

  /**
   * @template T
   * @param {string} path
   * @param {Fields} [query]
   * @returns {Promise<T>}
   */
  async get(path, query = {}) {
    const started = performance.now();
    const response = await this.send(path + queryString(query), AbortSignal.timeout(TIMEOUT_MS));
    this.roundTripMs = Math.min(this.roundTripMs, performance.now() - started);
    return response.json().catch(() => Promise.reject(unreachable()));
  }

  /**
   * Like `get`, but falls back to the member's own state if it has no quorum.
   * @template T
   * @param {string} path
   * @param {Fields} [query]
   * @returns {Promise<T>}
   */
  async getOrStale(path, query = {}) {
    try {
      return await this.get(path, query);
    } catch (error) {
      if (!hasCode(error, "no_leader", "behind")) throw error;
      return this.get(path, { ...query, stale: true });
    }
  }

  /**
   * Like `get`, for data that a view can do without. Returns `undefined` if the call is refused.
   * @template T
   * @param {string} path
   * @param {Fields} query
   * @returns {Promise<T | undefined>}
   */
  async getOptional(path, query) {
    try {
      return await this.get(path, query);
    } catch (error) {
      if (hasCode(error, "unauthenticated", "unreachable")) throw error;
      return undefined;
    }
  }

  /**
   * @param {string} path
   * @param {Fields} body
   */
  async post(path, body) {
    await this.send(path, AbortSignal.timeout(TIMEOUT_MS), body);
  }

  /**
   * Returns a successful response with its body unread, or throws an `ApiError`.
   * @param {string} target
   * @param {AbortSignal} signal
   * @param {Fields} [body] Makes the request a POST.
   */
  async send(target, signal, body) {
    const response = await fetch(new URL(target, this.#base), {
      method: body ? "POST" : "GET",
      headers: { ...this.#headers, ...(body && { "content-type": "application/json" }) },
      body: body && JSON.stringify(body),
      cache: "no-store",
      signal,
    }).catch(() => Promise.reject(unreachable()));
    if (response.ok) return response;
    /** @type {{error?: {code?: string, message: string}} | undefined} */
    const failure = await response.json().catch(() => undefined);
    // A response without a code comes from a proxy.
    throw failure?.error?.code
      ? new ApiError(failure.error.code, failure.error.message)
      : unreachable();
  }
}
