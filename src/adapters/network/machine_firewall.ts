/** Reads the firewall of this machine, and keeps fleet's rules in its chains. */
import { FleetError } from "../../base/errors.ts";
import { isOnPath } from "../../base/installed.ts";
import {
  type FirewallListing,
  type Guarded,
  type GuardPlan,
  type NodePorts,
  planGuards,
} from "../../core/network/firewall/guard_plan.ts";
import { dropsAllForwarded, planMesh, planNames } from "../../core/network/firewall/own_rules.ts";
import {
  ownerRules,
  ownersTables,
  rulesOfPort,
  type Surroundings,
} from "../../core/network/firewall/port_guard.ts";
import type { PortRules } from "../../model/ports/guarded_port.ts";
import { NETWORK_LABEL, type ShownNetwork } from "../../model/networks/network.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { mustRun, runTool, type ToolOutput } from "./run_tool.ts";
import {
  blockedClients,
  type ListedRoute,
  mayBlock,
  routesOf,
} from "../../core/network/firewall/blocked_clients.ts";
import type { Route } from "../../core/network/firewall/client_walk.ts";

/** Others change the same chains, so a plan can miss its place. It is then made again. */
const MAX_ATTEMPTS = 3;
const ENGINE_MS = 2_000;
const MAX_NFT_TABLES = 16;

function iptables(family: 4 | 6, line: string, signal: AbortSignal): Promise<ToolOutput> {
  const args = ["-w", "5", ...line.split(" ")];
  return family === 4
    ? runTool(["iptables", ...args], signal)
    : runTool(["ip6tables", ...args], signal);
}

/**
 * Empty if the kernel lacks the table, as it does without IPv6.
 * @throws FleetError unavailable while another program has locked the rules
 */
async function listFilter(family: 4 | 6, signal: AbortSignal): Promise<string[]> {
  if (family === 6 && !isOnPath("ip6tables")) return [];
  const { success, stdout, stderr } = await iptables(family, "-S", signal);
  if (success) return stdout.split("\n");
  if (!stderr.includes("xtables lock")) return [];
  throw new FleetError("unavailable", `iptables -S: ${stderr.trim()}`);
}

/** Runs the commands of `plan` until it has no more, and returns the last plan. */
async function ensureRules<Plan extends { readonly commands: readonly string[] }>(
  family: 4 | 6,
  plan: (filter: readonly string[]) => Plan | Promise<Plan>,
  signal: AbortSignal,
): Promise<Plan> {
  let refusal: string | undefined;
  for (let attempt = 0;; attempt++) {
    const planned = await plan(await listFilter(family, signal));
    if (planned.commands.length === 0) return planned;
    if (attempt === MAX_ATTEMPTS) {
      if (refusal) throw new FleetError("internal", refusal);
      return planned;
    }
    refusal = undefined;
    for (const line of planned.commands) {
      const { success, stderr } = await iptables(family, line, signal);
      if (!success) refusal ??= `iptables ${line}: ${stderr.trim()}`;
    }
  }
}

/**
 * Admits the containers' queries to the name server, and published ports if the mesh has a `bridge`.
 * @param engineFilters whether the engine filters by nftables, where the network's mode admits them
 * @throws FleetError when iptables rejects a rule, or would drop packets that the engine accepts
 */
export async function ensureMeshOpen(
  { bridge, patterns, engineFilters }: {
    readonly bridge: string | undefined;
    readonly patterns: readonly string[];
    readonly engineFilters: boolean;
  },
  signal: AbortSignal,
): Promise<void> {
  const { dropsAll } = await ensureRules(4, (filter) => ({
    commands: [...planMesh(filter, bridge ? patterns : []), ...planNames(filter, patterns)],
    dropsAll: dropsAllForwarded(filter),
  }), signal);
  if (!engineFilters || bridge === undefined || !dropsAll) return;
  throw new FleetError(
    "unavailable",
    "the Docker Engine filters by nftables, but iptables still drops all forwarded packets: run iptables -P FORWARD ACCEPT",
  );
}

async function listOwnersTables(filter: readonly string[], signal: AbortSignal): Promise<string[]> {
  const tables = ownersTables(await mustRun(["nft", "list", "tables"], signal), filter);
  const listings: string[] = [];
  for (const table of tables.slice(0, MAX_NFT_TABLES)) {
    listings.push(await mustRun(["nft", "--terse", "list", ...table.split(" ")], signal));
  }
  return listings;
}

/** The addresses that other machines can ask. */
const outerAddresses = (): string[] =>
  Deno.networkInterfaces().filter(({ name }) => !/^(lo$|docker|br-[\da-f]{12}|fl-\d)/.test(name))
    .map(({ address }) => address);

type Ports = NodePorts & Surroundings;

/**
 * Makes the owner's rules for Docker's ports apply to the ports that do not pass `FORWARD`, and finds
 * the clients that they block.
 * @param recent saves a new listing if it has all the rules that the ports need
 * @throws FleetError when iptables rejects a rule
 */
export async function ensureGuards(
  wanted: NodePorts,
  signal: AbortSignal,
  recent?: FirewallListing,
): Promise<Guarded> {
  const all = { ...wanted, addresses: outerAddresses() };
  const listing = recent && isGuarded(all, recent) ? recent : await addGuards(all, signal);
  const { four, six, tables } = listing;
  const { judged = [] } = wanted;
  const ipv4Rules = ownerRules(4, four, tables);
  const families = [ipv4Rules, ownerRules(6, six, tables)];
  const blocked = mayBlock(judged, families, all)
    ? blockedClients(judged, families, all, await listRoutes(signal))
    : [];
  return { listing, forwarded: planGuards(all, ipv4Rules, four).forwarded, blocked };
}

const planFour = (ports: Ports, filter: readonly string[], tables: readonly string[]): GuardPlan =>
  planGuards(ports, ownerRules(4, filter, tables), filter);

const planSix = (ports: Ports, filter: readonly string[]): GuardPlan =>
  planGuards(ports, ownerRules(6, filter), filter);

const isGuarded = (ports: Ports, { four, six, tables }: FirewallListing): boolean =>
  planFour(ports, four, tables).commands.length + planSix(ports, six).commands.length === 0;

/** Reads the firewall and corrects fleet's rules in it. Returns the firewall as it is then. */
async function addGuards(all: Ports, signal: AbortSignal): Promise<FirewallListing> {
  const hasPorts = all.ports.length + (all.judged?.length ?? 0) > 0;
  let tables: string[] | undefined;
  const four = await ensureRules(4, async (filter) => {
    tables ??= hasPorts ? await listOwnersTables(filter, signal) : [];
    return { ...planFour(all, filter, tables), filter, tables };
  }, signal);
  const six = await ensureRules(6, (filter) => ({ ...planSix(all, filter), filter }), signal);
  return { four: four.filter, six: six.filter, tables: four.tables };
}

async function listRoutes(signal: AbortSignal): Promise<Route[]> {
  const routes: Route[] = [];
  for (const family of [4, 6] as const) {
    const command = ["-j", `-${family}`, "route", "show", "table", "all"];
    // A kernel without IPv6 lists nothing.
    const { stdout } = await runTool(["ip", ...command], signal);
    routes.push(...routesOf(family, JSON.parse(stdout || "[]") as ListedRoute[]));
  }
  return routes;
}

/** What the owner's present rules mean for each of the ports. The node need not have them yet. */
export async function rulesOfPorts(
  engine: EngineApi,
  { ports, subnets, mesh }: NodePorts,
  signal: AbortSignal,
): Promise<PortRules[]> {
  const [four, six, networks] = await Promise.all([
    listFilter(4, signal),
    listFilter(6, signal),
    // A silent engine has a finding of its own.
    engineGet<ShownNetwork[]>(engine, "/networks", AbortSignal.timeout(ENGINE_MS)).catch(() => []),
  ]);
  const families = [ownerRules(4, four, await listOwnersTables(four, signal)), ownerRules(6, six)];
  const subnetsOf = (some: readonly ShownNetwork[]): string[] =>
    some.flatMap(({ IPAM }) => IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []);
  const overlays = subnetsOf(networks.filter(({ Labels }) => Labels?.[NETWORK_LABEL]));
  const addresses = outerAddresses();
  return ports.map((port) => {
    // The engine publishes a port on any one of the task's networks.
    const own = port.kind === "engine" ? [...subnets, ...overlays] : subnets;
    return rulesOfPort(port, families, { mesh, subnets: own, addresses }, subnetsOf(networks));
  });
}
