// The messages of the HTTP API that programs see.

import type { components } from "./schema.js";

/** Types generated from the OpenAPI document. Tokens and revisions are bigints. */
export type Schemas = components["schemas"];

/** An error response of the cluster. */
export type Problem = Schemas["Problem"];

/** A lease as a reader sees it. */
export type LeaseState = Schemas["Lease"];

/** A change of a lease. */
export type LeaseEvent = Schemas["Event"];
