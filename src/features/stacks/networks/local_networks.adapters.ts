/** Reads and removes a local network of this node's engine, for `fleet network share`. */
import {
  type EngineApi,
  engineCall,
  engineFind,
  engineGet,
  filtersQuery,
} from "@/src/adapters/docker/engine.ts";
import type { ListedContainer } from "@/src/adapters/docker/inspection.ts";
import { FleetError } from "@/src/base/errors.ts";
import { NETWORK_LABEL, type ShownNetwork } from "@/src/model/networks/network.ts";
import { PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { LocalNetwork, OwnContainer } from "./local_network.model.ts";
import { LABEL } from "@/src/adapters/docker/labels.ts";

interface Endpoint {
  readonly IPAddress?: string;
  readonly IPAMConfig?: { readonly IPv4Address?: string; readonly IPv6Address?: string } | null;
  readonly Aliases?: string[] | null;
  readonly Links?: string[] | null;
  readonly DriverOpts?: Record<string, string> | null;
  readonly GwPriority?: number;
}

interface Inspected {
  readonly Name: string;
  readonly NetworkSettings?: { readonly Networks?: Record<string, Endpoint | null> | null };
}

const isTask = ({ Labels }: ListedContainer): boolean => Labels?.[LABEL.owner] !== undefined;

/** The list is empty if the engine has no network of its own with this name. */
export async function readLocalNetwork(
  engine: EngineApi,
  name: string,
  signal: AbortSignal,
): Promise<LocalNetwork[]> {
  const all = await engineGet<ShownNetwork[]>(engine, "/networks", signal);
  const network = all.find(({ Name, Labels }) => Name === name && !Labels?.[NETWORK_LABEL]);
  if (!network) return [];
  const members = await membersOf(engine, network, signal);
  const Containers: OwnContainer[] = [];
  for (const { Id } of members.filter((member) => !isTask(member))) {
    const found = await engineFind<Inspected>(engine, `/containers/${Id}/json`, signal);
    const endpoint = found?.NetworkSettings?.Networks?.[name];
    if (endpoint) Containers.push(ownContainer(Id, found.Name, endpoint));
  }
  const Project = network.Labels?.[PROJECT_LABEL];
  return [{
    EngineID: network.Id,
    Driver: network.Driver ?? "",
    Internal: network.Internal ?? false,
    Options: network.Options ?? {},
    Subnets: [...network.IPAM?.Config ?? []],
    ...(Project && { Project }),
    Containers,
    TaskCount: members.filter(isTask).length,
  }];
}

function ownContainer(ID: string, path: string, endpoint: Endpoint): OwnContainer {
  const { IPv4Address: fixed, IPv6Address: FixedAddress6 } = endpoint.IPAMConfig ?? {};
  const Address = fixed || endpoint.IPAddress;
  return {
    ID,
    Name: path.replace(/^\//, ""),
    ...(Address && { Address }),
    IsFixed: Boolean(fixed),
    ...(FixedAddress6 && { FixedAddress6 }),
    Aliases: endpoint.Aliases ?? [],
    Links: endpoint.Links ?? [],
    DriverOpts: endpoint.DriverOpts ?? {},
    GwPriority: endpoint.GwPriority ?? 0,
  };
}

interface Removal {
  readonly engineId: string;
  /** The ids of the containers that the cluster will connect again. */
  readonly known: readonly string[];
}

/**
 * Disconnects all containers, and removes the network. A second call finishes an interrupted one.
 * @returns false if the network was gone already
 * @throws FleetError conflict, before any change, if the cluster does not know a container
 */
export async function removeLocalNetwork(
  engine: EngineApi,
  { engineId, known }: Removal,
  signal: AbortSignal,
): Promise<boolean> {
  const path = `/networks/${encodeURIComponent(engineId)}`;
  const network = await engineFind<ShownNetwork>(engine, path, signal);
  if (!network || network.Labels?.[NETWORK_LABEL]) return false;
  const members = await membersOf(engine, network, signal);
  if (members.some((member) => !isTask(member) && !known.includes(member.Id))) {
    throw new FleetError("conflict", `another container has just joined ${network.Name}`);
  }
  // A stopped container knows its network only by name.
  const byName = `/networks/${encodeURIComponent(network.Name)}`;
  for (const { Id } of members) {
    const body = { Container: Id, Force: true };
    await engineCall(engine, "POST", `${byName}/disconnect`, { body, signal });
  }
  await engineCall(engine, "DELETE", path, { signal });
  return true;
}

/** The containers on the network, also the stopped ones. */
function membersOf(
  engine: EngineApi,
  { Name }: ShownNetwork,
  signal: AbortSignal,
): Promise<ListedContainer[]> {
  return engineGet(
    engine,
    `/containers/json?all=true&${filtersQuery({ network: [Name] })}`,
    signal,
  );
}
