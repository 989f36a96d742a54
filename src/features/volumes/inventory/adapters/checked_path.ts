/**
 * Checks a path that a person has chosen for data, as for a bind mount or a volume with `o=bind`,
 * before fleet reads or replaces it.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle, isDataName, overlaps } from "@/src/model/data/task_data.ts";
import type { EngineVolumes, LocalVolume } from "./engine_volumes.ts";
import {
  isNetworkType,
  mountsInside,
  readMounts,
  resolvePath,
  withMountTimeout,
} from "../../disks/adapters/mounts.ts";
import { silentMounts } from "../../disks/adapters/silent_mounts.ts";

/**
 * Returns the data's path without links.
 * @throws FleetError invalid if fleet must not read or replace the path
 */
export async function checkedRealPath(
  { name, folder }: Pick<LocalVolume, "name" | "folder">,
  engine: EngineVolumes,
  agentFolder: string,
  signal: AbortSignal,
): Promise<string> {
  const refuse = (why: string) => new FleetError("invalid", `${dataTitle(name)} ${why}`);
  // Touching a mount whose server does not answer would hang.
  await silentMounts.check([folder]);
  const mounts = readMounts();
  const { path, isNetwork } = await resolvePath(folder, mounts);
  if (isNetwork) throw refuse("is on a network file system, so every node has it");
  if (!isDataName(folder) || !isDataName(path)) {
    throw refuse(`belongs to the machine (${path}): keep the data in another folder`);
  }
  for (const reserved of [agentFolder, await engine.rootFolder(signal)]) {
    if (!overlaps(path, await Deno.realPath(reserved).catch(() => reserved))) continue;
    throw refuse(`overlaps ${reserved}, which fleet or the engine owns: use another folder`);
  }
  const innerMounts = mountsInside(mounts, path);
  const remote = innerMounts.find(({ type }) => isNetworkType(type));
  if (remote) throw refuse(`contains the network mount ${remote.path}: mount that elsewhere`);
  await silentMounts.check(innerMounts.map((mount) => mount.path));
  const info = await withMountTimeout(path, () => Deno.lstat(path).catch(() => undefined));
  if (info && !info.isFile && !info.isDirectory) throw refuse("is neither a folder nor a file");
  return path;
}
