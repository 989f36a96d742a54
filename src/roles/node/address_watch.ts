import { Sleeper, untilBeat } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { followAddresses, haveSameAddresses } from "./address_choice.ts";
import { type Identity, saveIdentity } from "./identity.ts";
import { announceAddress } from "./manager_search.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import type { Running } from "./running.ts";
import { isIP, parseHostPort } from "../../base/addresses.ts";
import { rolesOf } from "../../core/pki/route_roles.ts";
import type { RouteTable } from "../../model/calls/rpc.ts";
import type { Manager } from "../manager/manager.ts";
import { assertManager } from "./admission.ts";

/** The period of heartbeats, so that an idle agent does not wake more often. */
const LOOK_EVERY_MS = 5_000;
/** A manager that has moved announces itself every second for this long, and then at each look. */
const EAGER_MS = 60_000;
const EAGER_EVERY_MS = 1_000;
const ROUTE = "raft.address";

/** Returns the identity with the machine's present addresses, and stores it if possible. */
export function followMachine(
  { interfaces, files, logger }: FleetNodeOptions,
  before: Identity,
): Identity {
  const after = followAddresses(before, interfaces.list());
  if (JSON.stringify(after) === JSON.stringify(before)) return before;
  if (!haveSameAddresses(before, after)) {
    logger.log("info", "this node follows its machine's new address", {
      advertised: after.advertiseAddr,
      dataPath: after.dataPathAddr,
    });
  }
  try {
    saveIdentity(files, after);
  } catch (error) {
    // The next start finds the same addresses again.
    logger.log("warn", `this node's address is not stored: ${messageOf(error)}`);
  }
  return after;
}

/** Calls `onChange` while the node has an outdated address. Ends when the node halts. */
export async function watchAddresses(
  options: FleetNodeOptions,
  running: Running,
  onChange: () => void,
): Promise<void> {
  const { clock, interfaces, logger } = options;
  const { signal } = running.lifetime;
  const sleeper = new Sleeper(clock, signal);
  const eagerUntilMs = running.identity.hasMoved ? clock.monotonic() + EAGER_MS : 0;
  let lastFailure = "";
  while (!signal.aborted) {
    try {
      await sleeper.sleep(
        untilBeat(clock, clock.monotonic() < eagerUntilMs ? EAGER_EVERY_MS : LOOK_EVERY_MS),
      );
      // NTP corrects a clock as suddenly as DHCP changes an address, and one timer serves both.
      running.renewal.checkClock();
      const { identity, manager } = running;
      if (!haveSameAddresses(identity, followAddresses(identity, interfaces.list()))) onChange();
      else if (manager) {
        if (identity.hasMoved) await announceAddress(options, identity, manager);
        await ensureAddressRecorded(manager, identity.advertiseAddr, signal);
      }
    } catch (error) {
      if (!signal.aborted) logger.faults?.note("address-untold", error);
      if (signal.aborted || messageOf(error) === lastFailure) continue;
      lastFailure = messageOf(error);
      logger.log("warn", `other nodes may not know this node's address yet: ${lastFailure}`);
    }
  }
}

export function registerAddressRoute(table: RouteTable, manager: () => Manager): void {
  table.route(ROUTE, rolesOf(ROUTE), async (body, { peer }) => {
    assertManager(manager(), peer);
    const addr = String((body as { addr?: unknown } | null)?.addr);
    const { host, port } = parseHostPort(addr, 0);
    if (peer.role === "anonymous" || !isIP(host) || port === 0) {
      throw new FleetError("invalid", "addr: expected the address this manager listens on");
    }
    await record(manager(), peer.nodeId, addr);
    return null;
  });
}

/** Keeps this manager's address in the store up to date. Does nothing without a leader. */
async function ensureAddressRecorded(
  manager: Manager,
  addr: string,
  signal: AbortSignal,
): Promise<void> {
  const { nodeId, store, runner } = manager;
  if ((store.get("node", nodeId)?.ManagerAddr ?? addr) === addr || runner.leader === "") return;
  await manager.onLeader(ROUTE, { addr }, () => record(manager, nodeId, addr), signal);
}

/** Accepts another manager's stored address, because DHCP can swap two addresses. */
function record(leader: Manager, nodeId: string, addr: string): Promise<void> {
  return leader.write(({ tx }) => {
    const node = tx.get("node", nodeId);
    if (node?.ManagerAddr && node.ManagerAddr !== addr) {
      tx.update("node", { ...node, ManagerAddr: addr });
    }
  });
}
