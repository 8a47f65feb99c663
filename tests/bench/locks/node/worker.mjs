// The worker for Node.js. ../workers.py describes the arguments, the input and the output.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

// etcd3's lock does not wait, so the worker polls as often as redis-py does.
const RETRY_MILLISECONDS = 100;

const [system, addresses, name, slots] = process.argv.slice(2);
const holdMs = Number(process.env.HOLD);

/** @param {bigint} token @param {AbortSignal} [signal] */
async function work(token, signal) {
  if (holdMs) await sleep(holdMs, undefined, { signal });
  return token;
}

async function connectTenure() {
  /** @type {typeof import("../../../../clients/node/dist/node/index.js")} */
  const { connect } = await import(`${process.env.CHECKOUT}/clients/node/dist/node/index.js`);
  const client = await connect();
  if (process.env.ROLE) {
    process.once("SIGTERM", () => client.close());
    await client.election(name).lead(({ signal }) => {
      console.log();
      return sleep(3_600_000, undefined, { signal });
    });
    process.exit();
  }
  const options = { slots: Number(slots) || undefined };
  return () => client.withLock(name, options, ({ token, signal }) => work(token, signal));
}

async function connectValkey() {
  const { Redis } = await import("ioredis");
  const { Mutex } = await import("redis-semaphore");
  const client = new Redis(`redis://${addresses}`);
  return async () => {
    const mutex = new Mutex(client, name, { acquireTimeout: 60_000 });
    await mutex.acquire();
    await work(0n);
    await mutex.release();
    return 0n;
  };
}

async function connectEtcd() {
  const { Etcd3, EtcdLockFailedError } = await import("etcd3");
  const client = new Etcd3({ hosts: addresses.split(",") });
  return async () => {
    for (;;) {
      try {
        const lock = await client.lock(name).acquire();
        await work(0n);
        await lock.release();
        return 0n;
      } catch (error) {
        if (!(error instanceof EtcdLockFailedError)) throw error;
        await sleep(RETRY_MILLISECONDS);
      }
    }
  };
}

const connectPeer = system === "etcd" ? connectEtcd : connectValkey;
const cycle = await (system === "tenure" ? connectTenure() : connectPeer());
for await (const line of createInterface({ input: process.stdin })) {
  const samples = [];
  const start = performance.now();
  let end = 0;
  while (end < Number(line)) {
    const token = await cycle();
    end = (performance.now() - start) / 1000;
    samples.push(`[${end},${token}]`);
  }
  console.log(`[${samples.join()}]`);
}
process.exit();
