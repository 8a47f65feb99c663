// A TypeScript program that is compiled to CommonJS. Its syntax suits every target.

import { type Lease, type Shard, UsageError, open } from "tenure-client";
import { FakeLease, FakeShard } from "tenure-client/testing";

const lease: Lease = new FakeLease();
const shard: Shard = new FakeShard();
open()
  .lock(lease.name, { ttlMs: shard.slot })
  .catch((error: unknown) => console.log(error instanceof UsageError));
