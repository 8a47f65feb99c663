// Checks that other users have no access to a token or a key.

import { readFileSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { type FileCopy, isRegular } from "./files.js";

export function checkMode(file: FileCopy): void {
  const { setting, path, mode } = file;
  if (!isRegular(file) || process.platform === "win32") return;
  const fault = `the file in ${setting} (mode 0${(mode & 0o777).toString(8)}): use chmod 600`;
  if (mode & 0o022) throw new Error(`other users can change ${fault}`);
  if (mode & 0o004 && isReachable(path)) {
    throw new Error(`every user can read ${fault}, or 640 with a group`);
  }
}

/**
 * Whether every user can enter the file's folders. A container has no other users, and its secrets
 * are mounted read-only. So is a sandbox of systemd, which has INVOCATION_ID.
 */
function isReachable(file: string): boolean {
  try {
    let path = realpathSync(file);
    if (isReadOnly(path) && !process.env.INVOCATION_ID) return false;
    while (path !== "/") {
      path = dirname(path);
      if (!(statSync(path).mode & 0o001)) return false;
    }
    return true;
  } catch {
    return false; // The file is being replaced, and the error would quote its path.
  }
}

/** `fs.statfs` omits the flags of a mount. */
function isReadOnly(path: string): boolean {
  if (process.platform !== "linux") return false;
  const mounts = readFileSync("/proc/self/mounts", "utf8").matchAll(/^\S+ (\S+) \S+ (r[ow])/gm);
  const modes = new Map(mounts.map(([, folder, mode]) => [folder, mode]));
  while (path !== "/" && !modes.has(path)) path = dirname(path);
  return modes.get(path) === "ro";
}
