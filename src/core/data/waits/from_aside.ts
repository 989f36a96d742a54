/** Finds set-aside data that can replace a task's lost data. */
import { slotName } from "../../../model/tasks/task.ts";
import type { AsideData, Volume } from "../../../model/data/volume.ts";
import { kinship } from "../../../model/data/volume_backup.ts";
import { abandonedVersionAt } from "../../../model/stacks/versions.ts";
import { companions } from "../failover/companions.ts";
import { placeOn, slotsWithDataOn } from "../location/places.ts";
import { STACK_LABEL } from "../location/task_data.ts";
import { isReady } from "../location/reach.ts";
import { type Loss, type MaybeWay, mayRun, newestFirst, withFirst } from "./loss.ts";

/** The newest set-aside data that has all of the lost data, from one moment. */
export function fromAside(loss: Loss): MaybeWay<"aside"> {
  const { view, task, nodeId, lost } = loss;
  // An empty folder is never set aside.
  const filled = lost.filter((volume) => placeOn(volume, nodeId)!.Filled);
  const needed = filled.length > 0 ? filled : lost;
  const [first] = needed;
  if (!first) return undefined;
  const related = companions(view, first.ID, nodeId).flatMap((id) => view.get("volume", id) ?? []);
  const usable = (first.Aside ?? []).filter((data) =>
    isReady(view, data.NodeID) && belongsToSlot(loss, first, data) && canRestore(loss, needed, data)
  );
  const ways = usable.map((data) => {
    const restored = [...needed, ...related].filter((volume) => asideWith(volume, data));
    const at = restored.map((volume) => asideWith(volume, data)!.At).sort().at(-1)!;
    return {
      kind: "aside" as const,
      data,
      nodeId: data.NodeID,
      names: withFirst(first.ID, restored.map(({ ID }) => ID)),
      at,
      writer: abandonedWriter(loss, at),
      mayRun: mayRun(view, task, view.get("node", data.NodeID)!),
    };
  });
  return ways.sort(newestFirst)[0];
}

function abandonedWriter({ view, task }: Loss, at: string) {
  const app = view.get("service", task.ServiceID ?? "")?.Spec.Labels?.[STACK_LABEL];
  const version = app && abandonedVersionAt(view, app, at);
  return app && version ? { app, version } : undefined;
}

/**
 * The volume's data that was set aside together with `data`: on the same node, at the same time.
 */
const asideWith = (volume: Volume, data: AsideData): AsideData | undefined =>
  volume.Aside?.find(({ NodeID, Time }) => NodeID === data.NodeID && Time === data.Time);

/**
 * Whether the set-aside data was this slot's. It does not record its slot. So if the service has
 * several replicas, only data that the last move to the lost node left at its source counts.
 */
function belongsToSlot({ task, nodeId }: Loss, volume: Volume, data: AsideData): boolean {
  const slot = slotName(task);
  const hasSiblings = volume.Places.some(({ Users = [] }) =>
    Users.some(({ Slot, Replicas = 1 }) =>
      Slot === slot ? Replicas > 1 : kinship([Slot], [slot]) === "sibling"
    )
  );
  if (!hasSiblings) return true;
  const { From, To } = volume.LastMove ?? {};
  return data.Kind === "moved" && From === data.NodeID && To === nodeId;
}

/**
 * Whether all needed volumes were set aside with `data`, and would replace no other slot's data.
 */
function canRestore({ nodeId }: Loss, needed: readonly Volume[], data: AsideData): boolean {
  const isFree = data.NodeID === nodeId ||
    needed.every((volume) => slotsWithDataOn(volume, data.NodeID).length === 0);
  return isFree && needed.every((volume) => asideWith(volume, data));
}
