// The dashboard's shared types, and the fields of the API's responses that it reads (docs/api.md).
// Ids and tokens are strings, because a number loses digits above 2^53.

import type { Api, Fields } from "./api.js";

/** Data that `keepFresh` keeps up to date. */
export interface Feed {
  /** Reads the data, and shows it unless `signal` has aborted meanwhile. */
  refresh(signal: AbortSignal): Promise<void>;
  /** The filter of the events that trigger a refresh. */
  watch?: Fields;
  /** Set if the read is too expensive to repeat. */
  once?: boolean;
}

export interface View {
  title: string;
  element: HTMLElement;
  feed?(): Feed;
}

export interface Context {
  api: Api;
  identity: Identity;
  /** Stops the view's feed, and asks the view for a new one. */
  restart(): void;
}

export interface Identity {
  principal: string;
  role: string;
  namespace?: string;
  lease?: string;
  authentication: "token" | "certificate" | "disabled";
}

export interface Usage {
  namespaces: { namespace: string; held: number }[];
}

export interface LeaseKey {
  namespace: string;
  name: string;
}

export interface Held {
  holder: string;
  token: string;
  ttl_ms: number;
  held_for_ms?: number;
  remaining_ms: number;
  confirmed: boolean;
  ending?: string;
  ending_heir?: string;
  value?: string;
}

export interface Stale {
  member: string;
  heard_ago_ms?: number;
}

export interface Lease extends LeaseKey {
  held?: Held;
  cooldown?: { admitted?: string; remaining_ms: number };
  last_end?: End;
  pins?: { entity: string; why: string }[];
  stale?: Stale;
}

export interface Page {
  leases: Lease[];
  next?: string;
  stale?: Stale;
}

export interface End {
  token: string;
  holder: string;
  why: string;
  reason?: string;
  ago_ms: number;
  remained_ms: number;
}

export interface EndOf extends LeaseKey {
  end: End;
}

export interface Ends {
  ends: EndOf[];
}

export interface Queue {
  waiters: { holder: string; connected: boolean }[];
  total: number;
  grant?: { token: string; held_for_ms: number; exact: boolean };
}

export interface Health {
  health: "ok" | "warning" | "critical" | "unknown";
  reasons: { code: string; severity: Health["health"]; message: string }[];
}

export interface Status extends Health {
  cluster: string;
  store: "raft" | "postgresql";
  member: string;
  leader?: string;
  held: number;
  waiters?: number;
  latency_bounds_ms: number[];
  members: Member[];
}

export interface Member extends Health {
  id: string;
  address: string;
  role: string;
  draining: boolean;
  lag_entries?: number;
  report?: Report;
}

export interface Report {
  version: string;
  uptime_ms: number;
  connections: number;
  connections_limit: number;
  memory_bytes?: number;
  disk?: { free_bytes: number; size_bytes: number };
  certificate_expires_in_ms?: number;
  grants: number;
  ends: Record<string, number>;
  rejections: Record<string, number>;
  latency: Record<string, { count: number; buckets: number[] }>;
}
