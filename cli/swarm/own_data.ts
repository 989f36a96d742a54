/** The data that this node leaves behind when it leaves the cluster. */
import { boundedLines } from "@/src/features/volumes/listing/left_behind.model.ts";
import { cleanPath, dataTitle, isDataName } from "@/src/model/data/task_data.ts";
import { isAnonymous } from "@/src/model/data/volume.ts";
import type { ApiClient } from "@/src/client/client.ts";
import {
  leftLines,
  LIST_TIMEOUT_MS,
  maybeListedVolumes,
  unlistedLines,
} from "../node/left_data.ts";
import type { VerbContext } from "../verb.ts";
import type { FleetInfo } from "@/src/client/api_types.ts";

const SERVICE_NAME = "com.docker.swarm.service.name";

interface Container {
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Mounts?: readonly { Type: string; Name?: string; Source?: string; RW?: boolean }[];
}

interface EngineVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Options?: Readonly<Record<string, string>> | null;
}

/** Asks the managers if this node is one of them, and else the engine. Never fails. */
export async function ownDataLines(context: VerbContext): Promise<string[]> {
  const { client } = context;
  const signal = AbortSignal.timeout(LIST_TIMEOUT_MS);
  const [info, rows, nodes] = await Promise.all([
    client.get<FleetInfo>("/fleet/info", { signal }).catch(() => undefined),
    maybeListedVolumes(client),
    client.get<unknown[]>("/nodes", { signal }).catch(() => undefined),
  ]);
  if (!info?.NodeID) return [];
  // The last node ends the cluster: no service is left to wait, and no node to take the data.
  if (nodes?.length === 1) return await linesOfEngine(client).catch(unlistedLines);
  if (rows) return leftLines(context, rows, info.NodeID, "leave");
  const lines = await linesOfEngine(client).catch(unlistedLines);
  return lines.length === 0 ? [] : [
    ...lines,
    "Services that need this data will wait for it, start empty or start from a copy, as their policy says.",
    "Only a manager knows the folders of stopped services: see fleet volume ls there.",
    `To take the data along, run on a manager: fleet node drain --move-volumes ${info.NodeID}`,
  ];
}

/** A stopped service has no container, so volumes that no container mounts are named too. */
async function linesOfEngine(client: ApiClient): Promise<string[]> {
  const signal = AbortSignal.timeout(LIST_TIMEOUT_MS);
  const [containers, { Volumes }] = await Promise.all([
    client.get<Container[]>("/containers/json", { query: { all: true }, signal }),
    client.get<{ Volumes: EngineVolume[] | null }>("/volumes", { signal }),
  ]);
  const local = (Volumes ?? []).filter(({ Name, Driver, Options }) =>
    Driver === "local" && !isAnonymous(Name) &&
    (!Options?.["type"] || /bind/.test(Options["o"] ?? ""))
  );
  const users = new Map(local.map(({ Name }) => [Name, new Set<string>()]));
  const foreign = new Set<string>();
  for (const { Labels, Mounts = [] } of containers) {
    const service = Labels?.[SERVICE_NAME];
    for (const { Type, Name = "", Source = "", RW } of Mounts) {
      const name = Type === "bind" ? cleanPath(Source) : Name;
      if (service === undefined) foreign.add(name);
      else if (users.has(name) || (Type === "bind" && RW && isDataName(name))) {
        users.set(name, (users.get(name) ?? new Set<string>()).add(service));
      }
    }
  }
  const named = [...users].filter(([name, { size }]) => size > 0 || !foreign.has(name))
    .sort(([a, one], [b, other]) => other.size - one.size || (a < b ? -1 : 1));
  return boundedLines(
    named.map(([name, services]) =>
      `${dataTitle(name)} stays on this machine: ${
        services.size > 0
          ? `used by ${[...services].sort().join(", ")}`
          : "a stopped service may need it"
      }`
    ),
  );
}
