import type { Problem } from "./messages.js";

export type Code = Problem["code"];

/**
 * The codes that say that the caller's grant has ended.
 * @internal
 */
export const GONE: Code[] = ["lost", "stale_token", "not_yours"];

/** The base class of this package's errors. */
export class TenureError extends Error {
  override name = this.constructor.name;
  /** The last error response, if any. */
  readonly problem: Problem | undefined;
  /** The code of `problem`, such as `still_held`. */
  readonly code: Code | undefined;

  constructor(message: string, problem?: Problem) {
    super(message);
    this.problem = problem;
    this.code = problem?.code;
  }
}

/** The cluster refused the call. `code` has the reason. */
export class RefusedError extends TenureError {}

/** An argument or the configuration is wrong. A retry cannot succeed. */
export class UsageError extends TenureError {}

/** Nothing was done. A retry is safe. */
export class UnavailableError extends TenureError {}

/**
 * The call may have taken effect, or may still do so. `problem` describes only one attempt. If a
 * failed lock call has won a grant, the client releases it.
 */
export class UnknownOutcomeError extends TenureError {}

/**
 * Every endpoint belongs to another cluster, as after a restore. The client never switches, so a
 * retry cannot succeed: restart the program.
 */
export class OtherClusterError extends TenureError {
  constructor(
    /** The id of the client's cluster. */
    readonly expected: string,
    /** The id of the cluster at one of the endpoints. */
    readonly found: string,
  ) {
    super(
      `every endpoint belongs to another cluster (${found}), but this client uses cluster ` +
        `${expected}, and never switches: restart the program`,
    );
  }
}

/** `maxTimeMs` has cancelled a job. If the job then threw an error of its own, that is `cause`. */
export class TimedOutError extends TenureError {}

/** A lease ended before its holder released it. */
export class LeaseLostError extends TenureError {
  /**
   * `unheard` if no extend succeeded in time, `refused` if the cluster refused to extend, `closed`
   * after `client.close()`, an end that the cluster reported (`expired`, `revoked` …), or `lost` if
   * the cluster gave no details.
   */
  readonly why: string;

  constructor(
    readonly leaseName: string,
    readonly token: bigint,
    reason: Problem | "closed" | "unheard",
    cause?: string,
  ) {
    const [why, detail] = explainLoss(token, reason);
    super(
      `lease "${leaseName}" with token ${token} is lost (${why}): ${detail}` +
        (cause ? `; ${cause}` : ""),
      typeof reason === "string" ? undefined : reason,
    );
    this.why = why;
  }
}

function explainLoss(token: bigint, reason: Problem | "closed" | "unheard"): [string, string] {
  if (reason === "closed") return [reason, "the client is closed"];
  if (reason === "unheard") return [reason, "no extend succeeded in time"];
  if (reason.end?.token === token) return [reason.end.why, reason.message];
  if (reason.code === "ending") return ["revoked", reason.message];
  return [GONE.includes(reason.code) ? "lost" : "refused", reason.message];
}

/** @internal */
export function usageError(message: string, code: Code = "bad_request"): UsageError {
  return new UsageError(message, { code, message });
}
