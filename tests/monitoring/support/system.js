// Processes, folders and ports for tests, and waiting for a condition.

/** @import { ChildProcess, SpawnOptions } from "node:child_process" */
/** @import { AddressInfo } from "node:net" */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const PATIENCE_MS = 60_000;
export const run = promisify(execFile);

const scratch = mkdtempSync(join(tmpdir(), "tenure-monitoring-"));
// PostgreSQL runs as another user, and must reach its folder.
chmodSync(scratch, 0o711);
/** @type {Set<ChildProcess>} */
const children = new Set();

process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

/** A folder that is removed when this process exits. */
export function newFolder() {
  return mkdtempSync(join(scratch, "folder-"));
}

/**
 * Starts a process that ends with this one at the latest. If it fails, its stderr is printed.
 * @param {string[]} command
 * @param {SpawnOptions} [options]
 */
export function start([program, ...args], options = {}) {
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "pipe"], ...options });
  let stderr = "";
  child.stderr?.on("data", (chunk) => (stderr = (stderr + chunk).slice(-4000)));
  children.add(child);
  child.on("close", (code) => {
    children.delete(child);
    if (code) console.error(`${program} exited with ${code}:\n${stderr}`);
  });
  return child;
}

/**
 * @param {ChildProcess | undefined} child
 * @param {NodeJS.Signals} [signal]
 */
export async function stop(child, signal = "SIGKILL") {
  if (child?.kill(signal)) await once(child, "exit");
}

export async function stopAll() {
  await Promise.all([...children].map((child) => stop(child)));
}

/** @param {number} count */
export async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => /** @type {AddressInfo} */ (server.address()).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

/**
 * Repeats `attempt` until it does not throw. After `PATIENCE_MS`, throws its last error.
 * @template T
 * @param {() => Promise<T> | T} attempt
 */
export async function eventually(attempt) {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    await sleep(100);
  }
}
