/**
 * The gate: fleet works with one version at a time. It decides what waits for the end of an
 * upgrade. `DESIGN.md` names the places that ask it.
 */
import { FleetError } from "../../base/errors.ts";
import type { FoundPerson } from "../access/person.ts";
import { managersOf, mayManage } from "../nodes/managers.ts";
import { type Node, nodeName } from "../nodes/node.ts";
import { clusterOf, type View } from "../view.ts";
import { FORMAT, formatOf, isShutOut, neededFormat, storedFormat } from "./format.ts";

export const UPGRADE_COMMAND = "fleet upgrade --all";

/** The node calls that cross between two versions. A release can only add to their fields. */
export const CROSSING_CALLS: ReadonlySet<string> = new Set([
  ...["about", "upgrade"],
  ...["lease", "lease-hold", "witness", "witness-release", "witness-quiet"],
  // `fleet doctor` must be able to say why an upgrade fails. These calls store nothing.
  ...["health", "disks", "reach", "echo", "probe", "overlay", "wireguard"],
]);

/**
 * Whether the node has reported another format than this version's. A node of 0.1.0 reports none,
 * so the leader adds empty levels to its hello.
 */
export const hasOtherVersion = (node: Node | undefined): boolean =>
  node?.Description?.Levels !== undefined && formatOf(node) !== FORMAT;

/** Whether the node may get the call with this name. */
export const mayCall = (node: Node | undefined, name: string): boolean =>
  !hasOtherVersion(node) || CROSSING_CALLS.has(name);

/**
 * A request about a task's container has no `nodeId`. It always passes, because the engine answers.
 * @throws FleetError unavailable
 */
export function checkCallPasses(
  view: View,
  { nodeId = "", path }: { readonly nodeId?: string | undefined; readonly path: string },
): void {
  const node = view.get("node", nodeId);
  if (node && !mayCall(node, path.split("?")[0]!)) throw upgradeRefusal(node, "this work");
}

/**
 * The account as a worker gets it. A worker of another version may show a limited account the other
 * apps, so it must refuse that account. 0.7.0 takes an error for a lost manager, and then admits a
 * viewer. Its only refusal is "the account NAME is disabled", so the name carries the reason.
 */
export function accountForNode(node: Node | undefined, found: FoundPerson): FoundPerson {
  const { person, disabled } = found;
  if (disabled || !person.hideOthers || !hasOtherVersion(node)) return found;
  const name =
    `${person.name} is limited to some apps, so until this node is upgraded (${UPGRADE_COMMAND}), its access here`;
  return { ...found, person: { ...person, name }, disabled: true };
}

/**
 * A manager of another version for which the cluster must wait. A manager that is down does not
 * count if the managers of this version are a majority without it.
 */
export function differingManager(view: View): Node | undefined {
  const managers = managersOf(view).filter((node) => !isShutOut(view, node));
  const others = managers.filter((node) => formatOf(node) !== FORMAT);
  if (others.length === 0) return undefined;
  const isUp = ({ Status }: Node): boolean => Status.State !== "down";
  const agreed = managers.filter((node) => formatOf(node) === FORMAT && isUp(node));
  return others.find(isUp) ?? (agreed.length > managers.length / 2 ? undefined : others[0]);
}

/**
 * Whether the scheduler may begin the table `volume`. A manager of 3cc8c55, which reports neither a
 * format nor volumes, would crash at it. The nodes' reports fill the table once the gate is open.
 */
export function managersKnowVolumes(view: View): boolean {
  const cluster = clusterOf(view);
  if (!cluster || neededFormat(cluster) > 0) return true;
  return managersOf(view).every((node) => formatOf(node) > 0 || node.Description?.Volumes);
}

/** Why the cluster takes no new work now, or undefined if the gate is open. */
export function gateRefusal(view: View): FleetError | undefined {
  if (!clusterOf(view)) return undefined;
  const manager = differingManager(view);
  if (manager) return upgradeRefusal(manager, "new work");
  if (storedFormat(view) === FORMAT) return undefined;
  return new FleetError(
    "unavailable",
    "the managers are converting the cluster's data after an upgrade: try again in a moment",
  );
}

/** For work that has effects before its first control method. @throws FleetError unavailable */
export function checkGateOpen(view: View): void {
  const refusal = gateRefusal(view);
  if (refusal) throw refusal;
}

/** The one refusal of work that needs a node of another version. `work` is a noun, such as "backups". */
export function upgradeRefusal(node: Node, work: string): FleetError {
  const who = `${mayManage(node) ? "manager" : "node"} ${nodeName(node)}`;
  const sentence = formatOf(node) > FORMAT
    ? `${who} has a version of fleet that is too new for ${work}: upgrade the others first (${UPGRADE_COMMAND})`
    : `${who} has a version of fleet that is too old for ${work}: upgrade it first (${UPGRADE_COMMAND})`;
  return new FleetError("unavailable", sentence);
}
