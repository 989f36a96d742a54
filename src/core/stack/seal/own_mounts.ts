/**
 * The mounts of a clone. It writes only to volumes and folders of its own. It may read the
 * original's data that nothing in the app writes to, such as a library of films.
 */
import { filterValues } from "../../../base/records.ts";
import type { ContainerSpec, Mount } from "../../../model/containers/container_spec.ts";
import { cleanPath, isDataName, isFolder, isInside } from "../../../model/data/data_names.ts";
import { packedMounts } from "../../../model/project_files/packed_files.ts";
import { type Clone, isCopied, ownDataName } from "../../../model/stacks/clone.ts";
import { UNNAMED_LABEL } from "../../../model/stacks/compose_labels.ts";
import { STACK_LABEL } from "../naming.ts";

/**
 * Ends the name of a volume that shows a network share. An engine keeps a volume's options, so a
 * later writable mount under the same name would write to the share.
 */
export const NETWORK_SHARE_SUFFIX = ".read-only";

/** Programs exchange sockets here, or leave files that no clone needs. A clone gets empty ones. */
const MEETING_PLACES =
  /^\/(run(?!\/media\/)|var\/run|var\/lock|dev\/shm|tmp\/\.X11-unix)(\/|$)|^\/(var\/)?tmp$/;
export const isMeetingPlace = (source: string): boolean =>
  isFolder(source) && MEETING_PLACES.test(cleanPath(source));

/** Templates that begin with the name of the stack. */
const OWN_TEMPLATE = /^\{\{ *\.(Service|Task)\.Name *\}\}/;

/** A volume with the options `o=bind` and `device=PATH`, as the bind mount that it stands for. */
export function asBind({ VolumeOptions, ...mount }: Mount): Mount | undefined {
  const { o = "", device = "" } = VolumeOptions?.DriverConfig?.Options ?? {};
  if (mount.Type !== "volume" || !/(^|,)r?bind(,|$)/.test(o) || !isFolder(device)) return undefined;
  return { ...mount, Type: "bind", Source: cleanPath(`${device}/${VolumeOptions?.Subpath ?? ""}`) };
}

/** Whether a volume has a driver or options that lead to storage outside the volume. */
export function isNetworkShare({ VolumeOptions }: Mount): boolean {
  const { Name = "", Options = {} } = VolumeOptions?.DriverConfig ?? {};
  if (Name !== "" && Name !== "local") return true;
  return Object.keys(Options).length > 0 && Options["type"] !== "tmpfs";
}

/** The mounts that the container can write to, or that its node fills with the project's files. */
export function writtenMounts(container: ContainerSpec = {}): Mount[] {
  const filled = packedMounts(container);
  return (container.Mounts ?? []).map((mount) => asBind(mount) ?? mount)
    .filter(({ Type = "bind", Source }) => Source && (Type === "bind" || Type === "volume"))
    .filter(({ ReadOnly, Target = "" }) => !ReadOnly || filled.has(cleanPath(Target)));
}

export const isOwnData = (clone: Clone, source: string): boolean =>
  OWN_TEMPLATE.test(source) || ownDataName(clone, source) === source;

/** @param written the sources of the {@link writtenMounts} of all of the stack's services */
export function ownMount(clone: Clone, given: Mount, written: readonly string[]): Mount {
  const mount = asBind(given) ?? given;
  const { Type = "bind", Source = "" } = mount;
  const source = isFolder(Source) ? cleanPath(Source) : Source;
  const isWritten = written.some((other) => other === source || isInside(source, other));
  const needsOwn = isWritten || isCopied(clone, source) || clone.IsProof === true;
  if (Type === "bind") return ownBind(clone, { ...mount, Source: source }, needsOwn);
  return Type === "volume" ? ownVolume(clone, mount, needsOwn) : mount;
}

function ownBind(clone: Clone, given: Mount, needsOwn: boolean): Mount {
  // Mounts must not spread to the host, and those below a read-only one must not stay writable.
  const { BindOptions: { Propagation: _, ReadOnlyNonRecursive: __, ...options } = {}, ...mount } =
    given;
  const path = mount.Source!;
  const withOptions = Object.keys(options).length > 0 ? { ...mount, BindOptions: options } : mount;
  if (isOwnData(clone, path)) return withOptions;
  const isLog = path === "/var/log" && !mount.ReadOnly;
  const getsOwn = isDataName(path) ? needsOwn : isMeetingPlace(path) || isLog;
  if (!getsOwn) return { ...withOptions, ReadOnly: true };
  const BindOptions = { ...options, CreateMountpoint: true };
  return { ...mount, Source: ownDataName(clone, path), BindOptions };
}

function ownVolume(clone: Clone, mount: Mount, needsOwn: boolean): Mount {
  const { Source = "", VolumeOptions: { DriverConfig, Labels = {}, ...options } = {} } = mount;
  const kept = DriverConfig && !isNetworkShare(mount) ? { DriverConfig } : {};
  if (Source === "") {
    if (!isNetworkShare(mount)) return mount;
    return { ...mount, VolumeOptions: { ...options, Labels } };
  }
  const name = isOwnData(clone, Source) ? Source : ownDataName(clone, Source);
  const isOfStack = Source.startsWith(`${clone.Of}_`) || name === Source;
  const ownLabels = { ...volumeLabels(Labels), [STACK_LABEL]: clone.Name };
  if (needsOwn || (isOfStack && !isNetworkShare(mount))) {
    return { ...mount, Source: name, VolumeOptions: { ...options, ...kept, Labels: ownLabels } };
  }
  // Without `NoCopy`, the engine fills an empty volume from the image, also for a read-only mount.
  const unfilled = { ...options, NoCopy: true };
  // The clone's label would let `stack rm --volumes` remove the original's volume.
  if (!isNetworkShare(mount)) return { ...mount, VolumeOptions: unfilled };
  return {
    ...mount,
    Source: name.endsWith(NETWORK_SHARE_SUFFIX) ? name : name + NETWORK_SHARE_SUFFIX,
    VolumeOptions: { ...unfilled, DriverConfig: DriverConfig!, Labels: ownLabels },
  };
}

/** Backup tools choose volumes by their labels, and one label names other replicas' volumes. */
const volumeLabels = (labels: Readonly<Record<string, string>>): Record<string, string> =>
  filterValues(labels, (_, name) => name === UNNAMED_LABEL);
