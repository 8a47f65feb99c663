/// <reference lib="esnext.disposable" preserve="true" />

import "./symbols.js";

export { type Client, connect, open } from "./client.js";
export type { ConnectOptions } from "./config.js";
export type { Election, Leader } from "./election.js";
export {
  LeaseLostError,
  OtherClusterError,
  RefusedError,
  TenureError,
  TimedOutError,
  UnavailableError,
  UnknownOutcomeError,
  UsageError,
} from "./errors.js";
export type { Health, LeadOptions } from "./lead.js";
export type { Job, Lease, LeaseGroup, ReleaseOptions, Work } from "./lease.js";
export type {
  OccurrenceOptions,
  OccurrenceResult,
  OnceEachOptions,
  OnceForOptions,
} from "./occurrence.js";
export type { OnceOptions, OnceResult } from "./once.js";
export type {
  CallOptions,
  JobOptions,
  LeaseOptions,
  LockOptions,
  PageOptions,
  RevokeOptions,
} from "./options.js";
export type { ScheduleOptions, ScheduledJob } from "./schedule.js";
export { type Unit, occurrenceKey } from "./unit.js";
export type { WatchOptions } from "./watch.js";
export type { LeaseEvent, LeaseState, Problem, Schemas } from "./wire.js";
