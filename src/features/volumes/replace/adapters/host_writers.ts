/**
 * Finds programs outside of containers, such as Samba, that have a file of some data open for
 * writing. fleet cannot stop them, so work that needs unchanging data is refused.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { EngineVolumes, LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import { below, type BytePath, bytePath, textPath } from "../../disks/adapters/byte_paths.ts";
import { statusOf } from "../../disks/adapters/file_status.ts";
import { writableLinks } from "../../freeze/adapters/writable_files.ts";
import { realPath } from "../../disks/adapters/path_facts.ts";
import { isWorkName } from "../../disks/adapters/work_folder_names.ts";
import { Buffer } from "node:buffer";
import { join, relative } from "node:path";
import { mountOf, type MountPoint, parseMounts, pathsOf } from "../../disks/adapters/mounts.ts";

/** A file that is open for writing. */
export interface HostWrite {
  /** The volume or folder. */
  readonly name: string;
  readonly path: string;
  /** The path below the data. */
  readonly inner: string;
  readonly program: string;
}

/** Empty if the process has ended. */
const readProcFile = (path: string): Promise<string> =>
  Deno.readTextFile(`/proc/${path}`).catch(() => "");

/** The files of the data that a program of the host has open for writing. */
export async function hostWrites(
  engine: EngineVolumes,
  data: readonly LocalVolume[],
  signal: AbortSignal,
): Promise<HostWrite[]> {
  const roots = data.map(({ name, folder }) => ({ name, root: bytePath(realPath(folder)) }));
  const writes: HostWrite[] = [];
  let containers: readonly { readonly Id: string }[] | undefined;
  // Each `link`, such as `/proc/PID/fd/3`, leads to a file that fleet may find at `path`.
  for (const { link, path } of await withOwnPaths(await writableLinks(signal))) {
    for (const { name, root } of roots) {
      const inner = below(root, path);
      if (inner === undefined) continue;
      // fleet keeps work folders inside the data. Their files are no data.
      if (inner.split("/").some(isWorkName)) continue;
      // The same path can be another file in the mount namespace of the process.
      const open = await statusOf(link, { follows: true });
      if (open?.type !== "file" || open.id !== (await statusOf(path))?.id) continue;
      containers ??= await engine.containers(true, signal);
      const pid = link.split("/")[2];
      const status = await readProcFile(`${pid}/status`);
      const cgroup = await readProcFile(`${pid}/cgroup`);
      // The agent's restic writes to a repository inside the data.
      const isAgentOrItsChild = new RegExp(`^P?Pid:\\s+${Deno.pid}$`, "m").test(status);
      const hasEnded = cgroup === "";
      if (isAgentOrItsChild || hasEnded) continue;
      const isInContainer = containers.some((container) => cgroup.includes(container.Id));
      if (isInContainer) continue;
      const program = `${/^Name:\s+(.*)/.exec(status)?.[1]} (process ${pid})`;
      writes.push({ name, path: textPath(path), inner: textPath(inner), program });
    }
  }
  return writes;
}

/**
 * @param moreAdvice returns text to append to the error's advice, for the name of the data
 * @throws FleetError invalid if the list has a write
 */
export function refuseHostWrites(
  [first]: readonly HostWrite[],
  moreAdvice: (name: string) => string = () => "",
): void {
  if (!first) return;
  const { name, program } = first;
  throw new FleetError(
    "invalid",
    `the host's program ${program} writes to ${dataTitle(name)}: stop it or let it finish${
      moreAdvice(name)
    }`,
  );
}

interface OpenFile {
  /** Such as `/proc/PID/fd/3`. */
  readonly link: string;
  readonly path: BytePath;
}

/** The mounts of a process, with byte paths. Empty if it has ended. */
async function mountsOfProcess(pid: string): Promise<MountPoint[]> {
  const bytes = await Deno.readFile(`/proc/${pid}/mountinfo`).catch(() => new Uint8Array());
  return parseMounts(Buffer.from(bytes).toString("latin1"));
}

/**
 * Finds the paths at which the agent sees a file that a process has opened through another mount,
 * as an exported bind mount or a sandbox has it. Lists each file once for each path that may lead
 * to it. Another mount can hide such a path, so the caller must compare the files.
 * @param files with the paths that their processes see
 */
async function withOwnPaths(files: readonly OpenFile[]): Promise<OpenFile[]> {
  const ownMounts = await mountsOfProcess("self");
  const found: OpenFile[] = [];
  for (const [pid, opened] of Map.groupBy(files, ({ link }) => link.split("/")[2]!)) {
    const mounts = await mountsOfProcess(pid);
    for (const { link, path } of opened) {
      const mount = mountOf(mounts, path);
      const root = join(mount.root ?? "/", relative(mount.path, path));
      const paths = new Set([path, ...pathsOf(ownMounts, { ...mount, root })]);
      found.push(...[...paths].map((own) => ({ link, path: own })));
    }
  }
  return found;
}
