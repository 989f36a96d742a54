/** The settings with which a service could leave any seal, so that no clone can have it. */
import { devicesOf, isPrivileged } from "../../../model/access/host_access.ts";
import { settingAccesses } from "../../../model/access/setting_access.ts";
import { isDockerSocket } from "../../../model/containers/bind_settings.ts";
import type { ContainerSpec, Mount } from "../../../model/containers/container_spec.ts";
import { cleanPath } from "../../../model/data/data_names.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { hostSharing } from "../../../model/services/sharing.ts";
import { asBind } from "./own_mounts.ts";

/** Docker's default capabilities, and those that act only within a container's own namespaces. */
const HARMLESS_CAPABILITIES: ReadonlySet<string> = new Set([
  ...["AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD"],
  ...["NET_BIND_SERVICE", "NET_RAW", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT"],
  ...["IPC_LOCK", "NET_ADMIN", "NET_BROADCAST", "SYS_NICE", "SYS_PTRACE", "SYS_RESOURCE"],
]);
/** Settings that reach the host, besides those that need a switch of the cluster's policy. */
const HOST_SETTINGS: readonly string[] = ["annotations", "cgroup", "uts"];

/** A read-only mount protects neither a device nor a socket. These paths have some. */
const HOST_PATHS = /^\/(dev|proc|sys)(\/|$)|^\/(|run|var|var\/run|var\/lib)$|\.sock(et)?$/;
const HARMLESS_DEVICES = /^\/dev\/(null|zero|u?random)$|^\/dev\/shm(\/|$)/;

/**
 * Why a clone cannot have the service, such as "mounts the engine's socket". Undefined if it can.
 * The spec must have its networks by name.
 */
export function whyNotSealable({ TaskTemplate = {} }: ServiceSpec): string | undefined {
  const { ContainerSpec: container = {}, Networks = [] } = TaskTemplate;
  if (Networks.some(({ Target }) => Target === "host")) return "uses the host's network";
  return container.Mounts?.map(needOfMount).find(Boolean) ?? needOfContainer(container);
}

function needOfMount(given: Mount): string | undefined {
  const mount = asBind(given) ?? given;
  const { Type = "bind", Source = "" } = mount;
  if (["volume", "tmpfs", "image"].includes(Type)) return undefined;
  if (Type !== "bind") return `has a mount of the type ${Type}`;
  if (isDockerSocket(mount)) return "mounts the engine's socket";
  const path = cleanPath(Source);
  const isOfHost = HOST_PATHS.test(path) && !HARMLESS_DEVICES.test(path);
  return isOfHost ? `mounts the host's ${path}` : undefined;
}

function needOfContainer(container: ContainerSpec): string | undefined {
  if (isPrivileged(container)) return "is privileged";
  const [device] = devicesOf(container);
  if (device) return `uses the device ${device.host}`;
  const [share] = hostSharing(container);
  if (share) return `has ${share}`;
  const capability = container.CapabilityAdd?.map((name) => name.toUpperCase().replace(/^CAP_/, ""))
    .find((name) => !HARMLESS_CAPABILITIES.has(name));
  if (capability) return `has the capability ${capability}`;
  const access = settingAccesses(container)
    .find(({ key, setting }) => setting !== undefined || HOST_SETTINGS.includes(key));
  return access && `has ${access.what}`;
}
