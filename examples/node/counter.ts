// Increments a counter in PostgreSQL. The fence rejects the write of a holder that was paused.
// Usage: DATABASE_URL=… node build/counter.js HOLDER. The schema is in ../counter.sql.

import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { LeaseLostError, connect } from "tenure-client";

const database = new pg.Pool({ connectionString: process.env.DATABASE_URL });
await using client = await connect({ holder: process.argv[2] });
for (;;) {
  try {
    await client.withLock("counter", { ttlMs: 5000 }, async ({ holder, token }) => {
      const { rows } = await database.query<{ n: string }>("SELECT read_counter($1) AS n", [token]);
      const value = BigInt(rows[0].n);
      console.log(`${holder} read ${value} with token ${token}`);
      await sleep(500); // A slow computation. The lease can end meanwhile.
      await database.query("SELECT write_counter($1, $2)", [token, value + 1n]);
      console.log(`${holder} wrote ${value + 1n} with token ${token}`);
    });
  } catch (error) {
    const isFenced = error instanceof pg.DatabaseError && error.code === "TN001";
    if (!isFenced && !(error instanceof LeaseLostError)) throw error;
    console.log(error.message);
  }
}
