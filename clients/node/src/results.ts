// The results of the calls for elections and jobs.

export interface Leader {
  holder: string;
  token: bigint;
  value: string;
}

export interface Health {
  /** False if `lead` has failed, or if the work still runs one ttl after its lease was lost. */
  healthy: boolean;
  /** Whether the work runs, and its lease is held. */
  leading: boolean;
  /** Whether the client is in contact with a member: false from a failure to the next response. */
  connected?: boolean;
  /** The state in words, for people. */
  reason: string;
}

/** If the occurrence was already done, `doneBy` recorded its run `doneAgoMs` ago. */
export type OccurrenceResult<T> =
  | { ran: true; key: string; result: T }
  | { ran: false; key: string; doneBy: string; doneAgoMs: number };
