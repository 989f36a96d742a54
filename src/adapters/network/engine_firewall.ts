import { isOnPath } from "../../base/installed.ts";
import {
  type EngineBridge,
  firewallOf,
  forwardingRules,
  type LostRules,
  lostRules,
  planForwarding,
} from "../../core/network/engine_rules.ts";
import { NETWORK_LABEL, type ShownNetwork } from "../../model/networks/network.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { engineSettings } from "../docker/engine_settings.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { mustRun, runTool } from "./run_tool.ts";

const IPTABLES = ["iptables", "-w", "5"];
const OPTION = "com.docker.network.bridge";
/** Matches the output of `nft list tables` when the engine uses nftables for its firewall. */
const ENGINE_TABLE = /^table ip docker-bridges$/m;

export interface EngineFirewall {
  /** Whether the engine filters by nftables instead of iptables. */
  readonly usesNftables: boolean;
  readonly lost?: LostRules | undefined;
  /** The calls of `iptables` that forward fleet's packets in the engine's place, or end that. */
  readonly repairs?: readonly string[];
}

/**
 * Compares the engine's networks with its rules. List the networks first: an engine that answers
 * has written its rules.
 * @param tables the output of `nft list tables`
 * @param leaving whether the node is leaving the cluster, and must keep no rules of fleet
 */
export async function observeEngineFirewall(
  networks: readonly ShownNetwork[],
  tables: string,
  signal: AbortSignal,
  leaving = false,
): Promise<EngineFirewall> {
  if (ENGINE_TABLE.test(tables)) return { usesNftables: true };
  const firewall = configuredFirewall();
  if (firewall === undefined) return { usesNftables: false };
  const usesNftables = firewall === "nftables";
  const [filter, nat] = usesNftables
    ? [[], []]
    : [await listed("filter", signal), await listed("nat", signal)];
  if (!filter || !nat) return { usesNftables };
  const lost = lostRules(witnesses(networks), { filter, nat });
  const wanted = lost?.forwarding && !leaving && networks.some(isOwn)
    ? forwardingRules(filter, otherBridges(networks))
    : [];
  return { usesNftables, lost, repairs: planForwarding(wanted, filter) };
}

/** Whether rules of the engine are missing now; false if that cannot be found out. */
export async function areEngineRulesGone(engine: EngineApi, signal: AbortSignal): Promise<boolean> {
  try {
    const networks = await engineGet<ShownNetwork[]>(engine, "/networks", signal);
    const tables = await mustRun(["nft", "list", "tables"], signal);
    return (await observeEngineFirewall(networks, tables, signal)).lost !== undefined;
  } catch {
    // A missing engine or program has a finding of its own.
    return false;
  }
}

/**
 * Whether the engine lacks a chain that it creates only at its own start; false if that cannot be
 * found out. `iptables -F` leaves the chains, and containers still start after it.
 */
export async function areEngineChainsGone(signal: AbortSignal): Promise<boolean> {
  if (configuredFirewall() !== "iptables") return false;
  const tables = await Promise.all([listed("filter", signal), listed("nat", signal)]);
  return tables.some((lines) => lines !== undefined && !lines.includes("-N DOCKER"));
}

/** @throws FleetError when iptables rejects a rule */
export async function repairForwarding(
  { repairs = [] }: EngineFirewall,
  signal: AbortSignal,
): Promise<void> {
  for (const line of repairs) await mustRun([...IPTABLES, ...line.split(" ")], signal);
}

const otherBridges = (networks: readonly ShownNetwork[]): string[] =>
  networks.filter((network) => !isOwn(network))
    .flatMap(({ Options }) => Options?.[`${OPTION}.name`] ?? [])
    .filter((name) => /^[\w.-]+$/.test(name));

const isOwn = ({ Labels }: ShownNetwork): boolean => Labels?.[NETWORK_LABEL] !== undefined;

/** fleet's bridges and the default one. The engine removes a bridge before its rules. */
function witnesses(networks: readonly ShownNetwork[]): EngineBridge[] {
  return networks.filter((network) => isOwn(network) || network.Name === "bridge")
    .map(({ Options }) => ({
      name: Options?.[`${OPTION}.name`] ?? "",
      masquerades: Options?.[`${OPTION}.enable_ip_masquerade`] === "true" &&
        Options[`${OPTION}.gateway_mode_ipv4`] !== "routed",
    }))
    .filter(({ name }) => textOrEmpty(`/sys/class/net/${name}/ifindex`) !== "");
}

/** Undefined if iptables fails, or if the engine seems to use its other variant. */
async function listed(table: string, signal: AbortSignal): Promise<string[] | undefined> {
  if (!isOnPath("iptables")) return undefined;
  const { success, stdout, stderr } = await runTool([...IPTABLES, "-t", table, "-S"], signal);
  const isElsewhere = stderr.includes("iptables-legacy") && !stdout.includes("-N DOCKER\n");
  return success && !isElsewhere ? stdout.split("\n") : undefined;
}

/**
 * After `nft flush ruleset`, only its settings tell an engine from one with `--iptables=false`. The
 * API does not show them. Undefined also if the engine's process is not found.
 */
function configuredFirewall(): ReturnType<typeof firewallOf> {
  const engine = engineSettings();
  return engine && firewallOf(engine.argv, engine.settings);
}
