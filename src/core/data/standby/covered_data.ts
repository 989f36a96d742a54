/**
 * Finds the data that an app's standby covers: every volume and folder that is the app's data now.
 * Nothing about this is stored on the volumes, so new data is covered from its first use, and the
 * end of a standby leaves nothing to clean up.
 */
import {
  type CopyPlan,
  type Volume,
  type VolumePlace,
  VOLUMES_LABEL,
} from "../../../model/data/volume.ts";
import { ownLabel } from "../../../model/labels/own_labels.ts";
import { servicesMounting } from "../../../model/relations.ts";
import { standbyOf } from "../../../model/stacks/standby.ts";
import type { View } from "../../../model/view.ts";
import { placeOn } from "../location/places.ts";
import { currentUses, stackOfUse } from "../location/current_data.ts";

const STACK_NAMESPACE = "com.docker.stack.namespace";
/** The original data and one copy. */
const STANDBY_COUNT = 2;

/** The apps whose standby covers the volume's data on a node, sorted. */
export function appsCovering(view: View, volume: Volume | undefined, nodeId: string): string[] {
  const place = placeOn(volume, nodeId);
  if (!volume || !place || !isWorthCopying(view, volume, place)) return [];
  // Most apps have no standby, and the scheduler asks for each task.
  if (!place.Users?.some((use) => standbyOf(view, stackOfUse(view, use)))) return [];
  const apps = new Set<string>();
  for (const use of currentUses(view, volume, nodeId)) {
    // A global service's slot ends with a node's id. Its data belongs to that node.
    const serviceName = /^(.*)\.\d+$/.exec(use.Slot)?.[1];
    const app = stackOfUse(view, use);
    if (serviceName === undefined || app === undefined || !standbyOf(view, app)) continue;
    const labels = view.byName("service", serviceName)?.Spec.Labels;
    if (ownLabel(labels, VOLUMES_LABEL) !== "anywhere") apps.add(app);
  }
  return [...apps].sort();
}

/**
 * False for data on network storage, and for data that a person has given up. Also false for lost
 * data that no service mounts any more, which would hold up the copies of the app's other data.
 */
function isWorthCopying(view: View, volume: Volume, place: VolumePlace): boolean {
  if (place.Shared || place.Dismissed) return false;
  return !place.GoneAt || servicesMounting(view, volume.ID).length > 0;
}

/**
 * Whether a removed service of an app with a standby has left this data, and somebody has deleted
 * it. After `fleet down` no data is left over, because the next `up` needs all of it.
 */
export function isDeletedLeftover(view: View, name: string, nodeId: string): boolean {
  const place = placeOn(view.get("volume", name), nodeId);
  if (!place?.GoneAt || servicesMounting(view, name).length > 0) return false;
  const isUp = (app: string) =>
    [...view.all("service")].some(({ Spec }) => Spec.Labels?.[STACK_NAMESPACE] === app);
  return (place.Users ?? [])
    .some(({ Stack }) => Stack !== undefined && standbyOf(view, Stack) && isUp(Stack));
}

/** Whether the volume gets standby copies, by its own plan or by the standby of an app. */
export function isCopied(view: View, volume: Volume | undefined): boolean {
  if (!volume) return false;
  return volume.CopyPlan !== undefined ||
    volume.Places.some(({ NodeID }) => appsCovering(view, volume, NodeID).length > 0);
}

/**
 * The plans for the copies of a volume's data on a node. The times of a standby replace those of
 * the volume's own plan, but its further copies stay.
 */
export function copyPlansOn(view: View, volume: Volume | undefined, nodeId: string): CopyPlan[] {
  const own = volume?.CopyPlan;
  const standbys = appsCovering(view, volume, nodeId).map((app) => standbyOf(view, app)!);
  if (standbys.length === 0) return own ? [own] : [];
  const Count = Math.max(STANDBY_COUNT, own?.Count ?? 0);
  return standbys.map(({ EveryMs, IsEager, TakeOverMs }) => ({
    Count,
    EveryMs,
    TakeOverMs,
    ...(IsEager && { IsEager }),
  }));
}

/** For each app with a standby, the names of its data on the node. */
export function coveredDataOn(view: View, nodeId: string): string[][] {
  const uses = [...view.all("volume")].flatMap((volume) =>
    appsCovering(view, volume, nodeId).map((app) => ({ app, name: volume.ID }))
  );
  return [...Map.groupBy(uses, ({ app }) => app).values()]
    .map((usesOfApp) => usesOfApp.map(({ name }) => name));
}
