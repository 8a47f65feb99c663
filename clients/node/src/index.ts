/// <reference lib="esnext.disposable" preserve="true" />

export { type Client, connect } from "./client.js";
export type { ConnectOptions } from "./config.js";
export type { Election, Leader } from "./election.js";
export {
  LeaseLostError,
  RefusedError,
  TenureError,
  UnavailableError,
  UnknownOutcomeError,
  UsageError,
} from "./errors.js";
export type { LeaseGroup } from "./group.js";
export type { Lease, Work } from "./lease.js";
export type { OnceOptions, OnceResult } from "./once.js";
export type { CallOptions, LeaseOptions, LockOptions } from "./options.js";
export type { WatchOptions } from "./watch.js";
export type { LeaseEvent, LeaseState, Problem, Schemas } from "./wire.js";
