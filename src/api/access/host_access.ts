import { devicesOf, isPrivileged } from "../../model/host_access.ts";
import type { Mount } from "../../model/container_spec.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import type { View } from "../../model/view.ts";

/** Log drivers that write only to the engine's own files or to the journal. */
const LOG_DRIVERS = new Set(["", "json-file", "local", "journald", "none"]);

/**
 * Checks whether a service has access to its hosts, which would let the service's author become
 * root on them. If so, returns a description of the setting that grants the access, for use in
 * error messages. Otherwise returns undefined.
 */
export function hostAccessOf(view: View, spec: ServiceSpec): string | undefined {
  const { ContainerSpec: container = {}, LogDriver, Runtime = "", Networks = [] } =
    spec.TaskTemplate ?? {};
  if (!["", "container"].includes(Runtime)) return `the runtime ${Runtime}`;
  for (const mount of container.Mounts ?? []) {
    const found = ofMount(mount);
    if (found !== undefined) return found;
  }
  if (isPrivileged(container)) return "privileges";
  const [device] = devicesOf(container);
  if (device) return `the device ${device.host}`;
  const [capability] = container.CapabilityAdd ?? [];
  if (capability !== undefined) return `the capability ${capability}`;
  const { CredentialSpec, SELinuxContext, Seccomp, AppArmor } = container.Privileges ?? {};
  if (CredentialSpec) return "credentials of its hosts";
  if (SELinuxContext) return "its own SELinux context";
  if (Seccomp?.Mode && Seccomp.Mode !== "default") return "its own seccomp profile";
  if (AppArmor?.Mode && AppArmor.Mode !== "default") return "no AppArmor profile";
  for (const { Target = "" } of [...Networks, ...spec.Networks ?? []]) {
    const network = view.get("network", Target) ?? view.byName("network", Target);
    if ((network?.Spec.Name ?? Target) === "host") return "the network of its hosts";
  }
  const { Name: driver = "", Options = {} } = LogDriver ?? {};
  // Log drivers outside `LOG_DRIVERS` can write to a socket or read a file on the host, so a path
  // in any of their options counts as host access.
  const isInside = (text: string) => !/^\/|^unix/i.test(text.trim());
  if (!LOG_DRIVERS.has(driver) && !Object.values(Options).every(isInside)) {
    return `files of its hosts in the options of the log driver ${driver}`;
  }
  return undefined;
}

/**
 * Describes how a mount gives access to the host; undefined if it does not. Even a volume can give
 * access: the `device` option of the `local` driver can mount any folder of the host.
 */
function ofMount({ Type = "bind", Source = "", VolumeOptions }: Mount): string | undefined {
  if (Type === "tmpfs" || Type === "image") return undefined;
  if (Type !== "volume") return `the host's ${Source}`;
  const { Name: driver = "", Options = {} } = VolumeOptions?.DriverConfig ?? {};
  if (driver !== "" && driver !== "local") return `the volume driver ${driver}`;
  return Object.keys(Options).length > 0 ? "options of the volume driver local" : undefined;
}
