import { formatHostPort, parseHostPort } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import type { Role } from "../../model/nodes/node.ts";
import type { MemoryRecordStorage } from "../manager/member_memory.ts";
import type { RaftLog } from "../manager/raft_ports.ts";
import { DEFAULT_PORT } from "../../model/nodes/node_ports.ts";
import { keepingVia, saveIdentity } from "./identity.ts";
import { callLeader } from "./leader_dial.ts";
import { listenForNodes } from "./node_listener.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import { haltManager, managerAddresses, type Running } from "./running.ts";

export type StartManager = (running: Running, log: RaftLog & MemoryRecordStorage) => void;

/** Asks the leader to add this node to the consensus group, then starts the manager. */
export async function becomeManager(
  options: FleetNodeOptions,
  running: Running,
  startManager: StartManager,
): Promise<void> {
  running.listener ??= await listenForNodes(options, running);
  const addresses = managerAddresses(running);
  const addr = await addressFor(addresses, options, running);
  const request = { addr, ...(running.identity.nat ? { isBehindNat: true } : {}) };
  const reply = await callLeader(running.dialer, addresses, "raft.join", request) as {
    managers: { nodeId: string; addr: string }[];
    joinedIndex: number;
  };
  if (running.halted) throw new FleetError("unavailable", "this node is stopping");
  running.identity = {
    ...running.identity,
    role: "manager",
    advertiseAddr: addr,
    joinedIndex: reply.joinedIndex,
    managers: keepingVia(running.identity, reply.managers),
  };
  // This node may still have a raft log from an earlier membership in the consensus group, for
  // example after a failed promotion. The `raft.join` call above has replaced that membership with
  // a new one, so the old log is obsolete.
  options.wipeLog();
  const log = options.openLog(true);
  running.log = log;
  startManager(running, log);
}

/**
 * Returns the address at which the managers can reach this node: the advertised address if the
 * machine still has it, otherwise the local address on the route to the managers. The advertised
 * address can be missing or outdated, because a worker does not need one.
 * @throws FleetError unavailable when no manager answers
 */
async function addressFor(
  managers: readonly string[],
  { interfaces }: FleetNodeOptions,
  { identity: { advertiseAddr, nat } }: Running,
): Promise<string> {
  const { host, port } = parseHostPort(advertiseAddr, DEFAULT_PORT);
  if (nat || interfaces.list().some(({ address }) => address === host)) return advertiseAddr;
  for (const manager of managers) {
    const own = await interfaces.towards(manager);
    if (own !== undefined) return formatHostPort({ host: own, port });
  }
  throw new FleetError("unavailable", "no manager answers, so this node's own address is unknown");
}

/**
 * Adapts this node to the role in its renewed certificate, which is the role that the cluster
 * wants.
 */
export async function changeRole(
  options: FleetNodeOptions,
  running: Running,
  role: Role,
  startManager: StartManager,
): Promise<void> {
  const before = running.identity;
  if (role === before.role && (role === "worker") === (running.manager === undefined)) return;
  const { files, lock, logger } = options;
  if (role === "manager") {
    try {
      await becomeManager(options, running, startManager);
      saveIdentity(files, running.identity);
    } catch (error) {
      await haltManager(running, logger);
      running.identity = before;
      throw error;
    }
    return;
  }
  const others = (running.manager?.members() ?? []).filter(({ nodeId }) =>
    nodeId !== before.nodeId
  );
  // A manager that never caught up with the raft log does not know the other members. In that case,
  // keep the previous list of managers.
  const managers = others.length > 0 ? keepingVia(before, others) : before.managers;
  running.identity = { ...before, role, managers };
  await haltManager(running, logger);
  if (running.halted) return;
  try {
    // The node is now a worker. Only managers use the unlock key, so store the node's keys
    // unencrypted.
    lock.setUnlockKey(undefined);
    saveIdentity(files, running.identity);
  } catch (error) {
    // Keep the old role, so that the role change is retried after the next certificate renewal.
    running.identity = { ...running.identity, role: before.role };
    throw error;
  }
  // Remove the raft log last. As long as the saved identity says that this node is a manager, the
  // node cannot start without the log.
  options.wipeLog();
}
