// Reads the files of credentials, also while the program's work occupies all threads of libuv.
//
// Messages name the setting, and never the path, which may be a secret that was pasted there.

import { once } from "node:events";
import { constants, readFileSync, statSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { getSystemErrorMessage } from "node:util";
import { Worker } from "node:worker_threads";
import { afterRunning } from "../runtime/clock.js";
import { POOL_WAIT } from "../runtime/limits.js";

export interface FileSetting {
  /** The variable or option that has the path. */
  setting: string;
  path: string;
}

export interface FileCopy extends FileSetting {
  data: Uint8Array;
  /** The type and the permissions. */
  mode: number;
}

/** `readNow` for a worker. It is a text, because a bundler would not include a separate file. */
const WORKER_SOURCE = `
  const { readFileSync, statSync } = require("node:fs");
  const { parentPort, workerData } = require("node:worker_threads");
  const read = (file) => ({ ...file, data: readFileSync(file.path), mode: statSync(file.path).mode });
  parentPort.postMessage(workerData.map(read));`;

export function isRegular({ mode }: FileCopy): boolean {
  return (mode & constants.S_IFMT) === constants.S_IFREG;
}

/** Blocks the event loop, which extends the leases, so it is only for a client's first read. */
export function readNow({ setting, path }: FileSetting): FileCopy {
  try {
    // The program may change its working directory before the next read.
    return { setting, path: resolve(path), data: readFileSync(path), mode: statSync(path).mode };
  } catch (error) {
    throw readError(setting, error);
  }
}

/** Reads on the threads of libuv. If they are occupied, a new thread reads the files too. */
export function readLater(files: FileSetting[]): Promise<FileCopy[]> {
  const pooled = Promise.all(files.map(readInPool));
  let timer: Disposable;
  const fallback = new Promise<void>((resolve) => (timer = afterRunning(POOL_WAIT, resolve))).then(
    async () => {
      const worker = startWorker(files);
      if (!worker) return pooled;
      try {
        return (await once(worker, "message"))[0] as FileCopy[];
      } catch (error) {
        throw readError(files.map(({ setting }) => setting).join(" or "), error);
      }
    },
  );
  return Promise.race([pooled, fallback]).finally(() => timer[Symbol.dispose]());
}

async function readInPool({ setting, path }: FileSetting): Promise<FileCopy> {
  try {
    const [data, { mode }] = await Promise.all([readFile(path), stat(path)]);
    return { setting, path, data, mode };
  } catch (error) {
    throw readError(setting, error);
  }
}

/** Omits the original error, which quotes the path. */
function readError(setting: string, error: unknown): Error {
  const { errno, code } = error as NodeJS.ErrnoException;
  const cause = errno ? getSystemErrorMessage(errno) : code;
  return new Error(`cannot read ${setting}, which must be a file's path: ${cause}`);
}

function startWorker(files: FileSetting[]): Worker | undefined {
  try {
    // The program's flags and NODE_OPTIONS can name modules, whose import needs a thread of libuv.
    return new Worker(WORKER_SOURCE, { eval: true, workerData: files, execArgv: [], env: {} });
  } catch {
    return undefined; // The permission model of Node.js can forbid workers.
  }
}
