import { macOf, withoutLength } from "../../model/networks/network.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { EngineError } from "../docker/engine_error.ts";
import { runTool } from "./run_tool.ts";
import { Veths } from "./veths.ts";
import type { Inspection } from "../docker/inspection.ts";

/** The containers' addresses on one network, by container id. */
type Ends = Readonly<
  Record<string, { readonly MacAddress?: string | undefined; readonly IPv4Address?: string }>
>;

export interface LinkRow {
  readonly ifindex: number;
  readonly ifname: string;
  readonly address?: string;
  readonly link_index?: number;
  readonly addr_info?: readonly { readonly local?: string }[];
}

/** The host's end of a container's veth pair. */
export interface ContainerCable {
  readonly device: string;
  readonly index: number;
  /** The container's own MAC address, and its IPv4 address with prefix length. */
  readonly mac: string;
  readonly address: string;
}

/**
 * Returns the veth pair of each running container on an engine network, keyed by container id. The
 * device inside the container reports the interface index of the pair's host end.
 *
 * `known` caches earlier results. An entry is reused only if its device still exists and its MAC
 * address is the one that other nodes expect. An entry with any other MAC address may be out of
 * date, because `hardware_addresses.ts` may have corrected the address in the meantime.
 */
export async function cablesOf(
  engine: EngineApi,
  engineId: string,
  signal: AbortSignal,
  known: ReadonlyMap<string, ContainerCable> = new Map(),
  veths: Veths = new Veths(),
): Promise<Map<string, ContainerCable>> {
  const { Containers = {} } = await engineGet<{ Containers?: Ends }>(
    engine,
    `/networks/${engineId}`,
    signal,
  );
  return await cablesAmong(engine, Containers, signal, known, veths);
}

/** Like {@link cablesOf} for these containers alone, without asking the engine about the others. */
export async function cablesOfSome(
  engine: EngineApi,
  { network, ids }: { readonly network: string; readonly ids: Iterable<string> },
  signal: AbortSignal,
  known: ReadonlyMap<string, ContainerCable>,
  veths: Veths,
): Promise<Map<string, ContainerCable>> {
  const ends: Record<string, Ends[string]> = {};
  for (const id of ids) {
    const end = (await inspect(engine, id, signal)).NetworkSettings?.Networks?.[network];
    if (end?.IPAddress) {
      ends[id] = { MacAddress: end.MacAddress, IPv4Address: `${end.IPAddress}/${end.IPPrefixLen}` };
    }
  }
  return await cablesAmong(engine, ends, signal, known, veths);
}

async function cablesAmong(
  engine: EngineApi,
  ends: Ends,
  signal: AbortSignal,
  known: ReadonlyMap<string, ContainerCable>,
  veths: Veths,
): Promise<Map<string, ContainerCable>> {
  const indexOf = (device: string): number => Number(veths.attribute(device, "ifindex"));
  const present = new Set(veths.names());
  let devices: ReadonlyMap<number, string> | undefined;
  const found = new Map<string, ContainerCable>();
  for (const [id, { MacAddress: mac, IPv4Address: address = "" }] of Object.entries(ends)) {
    if (!mac) continue;
    const before = known.get(id);
    const isThere = before?.mac === macOf(withoutLength(address)) &&
      present.has(before.device) && indexOf(before.device) === before.index;
    if (isThere) {
      found.set(id, { ...before, address });
      continue;
    }
    const end = await farEnd(engine, id, { mac, address }, signal);
    devices ??= new Map(veths.names().map((device) => [indexOf(device), device]));
    const device = end && devices.get(end.index);
    if (device) found.set(id, { ...end, device, address });
  }
  return found;
}

/**
 * Returns the interface index of a veth pair's host end, and the MAC address of its container end.
 * The MAC address that the engine reports is stale if `hardware_addresses.ts` has changed it. In
 * that case, the container's device is looked up by IP address.
 */
async function farEnd(
  engine: EngineApi,
  container: string,
  { mac, address }: { readonly mac: string; readonly address: string },
  signal: AbortSignal,
): Promise<{ readonly index: number; readonly mac: string } | undefined> {
  const { State } = await inspect(engine, container, signal);
  signal.throwIfAborted();
  if (!State?.Running) return undefined;
  const inside = await runTool(
    ["nsenter", "-t", String(State.Pid), "-n", "ip", "-j", "addr", "show"],
    signal,
  );
  if (!inside.success) return undefined;
  const links = parse(inside.stdout);
  const device = links.find((link) => link.address === mac) ??
    links.find(({ addr_info }) =>
      addr_info?.some(({ local }) => local !== undefined && local === withoutLength(address))
    );
  if (device?.link_index === undefined) return undefined;
  return { index: device.link_index, mac: device.address ?? mac };
}

/** Empty if the container is gone. */
function inspect(engine: EngineApi, id: string, signal: AbortSignal): Promise<Partial<Inspection>> {
  return engineGet<Inspection>(engine, `/containers/${id}/json`, signal).catch((error: unknown) => {
    // Without an answer, the container may still run, and a restored bridge would lack it for good.
    if (!(error instanceof EngineError)) throw error;
    return {};
  });
}

function parse(text: string): LinkRow[] {
  return JSON.parse(text || "[]") as LinkRow[];
}
