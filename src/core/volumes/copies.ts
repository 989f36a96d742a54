import { timeMs } from "../../model/meta.ts";
import { nodeName } from "../../model/node.ts";
import type { Node } from "../../model/node.ts";
import type { View } from "../../model/view.ts";
import type { Volume, VolumeCopy, VolumePlace } from "../../model/volume.ts";
import { companions, forbiddenOn, isOnlyCopied, obstacle, usersOn } from "./home.ts";

/** A copy to make now. */
export interface DueCopy {
  readonly volume: string;
  readonly from: string;
  readonly to: string;
}

/**
 * Returns the source from which the volume is copied. A volume can have data on several nodes, with
 * one entry in `Places` for each node. The source is the most recently used entry.
 */
function mainPlace(volume: Volume) {
  return volume.Places.toSorted((a, b) => (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1)[0];
}

/**
 * Returns the volume copies that must be made now. To choose the target of a copy, prefers these
 * nodes, most important first:
 * 1. nodes that can run the volume's tasks
 * 2. nodes that have copies of the other volumes that those tasks use
 * 3. nodes that already have a copy of this volume
 * 4. nodes that hold the fewest copies overall
 */
export function dueCopies(view: View, nowMs: number): DueCopy[] {
  const load = new Map<string, number>();
  for (const { Copies = [] } of view.all("volume")) {
    for (const { NodeID } of Copies) load.set(NodeID, (load.get(NodeID) ?? 0) + 1);
  }
  const due: DueCopy[] = [];
  for (const volume of [...view.all("volume")].sort((a, b) => a.ID < b.ID ? -1 : 1)) {
    const { CopyPlan: plan, Copies = [], Move, Job } = volume;
    const main = mainPlace(volume);
    const source = main && view.get("node", main.NodeID);
    if (!plan || !source || Move || Job || !canCopy(source)) continue;
    const mayFollow = (to: Node) =>
      forbiddenOn(view, volume.ID, { from: source.ID, to }) === undefined;
    // A task can only fail over to a node that has copies of all its volumes.
    const companionIds = companions(view, volume.ID, source.ID).filter((name) =>
      name !== volume.ID
    );
    const withCompanions = ({ ID }: Node) =>
      companionIds.filter((name) =>
        due.some(({ volume: other, to }) => other === name && to === ID) ||
        hasCopy(view.get("volume", name)?.Copies ?? [], ID)
      ).length;
    const others = [...view.all("node")].filter((node) =>
      node.ID !== source.ID && canCopy(node) && (node.Spec.Availability ?? "active") === "active"
    ).sort((a, b) =>
      Number(mayFollow(b)) - Number(mayFollow(a)) || withCompanions(b) - withCompanions(a) ||
      Number(hasCopy(Copies, b.ID)) - Number(hasCopy(Copies, a.ID)) ||
      (load.get(a.ID) ?? 0) - (load.get(b.ID) ?? 0) || (nodeName(a) < nodeName(b) ? -1 : 1)
    );
    for (const { ID: to } of others.slice(0, plan.Count - 1)) {
      const last = Copies.find(({ NodeID, From }) => NodeID === to && From === source.ID);
      if (!last) load.set(to, (load.get(to) ?? 0) + 1);
      if (last && nowMs - timeMs(last.At) < plan.EveryMs) continue;
      due.push({ volume: volume.ID, from: source.ID, to });
    }
  }
  return due;
}

const hasCopy = (copies: readonly VolumeCopy[], id: string) =>
  copies.some(({ NodeID }) => NodeID === id);

/**
 * Returns the surplus copies, which can be deleted. Skips a volume whose original data is on a node
 * that is not ready, because that data may have been lost.
 */
export function unwantedCopies(view: View): { volume: string; nodeId: string }[] {
  return [...view.all("volume")].flatMap(({ ID: volume, CopyPlan, Copies = [], Places }) => {
    const stateOf = (id: string) => view.get("node", id)?.Status.State;
    const isSafe = Places.every(({ NodeID }) => stateOf(NodeID) === "ready") &&
      Copies.every(({ From }) => ["ready", undefined].includes(stateOf(From)));
    if (!isSafe) return [];
    const kept = (CopyPlan?.Count ?? 1) - 1;
    return Copies.toSorted((a, b) => a.At > b.At ? -1 : 1).slice(kept)
      .filter(({ NodeID }) => stateOf(NodeID) === "ready")
      .map(({ NodeID }) => ({ volume, nodeId: NodeID }));
  });
}

const canCopy = ({ Status, Description }: Node) =>
  Status.State === "ready" && Description?.Volumes !== undefined &&
  Description.Volumes.Problem === undefined;

/**
 * Volumes that must now fail over to a copy because their data has been unavailable for too long.
 * Each result names the node that holds the chosen copy.
 */
export function dueTakeOvers(view: View, nowMs: number): { volume: string; nodeId: string }[] {
  const due = [];
  for (const volume of view.all("volume")) {
    const { CopyPlan: plan, Move } = volume;
    const main = mainPlace(volume);
    const lost = view.get("node", main?.NodeID ?? "");
    if (Move || !plan || (!main && !isOnlyCopied(volume))) continue;
    // If the data is gone or its node was removed, fail over at once. Otherwise the node may
    // return, so wait until it has been down for `TakeOverMs`. If `TakeOverMs` is 0, failover only
    // happens at a user's request.
    if (lost && (plan.TakeOverMs === 0 || lost.Status.State !== "down")) continue;
    if (lost && nowMs - timeMs(lost.DownSince) < plan.TakeOverMs) continue;
    const copy = usableCopy(view, volume);
    if (copy && mayUse(view, volume, copy)) due.push({ volume: volume.ID, nodeId: copy.NodeID });
  }
  return due;
}

/**
 * Chooses the copy to fail over to, among the copies of the volume's most recently used data. The
 * copy's node must be ready. That node must also have every other volume that this volume's tasks
 * use. Prefers, most important first:
 * 1. the node on which most of these tasks may run
 * 2. the node on which most of the other volumes are already in use
 * 3. the node with the most recent copies
 *
 * This ranking picks the same node for all volumes of a service. If the volumes were split between
 * nodes, the service could not start, even after the lost node returned.
 */
export function usableCopy(view: View, volume: Volume): VolumeCopy | undefined {
  const main = mainPlace(volume);
  const others = main ? boundWith(view, volume, main) : [];
  const usersOf = ({ NodeID, From }: VolumeCopy) =>
    [volume, ...others].reduce((sum, { ID }) => sum + usersFor(view, ID, From, NodeID), 0);
  const alreadyOn = (id: string) =>
    others.filter((other) => mainPlace(other)?.NodeID === id).length;
  const oldestOn = (id: string) =>
    [volume, ...others].flatMap(({ Copies = [] }) => Copies).filter(({ NodeID }) => NodeID === id)
      .map(({ At }) => At).sort()[0] ?? "";
  return (volume.Copies ?? []).filter(({ NodeID, From }) =>
    (!main || From === main.NodeID) && view.get("node", NodeID)?.Status.State === "ready" &&
    others.every((other) =>
      mainPlace(other)?.NodeID === NodeID || hasCopy(other.Copies ?? [], NodeID)
    )
  ).sort((a, b) =>
    usersOf(b) - usersOf(a) ||
    alreadyOn(b.NodeID) - alreadyOn(a.NodeID) ||
    (`${oldestOn(a.NodeID)} ${a.NodeID}` > `${oldestOn(b.NodeID)} ${b.NodeID}` ? -1 : 1)
  )[0];
}

/**
 * True if a failover to this copy is useful: at least one of the volume's tasks may run on the
 * copy's node. Also true if no task uses the volume.
 */
function mayUse(view: View, { ID }: Volume, { NodeID, From }: VolumeCopy): boolean {
  return usersOn(view, ID, From).length === 0 || usersFor(view, ID, From, NodeID) > 0;
}

/** Counts the tasks on node `from` that use the volume and are also allowed to run on node `to`. */
function usersFor(view: View, name: string, from: string, to: string): number {
  const node = view.get("node", to);
  if (!node) return 0;
  return usersOn(view, name, from).filter((task) => obstacle(view, task, node) === undefined)
    .length;
}

/**
 * Returns the other volumes that must be on the same node as `volume`. Two volumes belong together
 * if the same task slot has used both. `main` is the most recently used data of `volume`, and only
 * the slots that used `main` are considered.
 */
function boundWith(view: View, volume: Volume, main: VolumePlace): Volume[] {
  const slots = new Set((main.Users ?? []).map(({ Slot }) => Slot));
  return [...view.all("volume")].filter((other) =>
    other.ID !== volume.ID &&
    other.Places.some(({ Users = [] }) => Users.some(({ Slot }) => slots.has(Slot)))
  );
}
