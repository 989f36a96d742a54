/**
 * Compares a stack's mounts under fleet with those under Docker Compose, for `fleet eject`. It
 * refuses compose files that would give a service other data than it has now.
 */
import { MAX_RECORDED_SLOT } from "@/src/core/data/location/uses.ts";
import {
  keptVolumes,
  mountsOf,
  pathOf,
  volumeKey,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import { replicaVolume } from "@/src/model/data/replica_volumes.ts";
import { cleanPath, dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { isVolumeName } from "@/src/model/data/volume.ts";
import { listedVolumes } from "../../records/core/data_entries.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { type Leaving, refuseEject } from "./leaving_stack.ts";

/** One service's mount of a volume or folder. */
export interface Use {
  readonly service: string;
  /** The path in the container. */
  readonly target: string;
  /** The source of the mount that `fleet up` would make. */
  readonly sourceUnderFleet: string;
  /** The volume's name or the folder's path, under which fleet has recorded the data. */
  readonly recordedName: string;
  /** The name or path at which Compose expects the data. */
  readonly nameUnderCompose: string;
  readonly isAnonymous: boolean;
  /** The number of the container that gets the data. Only anonymous volumes have others than 1. */
  readonly number: number;
}

/** Pairs each mount that `fleet up` would make with the mount that Compose would make. */
export function usesOf(view: View, leaving: Leaving): Use[] {
  const { mounts, request } = leaving;
  const uses: Use[] = [];
  for (const [service, sourceByTarget] of Object.entries(mounts)) {
    for (const [target, source] of Object.entries(sourceByTarget)) {
      const inFile = request.Mounts.find((mount) =>
        mount.Service === service && mount.Target === target
      );
      // `inFile` is missing for an anonymous volume, which the file does not spell out. An empty
      // `Name` marks a mount without data, such as a socket.
      const isData = inFile ? inFile.Name !== "" : isVolumeName(source);
      if (!isData) continue;
      const nameUnderCompose = inFile?.Name ?? source;
      // Only a folder of the project (`Path`) can be at another path under fleet than under
      // Compose.
      const recordedName = inFile?.Path === undefined ? nameUnderCompose : cleanPath(source);
      uses.push({
        service,
        target,
        sourceUnderFleet: source,
        recordedName,
        nameUnderCompose,
        isAnonymous: !inFile,
        number: 1,
      });
    }
  }
  return uses.flatMap((use) => use.isAnonymous ? usesOfContainers(view, leaving, use) : use);
}

/** Gives each of Compose's containers the anonymous volume of the replica with its number. */
function usesOfContainers(view: View, { stack, nodeId, request }: Leaving, use: Use): Use[] {
  const { service, target, recordedName: first } = use;
  const spec = view.byName("service", service)?.Spec;
  const kept = spec
    ? keptVolumes(spec)
    : listedVolumes(view.get("stack", stack)?.Data ?? [], service);
  const withName = (number: number, name: string): Use => (
    { ...use, number, recordedName: name, nameUnderCompose: name }
  );
  // Of a global service, Compose gets the volume of its own node.
  const uses = [withName(1, kept[volumeKey(nodeId, target)] ?? first)];
  const count = Math.min(request.Replicas[service] ?? 1, MAX_RECORDED_SLOT);
  for (let number = 2; number <= count; number++) {
    const name = kept[volumeKey(number, target)] ?? replicaVolume(first, number);
    if (view.get("volume", name)) uses.push(withName(number, name));
  }
  return uses;
}

/** Refuses files that mean other services or data than the stack has used last. */
export function checkSameProject(view: View, leaving: Leaving, uses: readonly Use[]): void {
  const { stack, request } = leaving;
  for (const { Spec: { Name = "" } } of servicesOf(view, stack)) {
    if (Object.hasOwn(request.Replicas, Name)) continue;
    const advice = `add its --profile or file, or run "fleet service rm ${Name}"`;
    refuseEject(stack, `its service ${Name} is not in these files: ${advice}`);
  }
  for (const use of uses) checkSameData(view, leaving, use);
}

function checkSameData(view: View, leaving: Leaving, use: Use): void {
  const { stack } = leaving;
  const { service, target } = use;
  const last = lastSource(view, stack, use);
  if (!last && use.isAnonymous && view.byName("service", service)) {
    refuseEject(
      stack,
      `${service} gets a new volume at ${target} for each task: copy what you need from there, and run "fleet down" first`,
    );
  }
  if (!last || last === use.sourceUnderFleet) return;
  if (wasRenamedWithProject(view, leaving, last)) return;
  const title = dataTitle(last);
  refuseEject(
    stack,
    `${service} has ${title} at ${target}, and would get ${use.nameUnderCompose}: use the files that you deployed last, or run "fleet up" with these first`,
  );
}

/**
 * The source that the service has last mounted at this path. After `fleet down`, the stack's record
 * tells it for the project's folders. Undefined if it is unknown.
 */
function lastSource(
  view: View,
  stack: string,
  { service, target, nameUnderCompose }: Use,
): string | undefined {
  const spec = view.byName("service", service)?.Spec;
  if (spec) return mountsOf(spec).find((mount) => pathOf(mount) === target)?.Source;
  if (!isFolder(nameUnderCompose)) return undefined;
  return view.get("stack", stack)?.Data
    .find((entry) => entry.Service === service && entry.Target === target && entry.Path)?.Source;
}

/** Whether the project's folder on this node was renamed, with this data inside. */
function wasRenamedWithProject(view: View, { nodeId, request }: Leaving, source: string): boolean {
  const places = view.get("volume", source)?.Places ?? [];
  const isGone = request.Deploy.Folder?.Gone?.includes(source) ?? false;
  return isGone && places.every(({ NodeID }) => NodeID === nodeId);
}
