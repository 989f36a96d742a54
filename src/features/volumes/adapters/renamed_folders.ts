/** Gives a folder another path on its node, for `fleet eject`. */
import { dirname } from "node:path";
import { FleetError } from "../../../base/errors.ts";
import { dataTitle, isFolder } from "../../../model/task_data.ts";
import { MOVED_KEPT_MS } from "../../../model/volume.ts";
import { replaceData } from "./aside.ts";
import { exists } from "./folders.ts";
import type { NodeVolumes } from "./node_volumes.ts";
import { keyOf, readNote } from "./own_folder.ts";
import { checkSpace } from "./space.ts";
import { checkReplaceable, stage } from "./swap.ts";

/** Data of this size comes to the node under `name`, and ends under `to`. */
interface Coming {
  readonly name: string;
  readonly to: string;
  readonly bytes: number;
}

const receiptOf = (own: string, name: string): string => `${own}/renamed/${keyOf(own, name)}`;

/** @throws FleetError invalid for a path that fleet must not replace; unavailable without room */
export async function checkRoom(
  { engine, data }: NodeVolumes,
  parts: readonly Coming[],
  signal: AbortSignal,
): Promise<void> {
  const own = await engine.ownFolder(signal);
  const disks = new Map<number, { folder: string; parts: Set<Coming> }>();
  for (const part of parts) {
    const paths = [own];
    for (const name of [part.name, part.to]) {
      const { folder } = await data.locate(name, signal) ?? {};
      if (folder === undefined) continue;
      checkReplaceable(folder);
      paths.push(folder);
    }
    for (let folder of part.bytes > 0 ? paths : []) {
      while (!exists(folder)) folder = dirname(folder);
      const { dev } = Deno.statSync(folder);
      disks.set(dev, { folder, parts: (disks.get(dev)?.parts ?? new Set()).add(part) });
    }
  }
  for (const { folder, parts: [...all] } of disks.values()) {
    await checkSpace(all.map(({ name }) => name).join(" with "), {
      folder,
      bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
      held: all.map(({ name }) => `${own}/incoming/${keyOf(own, name)}/next`),
    });
  }
}

/** Whether the folder has gone to `to`. */
export async function isRenamed(
  { engine }: NodeVolumes,
  name: string,
  to: string,
  signal: AbortSignal,
): Promise<boolean> {
  const own = await engine.ownFolder(signal);
  return !exists(name) && exists(to) && readNote(receiptOf(own, name)) === to;
}

/**
 * Renames the folder, or copies it to another disk and sets it aside. Data at `to` is set aside.
 * Safe to repeat after an interruption.
 * @throws FleetError conflict while a container uses one of the folders
 */
export async function renameFolder(
  volumes: NodeVolumes,
  name: string,
  to: string,
  signal: AbortSignal,
): Promise<void> {
  const { engine, data, received } = volumes;
  if (!isFolder(name) || !isFolder(to)) {
    throw new FleetError("invalid", `${dataTitle(name)} cannot become ${dataTitle(to)}`);
  }
  await received.recover(signal);
  if (await isRenamed(volumes, name, to, signal)) return;
  const own = await engine.ownFolder(signal);
  const [source, target] = [await data.find(name, signal), (await data.locate(to, signal))!];
  // One path can be a link to the other.
  if (source.folder === target.folder) return;
  for (const each of [source, target]) await data.checkUnused(each, signal);
  const staged = await stage(source.folder, target.folder, "renamed");
  const at = new Date().toISOString();
  const receipt = { path: receiptOf(own, name), value: to };
  await replaceData(own, { name: to, at, note: {}, path: target.folder, staged, receipt });
  if (staged === source.folder) return;
  const until = new Date(Date.now() + MOVED_KEPT_MS).toISOString();
  await replaceData(own, { name, at, note: { kind: "moved", until }, path: source.folder });
}
