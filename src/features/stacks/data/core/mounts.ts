/**
 * Makes each service of a deployment's plan mount the data that the stack has now: its anonymous
 * volumes under their lasting names, and its folders at their present paths.
 */
import { withOwnersVolumes } from "@/src/core/stack/convert/owners_volumes.ts";
import { getsNewContainers, type ServicePlan, withSpec } from "@/src/core/stack/plan/plan.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import {
  FOLDERS_LABEL,
  labelEntries,
  STACKS_FOLDER,
} from "@/src/model/containers/bind_settings.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import type { StackData } from "../../records/model/stack.ts";
import { type VolumeNaming, withNamedVolumes } from "./anonymous_volumes.ts";
import { movedFolders } from "../../records/core/data_entries.ts";

interface Options extends VolumeNaming {
  /** The services as the file has them. */
  readonly declared: readonly ServiceSpec[];
  /** Whether a client has read the project's folder. False for an edit or a rollback. */
  readonly fromFiles: boolean;
}

/** The services, with the stack's present volumes and folders as the sources of their mounts. */
export function withData(
  view: View,
  services: readonly ServicePlan[],
  options: Options,
): ServicePlan[] {
  const { observed, declared, fromFiles } = options;
  const named = services.map((service) => withNamedVolumes(service, options));
  // A service with `volumes_from` gets the volumes that were just named for the other service.
  return withOwnersVolumes(named, declared).map((spec, index) => {
    const service = services[index]!;
    // `withSpec` gives the service's plan another spec, and computes its changes again.
    if (fromFiles) return withSpec(service, spec, observed);
    return withUncheckedFolders(view, service, spec, options);
  });
}

/** No client has checked the folders of an edit or a rollback, so the stored paths may be old. */
function withUncheckedFolders(
  view: View,
  service: ServicePlan,
  spec: ServiceSpec,
  { observed, data }: Options,
): ServicePlan {
  const planned = withSpec(service, withPresentFolders(spec, data), observed);
  if (!getsNewContainers(planned)) return planned;
  return withSpec(planned, withoutCreatingUsedFolders(view, planned.spec), observed);
}

/** Applies `change` to each mount of the spec. */
export function withMounts(spec: ServiceSpec, change: (mount: Mount) => Mount): ServiceSpec {
  if (mountsOf(spec).length === 0) return spec;
  const task = spec.TaskTemplate;
  const ContainerSpec = { ...task?.ContainerSpec, Mounts: mountsOf(spec).map(change) };
  return { ...spec, TaskTemplate: { ...task, ContainerSpec } };
}

/**
 * Replaces the old paths of moved folders with their present paths. A stored compose file can have
 * absolute paths, which are wrong once the project's folder is renamed.
 */
function withPresentFolders(spec: ServiceSpec, data: readonly StackData[]): ServiceSpec {
  const moved = movedFolders(spec, data);
  if (moved.size === 0) return spec;
  // The label names the node of each folder, so its keys are paths too.
  const folderNodes = [...labelEntries(spec.Labels, FOLDERS_LABEL) ?? []]
    .map(([source, node]) => [moved.get(source) ?? source, node]).sort();
  const Labels = { ...spec.Labels };
  if (folderNodes.length > 0) {
    Labels[FOLDERS_LABEL] = JSON.stringify(Object.fromEntries(folderNodes));
  }
  return withMounts({ ...spec, Labels }, (mount) => {
    const Source = moved.get(mount.Source ?? "");
    return Source === undefined ? mount : { ...mount, Source };
  });
}

/**
 * Turns off the creation of a missing folder if tasks have used that folder before. Such a folder
 * has gone elsewhere, and a new one would let the service start without its data.
 */
function withoutCreatingUsedFolders(view: View, spec: ServiceSpec): ServiceSpec {
  return withMounts(spec, (mount) => {
    const { BindOptions = {}, ...withoutOptions } = mount;
    const { CreateMountpoint, ...otherOptions } = BindOptions;
    const source = mount.Source ?? "";
    // fleet itself provides these folders, for a project whose own folder is on no node.
    const isFleetsFolder = source.startsWith(`${STACKS_FOLDER}/`);
    if (!CreateMountpoint || isFleetsFolder) return mount;
    const wasUsed = view.get("volume", source) !== undefined;
    if (!wasUsed) return mount;
    if (Object.keys(otherOptions).length === 0) return withoutOptions;
    return { ...withoutOptions, BindOptions: otherOptions };
  });
}
