/**
 * Finds the volumes and folders that a deployment's services have used, and that their nodes no
 * longer have. Such a deployment is refused until the person agrees to start without that data.
 */
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { waitsForData } from "@/src/core/data/waits/reasons.ts";
import { isLabelledAnywhere } from "@/src/core/data/location/task_data.ts";
import {
  getsNewContainers,
  type ObservedStack,
  type ServicePlan,
  withSpec,
} from "@/src/core/stack/plan/plan.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import type { VolumePlace } from "@/src/model/data/volume.ts";
import { dataTitle, isFolder, isScratch } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Way } from "@/src/model/tasks/wait.ts";
import type { LostData } from "../../request/lost_data.model.ts";
import { withMounts } from "./mounts.ts";
import type { NeededMount } from "./needed_data.ts";
import { isBeingRestored, reservedMove } from "@/src/core/data/jobs/reservation.ts";
import { forced } from "@/src/model/services/service.ts";
import { backupLookups } from "@/src/features/volumes/inventory/core/backup_lookups.ts";

export interface Loss extends LostData {
  readonly nodeId: string;
  /** The names of the services that need the data. */
  readonly services: readonly string[];
}

/** A task's need for data that is gone from `place`. */
interface UnmetNeed extends NeededMount {
  readonly place: VolumePlace;
}

/**
 * One entry for each lost volume or folder and node. A "need" is one volume or folder that one task
 * would mount, with the places at which the task would find it.
 */
export function lostData(view: View, needs: readonly NeededMount[], nowMs: number): Loss[] {
  const unmet = needs.filter((need) => isLost(view, need))
    .flatMap((need) => need.places.map((place) => ({ ...need, place })));
  const byPlace = Map.groupBy(unmet, ({ name, place }) => `${place.NodeID} ${name}`);
  return [...byPlace.values()].map((samePlace) => lossOf(view, samePlace, nowMs));
}

function isLost(view: View, { name, target, task, places }: NeededMount): boolean {
  // `Adopting` means that a standby copy is replacing the data right now.
  const isGone = places.length > 0 && places.every(({ GoneAt, Adopting }) => GoneAt && !Adopting);
  if (!isGone) return false;
  // A move or a restore brings the data by itself.
  const volume = view.get("volume", name);
  if (reservedMove(volume) || isBeingRestored(volume)) return false;
  // Nothing is lost if a label lets the service start without its data, or the mount is a cache.
  return !isLabelledAnywhere(view, task) && !isScratch({ target });
}

/** Describes the loss of one volume or folder on one node. All `needs` are for that data. */
function lossOf(view: View, needs: readonly UnmetNeed[], nowMs: number): Loss {
  const { name, task, place } = needs[0]!;
  const nodeId = place.NodeID;
  const node = nameOfPlace(view, place);
  const services = [...new Set(needs.map((need) => need.task.ServiceAnnotations?.Name ?? ""))];
  // Of the advice that a task would get while it waits for this data, only recoveries are kept.
  const { Ways = [] } = waitsForData(view, task, { name, nodeId, refusal: "" }, nowMs);
  const waysBack = Ways.filter((way) => bringsBack(view, way, name)).map(({ Text }) => Text);
  return {
    Name: name,
    Node: node,
    IsOther: place.Other === true,
    nodeId,
    services,
    Problem: `${dataTitle(name)} of ${services.join(", ")} on ${node} ${stateText(place)}`,
    Ways: [mountAdvice(name, place), ...waysBack],
  };
}

function stateText({ Unmounted, DiskFailed, Other }: VolumePlace): string {
  if (DiskFailed) return "is on a disk that has failed";
  if (Unmounted) return `is missing, because ${Unmounted} is not mounted`;
  return Other === true ? "has other content than before" : "is missing or empty";
}

function mountAdvice(name: string, { Unmounted }: VolumePlace): string {
  if (Unmounted) return "mount it and deploy again";
  if (isFolder(name)) return "mount its disk or put the folder back, and deploy again";
  return "if its disk is not mounted, mount it and deploy again";
}

/**
 * Whether a way out, which is one piece of advice for a waiting task, brings the data `name` back.
 * The advice covers all lost data of the task, and a backup may have only a part of that.
 */
function bringsBack(view: View, way: Way, name: string): boolean {
  if (way.Kind === "backup") return (way.Names ?? []).includes(name);
  // `Stack` is set if the way restores a backup of that whole stack.
  if (way.Stack !== undefined) return !backupLookups(view)?.lacks(view, way.Stack, name);
  // A risky way gives the data up, or shares it.
  return !way.Risky;
}

/**
 * Applies the person's consent to start without the data `losses`. The nodes may then create the
 * missing folders, and tasks that still run on the lost data are replaced.
 */
export function startingEmpty(
  service: ServicePlan,
  losses: readonly Loss[],
  observed: ObservedStack,
): ServicePlan {
  const ownLosses = losses.filter(({ services }) => services.includes(service.name));
  if (ownLosses.length === 0) return service;
  const spec = withMounts(service.spec, (mount) => creatingIfLost(mount, ownLosses));
  const planned = withSpec(service, spec, observed);
  // `forced` changes the spec as `service update --force` does, which replaces all tasks.
  return getsNewContainers(planned) ? planned : withSpec(service, forced(spec), observed);
}

/** Lets the node create the source of a bind mount, if that is a missing folder or inside one. */
function creatingIfLost(mount: Mount, losses: readonly Loss[]): Mount {
  if (mount.Type !== "bind") return mount;
  const source = `${mount.Source ?? ""}/`;
  const isMissing = losses.some(({ Name, IsOther }) => !IsOther && source.startsWith(`${Name}/`));
  if (!isMissing) return mount;
  return { ...mount, BindOptions: { ...mount.BindOptions, CreateMountpoint: true } };
}
