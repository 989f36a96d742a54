/** Measures what fills the node's disks. This reads many folders, so only `doctor` asks for it. */
import { existsSync, statfsSync, statSync } from "node:fs";
import { basename } from "node:path";
import { STACKS_FOLDER } from "../../model/containers/bind_settings.ts";
import type { DiskUse, UsedDisk, UseKind } from "../../model/nodes/disk_use.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { type EngineFolders, imageFolder } from "../docker/image_folder.ts";

const MEASURE_MS = 20_000;

/** A use, with a folder on its disk. */
type Found = DiskUse & { readonly folder: string };

interface EngineUsage {
  readonly LayersSize?: number;
  readonly BuildCache?: readonly { readonly Size: number; readonly Shared: boolean }[] | null;
  readonly Containers?: readonly { readonly SizeRw?: number; readonly Names?: string[] }[] | null;
}

export async function diskUses(
  engine: EngineApi,
  dataDir: string,
  cancel: AbortSignal,
): Promise<UsedDisk[]> {
  const signal = AbortSignal.any([cancel, AbortSignal.timeout(MEASURE_MS)]);
  const info = await engineGet<EngineFolders>(engine, "/info", signal).catch(() => undefined);
  // A full disk can keep the engine from starting.
  const root = info?.DockerRootDir ?? "/var/lib/docker";
  const images = info ? imageFolder(info) : root;
  const measure = (Kind: UseKind, folder: string) => ofFolder(Kind, folder, signal);
  const found = (await Promise.all([
    measure("logs", `${root}/containers`).then((logs) => withContainerName(engine, logs, signal)),
    ofEngine(engine, images, signal),
    measure("volumes", `${root}/volumes`),
    measure("stacks", STACKS_FOLDER),
    measure("aside", `${root}/fleet-volumes/aside`),
    measure("copies", `${root}/fleet-volumes/copies`),
    measure("cluster-images", `${dataDir}/images`),
  ])).flat().filter(({ folder }) => existsSync(folder));
  const deviceOf = (path: string) => statSync(path).dev;
  const paths = [...new Set([dataDir, root, images])].filter((path) => existsSync(path));
  return [...Map.groupBy(paths, deviceOf)].map(([device, Paths]) => {
    const uses = found.filter(({ folder }) => deviceOf(folder) === device)
      .map(({ folder: _, ...use }): DiskUse => use);
    const { blocks, bfree, bsize } = statfsSync(Paths[0]!);
    const rest = (blocks - bfree) * bsize - sum(uses.map(({ Bytes = 0 }) => Bytes));
    return { Paths, Uses: [...uses, { Kind: "other", Bytes: Math.max(0, rest) }] };
  });
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

async function ofFolder(Kind: UseKind, folder: string, signal: AbortSignal): Promise<Found> {
  try {
    // `-x` leaves out the network file systems that are mounted as volumes.
    const args = ["-x", "-k", "-d", "1", `${folder}/`];
    const du = await new Deno.Command("du", { args, stderr: "null", signal }).output();
    // The last row of a killed du is not the sum.
    if (du.signal !== null) return { Kind, folder };
    const rows = [...new TextDecoder().decode(du.stdout).matchAll(/^(\d+)\t(.*)$/gm)]
      .map(([, kib, path]) => ({ bytes: Number(kib) * 1024, name: basename(path!) }));
    const Bytes = rows.pop()?.bytes;
    return { Kind, folder, Bytes, Largest: rows.sort((a, b) => b.bytes - a.bytes)[0]?.name };
  } catch {
    return { Kind, folder };
  }
}

async function withContainerName(
  engine: EngineApi,
  logs: Found,
  signal: AbortSignal,
): Promise<Found> {
  if (logs.Largest === undefined) return logs;
  return await engineGet<{ Name: string }>(engine, `/containers/${logs.Largest}/json`, signal)
    .then(({ Name }) => ({ ...logs, Largest: Name.slice(1) }), () => logs);
}

/** Images, build cache and containers share one tree of layers, which only the engine can split. */
async function ofEngine(engine: EngineApi, folder: string, signal: AbortSignal): Promise<Found[]> {
  const path = "/system/df?type=image&type=build-cache&type=container";
  const usage = await engineGet<EngineUsage>(engine, path, signal).catch(() => undefined);
  if (!usage) {
    return (["images", "build-cache", "containers"] as const).map((Kind) => ({ Kind, folder }));
  }
  const cache = (usage.BuildCache ?? []).map(({ Size, Shared }) => Shared ? 0 : Size);
  const containers = (usage.Containers ?? [])
    .map(({ SizeRw = 0, Names }) => ({ bytes: SizeRw, name: Names?.[0]?.slice(1) }))
    .sort((a, b) => b.bytes - a.bytes);
  const written = sum(containers.map(({ bytes }) => bytes));
  return [
    { Kind: "images", folder, Bytes: usage.LayersSize ?? 0 },
    { Kind: "build-cache", folder, Bytes: sum(cache) },
    { Kind: "containers", folder, Bytes: written, Largest: containers[0]?.name },
  ];
}
