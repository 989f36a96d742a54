import type { LocalState } from "../../api/backend.ts";
import type { ManagerState } from "../../model/cluster/manager_state.ts";
import { parseHostPort } from "../../base/addresses.ts";
import type { GroupView } from "../manager/group_view.ts";
import type { Manager } from "../manager/manager.ts";
import type { Trust } from "./ports.ts";
import type { Running } from "./running.ts";

/** The state of a node that is not, or not yet, running as a member. */
export function outsideState(state: LocalState["state"], error: string): LocalState {
  return { state, nodeId: "", nodeAddr: "", manager: false, error, remoteManagers: [] };
}

export function memberState(running: Running, error: string, trust: Trust): LocalState {
  const managers = running.manager?.members() ?? running.identity.managers;
  return {
    state: "active",
    nodeId: running.identity.nodeId,
    nodeAddr: parseHostPort(running.identity.advertiseAddr, 0).host,
    ...(running.identity.nat ? { innerAddr: running.identity.dataPathAddr } : {}),
    manager: running.manager !== undefined,
    error,
    certificateNotAfterMs: trust.inspect(running.credentials.current().certPem).notAfterMs,
    // Managers dial each other only at their advertised addresses.
    managersVia: new Map(
      running.manager ? [] : running.identity.managers.map(({ addr, via }) => [addr, via]),
    ),
    managersInTunnel: new Map(
      running.tunnel.members.filter(({ managerAddr }) => managerAddr).map((
        { managerAddr, addr },
      ) => [managerAddr, addr]),
    ),
    remoteManagers: managers.map(({ nodeId, addr }) => ({ NodeID: nodeId, Addr: addr })),
  };
}

/** Returns the state of all managers, according to this manager's own view. */
export function managersState(manager: Manager): ManagerState {
  return stateOf(manager.ownView());
}

/**
 * Returns the leader's view of the managers, because only the leader is in contact with all of
 * them. Falls back to this manager's own view if there is no leader.
 * @throws the signal's reason
 */
export async function heardManagersState(
  manager: Manager,
  signal?: AbortSignal,
): Promise<ManagerState> {
  const view = await manager.groupView();
  signal?.throwIfAborted();
  return stateOf(view);
}

function stateOf({ members, silentNodes }: GroupView): ManagerState {
  return {
    leaderId: members.find((member) => member.leader)?.nodeId ?? "",
    managers: members.map(({ nodeId, addr, reachable, voter }) => ({
      nodeId,
      addr,
      reachable,
      voter,
    })),
    silentNodes,
  };
}
