// Reads the files of credentials, also while the program's work occupies all threads of libuv.

import { once } from "node:events";
import { constants, readFileSync, statSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { Worker } from "node:worker_threads";
import { afterRunning } from "../runtime/clock.js";
import { POOL_WAIT } from "../runtime/limits.js";

export interface FileCopy {
  path: string;
  data: Uint8Array;
  /** The type and the permissions. */
  mode: number;
}

/** `readNow` for a worker. It is a text, because a bundler would not include a separate file. */
const WORKER_SOURCE = `
  const { readFileSync, statSync } = require("node:fs");
  const { parentPort, workerData } = require("node:worker_threads");
  const read = (path) => ({ path, data: readFileSync(path), mode: statSync(path).mode });
  parentPort.postMessage(workerData.map(read));`;

export function isRegular({ mode }: FileCopy): boolean {
  return (mode & constants.S_IFMT) === constants.S_IFREG;
}

/** Blocks the event loop, which extends the leases, so it is only for a client's first read. */
export function readNow(path: string): FileCopy {
  return { path, data: readFileSync(path), mode: statSync(path).mode };
}

/** Reads on the threads of libuv. If they are occupied, a new thread reads the files too. */
export function readLater(paths: string[]): Promise<FileCopy[]> {
  const pooled = Promise.all(paths.map(readInPool));
  let timer: Disposable;
  const fallback = new Promise<void>((resolve) => (timer = afterRunning(POOL_WAIT, resolve))).then(
    async () => {
      const worker = startWorker(paths);
      return worker ? ((await once(worker, "message"))[0] as FileCopy[]) : pooled;
    },
  );
  return Promise.race([pooled, fallback]).finally(() => timer[Symbol.dispose]());
}

async function readInPool(path: string): Promise<FileCopy> {
  const [data, { mode }] = await Promise.all([readFile(path), stat(path)]);
  return { path, data, mode };
}

function startWorker(paths: string[]): Worker | undefined {
  try {
    // The program's flags and NODE_OPTIONS can name modules, whose import needs a thread of libuv.
    return new Worker(WORKER_SOURCE, { eval: true, workerData: paths, execArgv: [], env: {} });
  } catch {
    return undefined; // The permission model of Node.js can forbid workers.
  }
}
