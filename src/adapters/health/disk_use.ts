/** Measures what fills the node's disks. This reads many folders, so it runs only on request. */
import { existsSync, statfsSync, statSync } from "node:fs";
import { basename } from "node:path";
import { STACKS_FOLDER } from "../../model/containers/bind_settings.ts";
import type { ContainerUse, DiskUse, UsedDisk, UseKind } from "../../model/nodes/disk_use.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { type EngineFolders, imageFolder } from "../docker/image_folder.ts";
import { LABEL } from "../docker/labels.ts";

const MEASURE_MS = 20_000;
const ENGINE_USAGE = "/system/df?type=image&type=build-cache&type=container";

/** A use, with a folder on its disk. */
type Found = DiskUse & { readonly folder: string };

interface EngineUsage {
  readonly LayersSize?: number;
  readonly BuildCache?: readonly { readonly Size: number; readonly Shared: boolean }[] | null;
  readonly Containers?: readonly MeasuredContainer[] | null;
  readonly Images?: readonly MeasuredImage[] | null;
}

interface MeasuredContainer {
  readonly Id: string;
  readonly ImageID?: string;
  readonly SizeRw?: number;
  readonly Names?: string[];
  readonly Labels?: Readonly<Record<string, string>> | null;
}

interface MeasuredImage {
  readonly Id: string;
  readonly Size: number;
  /** -1 if the engine has not counted it. */
  readonly SharedSize: number;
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
  const measured = await folderSizes(folder, signal);
  if (!measured) return { Kind, folder };
  const [largest] = [...measured.inner].sort(([, a], [, b]) => b - a);
  return { Kind, folder, Bytes: measured.bytes, Largest: largest?.[0] };
}

/** The room of a folder, and of each folder in it by its name. Undefined if `du` has no sum. */
async function folderSizes(folder: string, signal: AbortSignal) {
  try {
    // `-x` leaves out the network file systems that are mounted as volumes.
    const args = ["-x", "-k", "-d", "1", `${folder}/`];
    const du = await new Deno.Command("du", { args, stderr: "null", signal }).output();
    // The last row of a killed du is not the sum.
    if (du.signal !== null) return undefined;
    const rows = [...new TextDecoder().decode(du.stdout).matchAll(/^(\d+)\t(.*)$/gm)]
      .map(([, kib, path]) => [basename(path!), Number(kib) * 1024] as const);
    const whole = rows.pop();
    return whole && { bytes: whole[1], inner: new Map(rows) };
  } catch {
    return undefined;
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
  const usage = await engineGet<EngineUsage>(engine, ENGINE_USAGE, signal).catch(() => undefined);
  if (!usage) {
    return (["images", "build-cache", "containers"] as const).map((Kind) => ({ Kind, folder }));
  }
  const containers = (usage.Containers ?? [])
    .map(({ SizeRw = 0, Names }) => ({ bytes: SizeRw, name: Names?.[0]?.slice(1) }))
    .sort((a, b) => b.bytes - a.bytes);
  const written = sum(containers.map(({ bytes }) => bytes));
  return [
    { Kind: "images", folder, Bytes: usage.LayersSize ?? 0 },
    { Kind: "build-cache", folder, Bytes: buildCacheBytes(usage) },
    { Kind: "containers", folder, Bytes: written, Largest: containers[0]?.name },
  ];
}

const buildCacheBytes = ({ BuildCache }: EngineUsage): number =>
  sum((BuildCache ?? []).map(({ Size, Shared }) => Shared ? 0 : Size));

/** The images, logs and written files of all containers, also of those outside services. */
export async function containerUses(
  engine: EngineApi,
  dataDir: string,
  cancel: AbortSignal,
): Promise<ContainerUse[]> {
  const signal = AbortSignal.any([cancel, AbortSignal.timeout(MEASURE_MS)]);
  const { DockerRootDir } = await engineGet<EngineFolders>(engine, "/info", signal);
  const [usage, logs, clusterImages] = await Promise.all([
    engineGet<EngineUsage>(engine, ENGINE_USAGE, signal),
    folderSizes(`${DockerRootDir}/containers`, signal),
    folderSizes(`${dataDir}/images`, signal),
  ]);
  const byService = Map.groupBy(
    usage.Containers ?? [],
    ({ Labels }) => Labels?.[LABEL.serviceName],
  );
  const ofContainers = [...byService].flatMap(([service, containers]): ContainerUse[] => {
    const Services = service === undefined ? [] : [service];
    const logBytes = logs && sum(containers.map(({ Id }) => logs.inner.get(Id) ?? 0));
    return [
      { Kind: "data", Services, Bytes: sum(containers.map(({ SizeRw = 0 }) => SizeRw)) },
      { Kind: "logs", Services, ...(logBytes !== undefined && { Bytes: logBytes }) },
    ];
  });
  const images = imagesOfServices(usage);
  const otherLayers = (usage.LayersSize ?? 0) - sum(images.map(({ Bytes = 0 }) => Bytes));
  const rest = Math.max(0, otherLayers) + buildCacheBytes(usage) + (clusterImages?.bytes ?? 0);
  return [...ofContainers, ...images, { Kind: "images", Services: [], Bytes: rest }];
}

function imagesOfServices({ Images, Containers }: EngineUsage): ContainerUse[] {
  const users = Map.groupBy(Containers ?? [], ({ ImageID }) => ImageID);
  return (Images ?? []).flatMap(({ Id, Size, SharedSize }): ContainerUse[] => {
    const names = (users.get(Id) ?? []).flatMap(({ Labels }) => Labels?.[LABEL.serviceName] ?? []);
    if (names.length === 0) return [];
    const SharedBytes = Math.max(0, SharedSize);
    return [{
      Kind: "images",
      Services: [...new Set(names)],
      Bytes: Size - SharedBytes,
      SharedBytes,
    }];
  });
}
