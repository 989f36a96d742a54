/**
 * Finds the data that Docker Compose needs on its node after `fleet eject`, and the data that stays
 * behind.
 */
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import { resumedSpec } from "@/src/model/services/stopped.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { DataForCompose, EjectPlan } from "../eject.model.ts";
import type { Use } from "./eject_mounts.ts";
import { type Leaving, refuseEject } from "./leaving_stack.ts";

type Place = Volume["Places"][number];

/** Finds the node with the data that `uses` all mount. Undefined if no task has used the data. */
export function locateData(
  view: View,
  leaving: Leaving,
  uses: readonly Use[],
): DataForCompose | undefined {
  const { recordedName, nameUnderCompose } = uses[0]!;
  const volume = view.get("volume", recordedName);
  if (!volume) return undefined;
  const hasNeededData = ({ NodeID }: Place): boolean =>
    slotsWithDataOn(volume, NodeID).some((slot) => isSlotNeeded(view, leaving, uses, slot, NodeID));
  const sources = volume.Places.filter(canBeSource).filter(hasNeededData);
  const [source] = sources;
  if (!source) return undefined;
  if (sources.length > 1) {
    const nodes = sources.map((place) => nameOfPlace(view, place)).sort().join(", ");
    const title = dataTitle(recordedName);
    refuseEject(
      leaving.stack,
      `its replicas have different data in ${title} on ${nodes}: deploy it with one replica first`,
    );
  }
  return {
    Name: recordedName,
    To: nameUnderCompose,
    Node: nameOfPlace(view, source),
    NodeID: source.NodeID,
    Inner: [],
  };
}

/** Data on shared storage need not move, and `Dismissed` data was given up by a person. */
const canBeSource = ({ Shared, Dismissed }: Place): boolean => !Shared && !Dismissed;

/** Whether Compose needs the data of this slot. The data of surplus replicas stays behind. */
function isSlotNeeded(
  view: View,
  leaving: Leaving,
  uses: readonly Use[],
  slot: string,
  nodeId: string,
): boolean {
  const service = serviceOfSlot(slot);
  if (!uses.some((use) => use.service === service)) return false;
  const number = slot.slice(service.length + 1);
  const isOfGlobalService = !/^\d+$/.test(number);
  // A global service has separate data on each node, and Compose gets that of its own node.
  if (isOfGlobalService) return nodeId === leaving.nodeId;
  const spec = view.byName("service", service)?.Spec;
  // A stopped service counts with the replicas that it had before its stop.
  const deployed = spec ? replicasOf(resumedSpec(spec) ?? spec) : 0;
  const underCompose = leaving.request.Replicas[service] ?? 0;
  return Number(number) <= Math.max(1, deployed, underCompose);
}

/** Keeps only the outermost folders, because a folder inside another one moves with it. */
export function withoutInner(stack: string, needed: readonly DataForCompose[]): DataForCompose[] {
  const outermost = needed.filter((data) => !needed.some((outer) => isInside(data, outer)));
  return outermost.map((outer) => {
    const inner = needed.filter((data) => isInside(data, outer));
    const apart = inner.find(({ NodeID }) => NodeID !== outer.NodeID);
    if (apart) {
      const title = dataTitle(apart.Name);
      refuseEject(
        stack,
        `${title} is on ${apart.Node}, and ${outer.Name} around it on ${outer.Node}: give it a path of its own`,
      );
    }
    return { ...outer, Inner: inner.map(({ Name }) => Name) };
  });
}

const isInside = (inner: DataForCompose, outer: DataForCompose): boolean =>
  inner.Name.startsWith(`${outer.Name}/`);

/** The stack's present data that Compose would not mount. */
export function leftBehind(
  view: View,
  { stack, nodeId }: Leaving,
  uses: readonly Use[],
  needed: readonly DataForCompose[],
): EjectPlan["Left"] {
  const goesToCompose = (name: string, { NodeID }: Place): boolean => {
    const isNeeded = needed.some((data) => data.Name === name && data.NodeID === NodeID);
    const isAlreadyThere = NodeID === nodeId && uses.some((use) => use.recordedName === name);
    return isNeeded || isAlreadyThere;
  };
  return [...view.all("volume")].flatMap((volume) =>
    volume.Places
      .filter((place) => hasDataOfStack(volume, place, stack) && !goesToCompose(volume.ID, place))
      .map((place) => ({ Name: volume.ID, Node: nameOfPlace(view, place) }))
  );
}

/** Whether a replica of the stack has its latest data on this node's own storage. */
function hasDataOfStack(volume: Volume, place: Place, stack: string): boolean {
  const { NodeID, Users = [] } = place;
  // Data on shared storage is on every node, and data with `GoneAt` was reported as missing.
  if (place.Shared || place.GoneAt) return false;
  return Users.some(({ Slot, Stack }) =>
    Stack === stack && slotsWithDataOn(volume, NodeID).includes(Slot)
  );
}
