/**
 * Freezes and thaws a container's processes directly through their cgroup. This is the last resort
 * when the engine does not answer a request to unpause the container, or knows of no freeze.
 */
import { setFrozen } from "./freezer.ts";

const CGROUPS = "/sys/fs/cgroup";
/** How long to thaw a program that was frozen during startup, so that it can finish starting. */
const START_MS = 200;

/**
 * Briefly thaws a paused container's processes, bypassing the engine, to break a deadlock. If a
 * container is paused while a program is starting in it (`docker exec`, a health check), the engine
 * waits forever for that frozen program and never unpauses the container. After the thaw, this
 * function freezes the processes again, because the engine refuses to unpause processes that are
 * not frozen.
 *
 * If the engine unpauses the container during the brief thaw, the processes end up frozen without
 * the engine's knowledge. So call {@link thawProcesses} after the engine's next response.
 */
export async function thawBriefly(id: string): Promise<void> {
  const files = await freezerFiles(id);
  setAll(files, false);
  await new Promise((resolve) => setTimeout(resolve, START_MS));
  setAll(files, true);
}

/** Lets a container's processes run, even if the engine does not know that they are frozen. */
export async function thawProcesses(id: string): Promise<void> {
  setAll(await freezerFiles(id), false);
}

async function freezerFiles(id: string): Promise<Set<string>> {
  const files = new Set<string>();
  for await (const { name } of Deno.readDir("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    const text = await Deno.readTextFile(`/proc/${name}/cgroup`).catch(() => "");
    for (const file of freezersOf(id, text)) files.add(file);
  }
  return files;
}

function setAll(files: ReadonlySet<string>, isFrozen: boolean): void {
  for (const file of files) {
    try {
      setFrozen(file, isFrozen);
    } catch { /* An agent that may not write the file has not frozen the cgroup either. */ }
  }
}

/**
 * Returns the cgroup files that freeze and thaw the container `id`. `text` is the content of
 * `/proc/PID/cgroup` for some process (cgroups(7)). If that process is outside the container, the
 * result is empty.
 */
export function freezersOf(id: string, text: string): string[] {
  return text.split("\n").filter((line) => line.includes(id)).flatMap((line) => {
    const [, controllers = "", own = ""] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
    // A program such as systemd makes cgroups of its own below that of the container.
    const parts = own.split("/");
    const path = parts.slice(0, parts.findIndex((part) => part.includes(id)) + 1).join("/");
    if (controllers === "") return [`${CGROUPS}${path}/cgroup.freeze`];
    return controllers === "freezer" ? [`${CGROUPS}/freezer${path}/freezer.state`] : [];
  });
}
