import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";

const PREFIX = "fleet-machine-";
/** A younger cgroup without processes may belong to a machine that is just starting. */
const ABANDONED_AFTER_MS = 60_000;

/** Creates a cgroup for one boot of a machine, and returns its path. */
export async function createCgroup(): Promise<string> {
  const path = `${cgroupRoot()}/${PREFIX}${Date.now()}-${crypto.randomUUID()}`;
  await Deno.mkdir(path);
  return path;
}

/** Removes a cgroup with its children, unless it has processes. Returns true if it is gone. */
export async function maybeRemoveCgroup(path: string): Promise<boolean> {
  const events = await Deno.readTextFile(`${path}/cgroup.events`).catch(() => "");
  if (/^populated 0$/m.test(events)) await capture(["find", path, "-type", "d", "-delete"]);
  return await Deno.stat(path).then(() => false, () => true);
}

/** Removes the cgroups of tests that were killed. The kernel frees their mounts and loop devices. */
export async function removeAbandonedCgroups(): Promise<void> {
  const root = cgroupRoot();
  for await (const { name } of Deno.readDir(root)) {
    if (!name.startsWith(PREFIX)) continue;
    const createdMs = parseInt(name.slice(PREFIX.length));
    if (Date.now() - createdMs > ABANDONED_AFTER_MS) await maybeRemoveCgroup(`${root}/${name}`);
  }
}

function cgroupRoot(): string {
  const path = /^\S+ (\S+) cgroup2 /m.exec(Deno.readTextFileSync("/proc/self/mounts"))?.[1];
  assert(path, "the machines need cgroup v2, which is not mounted here");
  return path;
}
