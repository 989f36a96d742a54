/**
 * OpenZFS before 2.2.4 spoils copies in two ways, so fleet neither trusts holes nor clones there.
 * - It can call fresh data a hole, and the copy then gets zeros (its issues 15526 and 15933).
 * - Its clone of a freshly written file can end early and still report success (issue 15728).
 */
import fs from "node:fs";
import { isOlder } from "@/src/base/versions.ts";

const VERSION_FILE = "/sys/module/zfs/version";
const FIRST_TRUSTED = "2.2.4";

/** Whether this machine runs such a ZFS. A pool such as mergerfs can hide which files are on it. */
export function hasOldZfs(): boolean {
  // Each copied file asks, and a caught error would slow a copy of small files down.
  if (!fs.existsSync(VERSION_FILE)) return false;
  try {
    // A distribution appends its own revision, as in `2.1.5-1ubuntu6`.
    return isOlder(Deno.readTextFileSync(VERSION_FILE).trim().split("-")[0]!, FIRST_TRUSTED);
  } catch {
    return false;
  }
}
