// A TypeScript program that is compiled to CommonJS. Its syntax suits every target.

import { type Lease, UsageError, open } from "tenure-client";
import { FakeLease } from "tenure-client/testing";

const lease: Lease = new FakeLease();
open()
  .lock(lease.name, { ttlMs: 1 })
  .catch((error: unknown) => console.log(error instanceof UsageError));
