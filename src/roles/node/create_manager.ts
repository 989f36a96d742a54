import { Manager } from "../manager/manager.ts";
import type { MemoryRecordStorage } from "../manager/member_memory.ts";
import type { RaftLog } from "../manager/raft_ports.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import type { Running } from "./running.ts";

/** Creates a node's manager from an already opened raft log, but does not start it. */
export function createManager(
  options: FleetNodeOptions,
  running: Running,
  log: RaftLog & MemoryRecordStorage,
  onFailure: (error: unknown) => void,
): Manager {
  const { nodeId, advertiseAddr } = running.identity;
  const manager = new Manager({
    ...options,
    nodeId,
    addr: advertiseAddr,
    log,
    openTransport: (inbox, run) =>
      options.openTransport({ nodeId, run, dialer: running.dialer, inbox }),
    dialer: running.dialer,
    external: options.externalCa(() => running.credentials.current()),
    knownManagers: running.identity.managers,
    joinedIndex: running.identity.joinedIndex ?? 0,
    onBlocked: (nodeIds) => {
      for (const id of nodeIds) {
        if (!running.blocked.has(id)) running.listener?.closeConnectionsOf(id);
      }
      running.blocked = new Set(nodeIds);
    },
    onFailure,
    onElected: (leaderId) => running.agent?.followLeader?.(leaderId),
    onRemoved: () =>
      options.logger.log("info", "this node is no longer a manager", { node: nodeId }),
  });
  options.onManager?.(manager);
  return manager;
}
