import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { BuildInfo } from "@/cli/environment.ts";
import { Upgrader } from "../adapters/upgrade/upgrader.ts";
import type { Logger } from "../base/log.ts";
import type { FleetNode } from "../roles/node/fleet_node.ts";
import { installedCommand } from "./installed_command.ts";
import type { Membership } from "../adapters/upgrade/swap.ts";
import { convertLeaseRenewal } from "../adapters/upgrade/old_files/lease_renewal.ts";
import { convertOpenRcScript } from "../adapters/upgrade/old_files/openrc_script.ts";
import { bootId, uptimeMs } from "../adapters/host/uptime.ts";
import { messageOf } from "../base/errors.ts";
import { FORMAT, neededFormat } from "../model/upgrade/format.ts";
import { clusterOf } from "../model/view.ts";

/**
 * How long a new executable may take to open a session with the managers, before the upgrade counts
 * as failed.
 */
const TRIAL_MS = 60_000;

export function agentUpgrader(
  options: AgentOptions,
  build: BuildInfo,
  logger: Logger,
  membership: () => Promise<Membership | undefined>,
  stop: () => void,
): Upgrader {
  const { command, args } = installedCommand();
  return new Upgrader({
    executable: args.length === 0 ? command : undefined,
    agentArgs: Deno.args.slice(Deno.args.indexOf("agent") + 1),
    dataDir: options.dataDir,
    version: build.version,
    variable: (name) => Deno.env.get(name),
    logger,
    membership,
    stop,
  });
}

/** What another executable must be able to read; undefined outside a cluster. */
export async function membershipOf(node: FleetNode): Promise<Membership | undefined> {
  const { state, manager } = node.localState();
  if (state === "inactive") return undefined;
  // A locked or failed node cannot read its store, which may have this version's format.
  if (state === "locked" || state === "error") return { storeFormat: FORMAT };
  return manager ? { storeFormat: neededFormat((await node.read(clusterOf)).value) } : {};
}

/** Converts the files that an earlier release has left. A failure keeps no agent from starting. */
export async function convertOldFiles(dataDir: string, logger: Logger): Promise<void> {
  try {
    convertLeaseRenewal(dataDir, { wallMs: Date.now(), uptimeMs: uptimeMs(), bootId: bootId() });
  } catch (error) {
    logger.log("warn", `the lease's last renewal cannot be converted: ${messageOf(error)}`);
  }
  if (!Deno.env.has("FLEET_SUPERVISED")) return;
  await convertOpenRcScript().catch((error: unknown) => {
    logger.log("warn", `the service's OpenRC script cannot be updated: ${messageOf(error)}`);
  });
}

/**
 * Starts the timeout for a new version's trial period after an upgrade. The trial succeeds when the
 * node opens its first session, or at once if the node is locked or in no cluster. If it has not
 * succeeded after `TRIAL_MS`, `fail` is called. The returned function cancels the timeout.
 */
export function beginTrial(
  upgrader: Upgrader,
  node: FleetNode,
  logger: Logger,
  fail: () => void,
): () => void {
  if (!upgrader.state().trial) return () => {};
  const { state } = node.localState();
  if (state === "inactive" || state === "locked") upgrader.confirm();
  const timer = setTimeout(() => {
    if (!upgrader.state().trial) return;
    logger.log("error", "this new version found no manager: stopping, to go back to the last one");
    fail();
  }, TRIAL_MS);
  return () => clearTimeout(timer);
}
