import { type Equipment, isListedDevice } from "../../model/nodes/equipment.ts";
import { hasFeature } from "../../model/nodes/engine_features.ts";
import type { EngineInfo } from "./description.ts";
import { emulatedArchitectures } from "./emulation.ts";

/** A longer list is reported as unknown, because managers refuse a description of 64 KiB. */
const MAX_LIST_CHARS = 16 * 1024;
const MAX_PATHS = 1_000;
const LISTS_CDI = { name: "the list of CDI devices", since: "28.2" };

/** Finds the devices and runtimes of this machine, by which the scheduler places tasks. */
export async function describeEquipment(info: EngineInfo): Promise<Equipment> {
  const lists = {
    Paths: devicePaths(),
    CDI: cdiNames(info),
    Runtimes: info.Runtimes && Object.keys(info.Runtimes),
    Emulated: await emulatedArchitectures(),
  };
  return Object.fromEntries(
    Object.entries(lists).flatMap(([name, list]) =>
      list && list.join().length <= MAX_LIST_CHARS ? [[name, list.sort()]] : []
    ),
  );
}

function cdiNames(
  { CDISpecDirs, DiscoveredDevices, ServerVersion }: EngineInfo,
): string[] | undefined {
  if (!CDISpecDirs?.length) return [];
  if (!hasFeature(ServerVersion, LISTS_CDI)) return undefined;
  return (DiscoveredDevices ?? []).filter(({ Source }) => Source === "cdi").map(({ ID }) => ID);
}

/** `/dev` is in memory, so reading it never waits for a disk. */
function devicePaths(): string[] | undefined {
  const [paths, folders]: [string[], string[]] = [[], ["/dev"]];
  try {
    for (const folder of folders) {
      for (const { name, isDirectory } of Deno.readDirSync(folder)) {
        const path = `${folder}/${name}`;
        if (!isListedDevice(path)) continue;
        if (paths.push(path) > MAX_PATHS) return undefined;
        if (isDirectory) folders.push(path);
      }
    }
  } catch {
    // An incomplete list would keep tasks from a node that has their device.
    return undefined;
  }
  return paths;
}
