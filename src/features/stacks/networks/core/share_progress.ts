/** The steps of `fleet network share` after its first transaction, and what is still awaited. */
import { withoutSubnets } from "@/src/core/control/networks.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { type Network, subnetOf } from "@/src/model/networks/network.ts";
import { servicesOnNetwork, tasksOnNetwork } from "@/src/model/relations.ts";
import { isExternal } from "@/src/model/networks/node_networks.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import type { ShareProgress } from "../local_network.model.ts";
import { nameOfNode } from "./share_checks.ts";

/** Records that a node's local network is gone, which lets the shared one come to that node. */
export function noteRemoval(tx: Transaction, networkId: string, nodeId: string): void {
  const found = tx.get("network", networkId);
  if (!found?.Sharing) return;
  const { Sharing, ...network } = found;
  const Local = Sharing.Local.filter(({ NodeID }) => NodeID !== nodeId);
  tx.update("network", Local.length > 0 ? { ...network, Sharing: { Local } } : network);
  // The node's last report still has the local network, and its next one can take 20 s.
  withoutSubnets(tx, nodeId, [subnetOf(found)]);
  const node = tx.get("node", nodeId);
  const reported = node?.Description?.Overlay;
  if (!node || !reported?.EngineNetworks) return;
  const EngineNetworks = reported.EngineNetworks.filter((name) => name !== network.Spec.Name);
  const Overlay = { ...reported, EngineNetworks };
  tx.update("node", { ...node, Description: { ...node.Description, Overlay } });
}

export function noteProblem(tx: Transaction, networkId: string, Problem: string): void {
  const network = tx.get("network", networkId);
  if (!network?.Sharing || network.Sharing.Problem === Problem) return;
  tx.update("network", { ...network, Sharing: { ...network.Sharing, Problem } });
}

export function shareProgress(view: View, network: Network): ShareProgress {
  const { Local = [], Problem } = network.Sharing ?? {};
  const removals = Local.filter(({ NodeID }) => view.get("node", NodeID))
    .map(({ NodeID }) => `${nameOfNode(view, NodeID)} to remove its local network`)
    .map((text) => withReason(text, Problem));
  if (removals.length > 0) return { Awaited: removals };
  const containers = [...tasksOnNetwork(view, network.ID)]
    .filter((task) => task.Spec.NetworkAttachmentSpec?.Connect && isStarting(task))
    .map(({ Name, Status }) => withReason(`container ${Name} to be connected`, Status.Err));
  const services = [...servicesOnNetwork(view, network.ID)].flatMap(({ ID, Spec }) => {
    const tasks = [...view.tasksOfService(ID)];
    const awaited = tasks.find(isStarting) ?? tasks.find((task) => isOnLocal(task, network));
    return awaited ? withReason(`${Spec.Name} to start`, awaited.Status.Err) : [];
  });
  return { Awaited: [...containers, ...services].sort() };
}

const withReason = (text: string, reason: string | undefined): string =>
  reason ? `${text} (${reason})` : text;

const isStarting = ({ DesiredState, Status }: Task): boolean =>
  compareStates(DesiredState, "complete") <= 0 && compareStates(Status.State, "running") < 0;

/** Whether the task still runs with its place on the local network. */
function isOnLocal({ Status, NetworksAttachments = [] }: Task, { Spec }: Network): boolean {
  return !isTerminal(Status.State) &&
    NetworksAttachments.some(({ OnNode }) =>
      OnNode && isExternal(OnNode) && OnNode.Driver?.Options?.["name"] === Spec.Name
    );
}
