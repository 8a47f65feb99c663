// The worker for Node.js. ../workers.py describes the arguments, the input and the output.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

// etcd3's lock does not wait, so the worker polls as often as redis-py does.
const RETRY_MILLISECONDS = 100;

const [system, addresses, name, slots] = process.argv.slice(2);

async function connectTenure() {
  /** @type {typeof import("../../../../clients/node/dist/node/index.js")} */
  const { connect } = await import(`${process.env.CHECKOUT}/clients/node/dist/node/index.js`);
  const client = await connect();
  const options = { slots: Number(slots) || undefined };
  return async () => {
    const lease = await client.lock(name, options);
    await lease.release();
    return lease.token;
  };
}

async function connectEtcd() {
  const { Etcd3, EtcdLockFailedError } = await import("etcd3");
  const client = new Etcd3({ hosts: addresses.split(",") });
  return async () => {
    for (;;) {
      try {
        const lock = await client.lock(name).acquire();
        await lock.release();
        return 0n;
      } catch (error) {
        if (!(error instanceof EtcdLockFailedError)) throw error;
        await sleep(RETRY_MILLISECONDS);
      }
    }
  };
}

const cycle = await (system === "tenure" ? connectTenure() : connectEtcd());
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
