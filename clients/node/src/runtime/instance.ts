import { randomBytes } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";

/**
 * Draws an instance from the operating system. OpenSSL's generator keeps its state in the process,
 * so two copies of one snapshot would draw the same number from it, and share a grant.
 */
export function drawInstance(): bigint {
  const bytes = randomBytes(8);
  let device: number | undefined;
  try {
    // On Windows, this path would be an ordinary file, with the same bytes at each read.
    if (process.platform !== "win32") {
      device = openSync("/dev/urandom", "r");
      readSync(device, bytes);
    }
  } catch {
    // OpenSSL is the only source in a sandbox without the device.
  }
  if (device !== undefined) closeSync(device);
  return bytes.readBigUInt64BE() || 1n;
}
