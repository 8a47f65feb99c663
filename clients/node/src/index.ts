/// <reference lib="esnext.disposable" preserve="true" />

export { type Client, connect, open } from "./client.js";
export type { Election } from "./election.js";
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
export type { Job, Lease, LeaseGroup, ReleaseOptions, ScheduledJob, Shard, Work } from "./lease.js";
export { isBusy, isNotAcquired } from "./leases/not-acquired.js";
export type { LeaseEvent, LeaseState, Problem, Schemas } from "./messages.js";
export type {
  CallOptions,
  ConnectOptions,
  JobOptions,
  LeadOptions,
  LeaseOptions,
  LockOptions,
  Logger,
  OccurrenceOptions,
  OnceForOptions,
  PageOptions,
  RevokeOptions,
  ScheduleOptions,
  ShardsOptions,
  WatchOptions,
  WithLockOptions,
} from "./options.js";
export type { ClientHealth, Health, Leader, OccurrenceResult } from "./results.js";
export { leaseName } from "./settings/naming.js";
