/** Checks whether a person who is no administrator may restore a volume or folder of a stack. */
import { stackOfUse } from "@/src/core/data/location/current_data.ts";
import { refusal } from "@/src/core/access/changes.ts";
import { deployersReachHosts } from "@/src/core/access/host_access.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { coversStack, type Person } from "@/src/model/access/person.ts";
import { isOfOtherProject } from "@/src/model/data/plain_volumes.ts";
import { dataTitle, isFolder, writtenSources } from "@/src/model/data/task_data.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import {
  othersMounting,
  servicesOf,
  stackOf,
} from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { VolumePlace } from "@/src/model/data/volume.ts";

/**
 * Checks that a restricted person may replace the volume or folder `name`. Such a person must not
 * replace what other people's stacks use or have used, nor a folder of the host.
 * @throws FleetError forbidden
 */
export function checkOwnData(
  view: View,
  person: Person,
  stack: string,
  name: string,
  verb: "restore" | "copy" = "restore",
): void {
  const places = view.get("volume", name)?.Places ?? [];
  const isUsedByOthers =
    stacksUsing(view, stack, name, places).some((user) => !coversStack(person, user)) ||
    places.some((place) => isOfOtherProject(place, stack));
  if (isUsedByOthers) {
    throw refusal(person, `${verb} ${dataTitle(name)}, which others use: ask an administrator`);
  }
  const isHostFolder = isFolder(name) && !isInStackFolder(stack, name, places);
  // The cluster's policy can give deployers access to the hosts.
  if (isHostFolder && !deployersReachHosts(view, person)) {
    throw refusal(person, `${verb} ${dataTitle(name)} of a host: ask an administrator`);
  }
}

/**
 * The stacks of the services that use or have used the data. If `stack` writes to the data, other
 * services that only read it do not count, because they see whatever the stack writes anyway.
 */
function stacksUsing(view: View, stack: string, name: string, places: readonly VolumePlace[]) {
  const writes = (service: Service) => writtenSources(service.Spec.TaskTemplate).includes(name);
  const others = othersMounting(view, stack, name);
  const stackWrites = servicesOf(view, stack).some(writes);
  const ignored = stackWrites ? others.filter((service) => !writes(service)) : [];
  const presentStacks = others.filter((service) => !ignored.includes(service)).map(stackOf);
  const recordedStacks = places
    .flatMap((place) => place.Users ?? [])
    .filter((user) => !ignored.some((reader) => reader.Spec.Name === serviceOfSlot(user.Slot)))
    .map((user) => stackOfUse(view, user) ?? "");
  return [...presentStacks, ...recordedStacks];
}

/** Whether the folder `name` lies in the stack's own folder, and no link leads it out of there. */
function isInStackFolder(stack: string, name: string, places: readonly VolumePlace[]): boolean {
  const stackFolder = `${STACKS_FOLDER}/${stack}/`;
  if (!name.startsWith(stackFolder)) return false;
  // `Path` is the real path on a node. The folder of all stacks may be a link itself.
  const belowStacksFolder = name.slice(STACKS_FOLDER.length);
  return places.every(({ Path }) =>
    !Path || Path.startsWith(stackFolder) || Path.endsWith(belowStacksFolder)
  );
}
