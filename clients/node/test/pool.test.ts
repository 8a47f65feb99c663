import assert from "node:assert/strict";
import { Socket } from "node:net";
import { it } from "node:test";
import type { Connection } from "../dist/node/connections/http.js";
import { ConnectionPool } from "../dist/node/connections/connection-pool.js";
import { IDLE_MAX } from "../dist/node/runtime/limits.js";

it("a full pool closes an older connection to keep a new one", () => {
  const dial = () => Promise.reject(new Error("no request waits"));
  const pool = new ConnectionPool(dial, () => true);
  const sockets = Array.from({ length: IDLE_MAX + 1 }, () => new Socket());
  for (const socket of sockets) assert.notEqual(pool.keep({ socket } as Connection), 0);
  assert.equal(sockets.filter((socket) => socket.destroyed).length, 1);
  assert.equal(sockets.at(-1)?.destroyed, false);
  pool.close();
});
