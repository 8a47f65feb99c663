// Starts a temporary server as a child process.

import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { UsageError } from "../errors.js";
import { ATTACH_REMEDY, type ServerHandle } from "./attach.js";

/** The program of `tenure-server`, if the project in the working directory has that package. */
export function packagedServer(): string | undefined {
  try {
    return createRequire(join(process.cwd(), "package.json")).resolve("tenure-server/bin/tenure");
  } catch {
    return undefined;
  }
}

export async function launch(binary: string): Promise<ServerHandle> {
  const child = spawn(binary, ["test-server"]);
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => (log = (log + chunk.toString()).slice(-2000)));
  child.on("error", (error) => (log += error.message));
  child.stdin.on("error", () => {}); // The server may have ended already.
  const resume = (): void => void child.kill("SIGCONT");
  // The server ends with its stdin, and so with this process, but only if it runs.
  process.on("exit", resume);
  const closed = new Promise((resolve) => child.on("close", resolve)).then(() => {
    process.off("exit", resume);
  });
  const endpoint = await new Promise<string | void>((resolve) => {
    void closed.then(resolve);
    createInterface(child.stdout).on("line", (line) => {
      if (line.startsWith("listening on ")) resolve(line.slice("listening on ".length));
    });
  });
  if (!endpoint && process.platform === "win32") {
    throw new UsageError(
      `no test server was started, because Windows has no server program: ${ATTACH_REMEDY}`,
    );
  }
  if (!endpoint) {
    throw new UsageError(
      `cannot start \`${binary} test-server\`: ${log.trim()}. Install the package ` +
        "tenure-server in the working directory, put a current tenure binary on PATH, or set " +
        "TENURE_BIN to its path. TENURE_BIN takes precedence",
    );
  }
  const end = (): Promise<void> => {
    child.stdin.end();
    return closed;
  };
  return { endpoint, stop: () => void child.kill("SIGSTOP"), resume, end };
}
