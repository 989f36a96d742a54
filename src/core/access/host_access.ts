import { devicesOf, isPrivileged } from "../../model/access/host_access.ts";
import type { ContainerSpec, Mount } from "../../model/containers/container_spec.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { trimmed } from "../../model/services/significant_spec.ts";
import { hostSharing } from "../../model/services/sharing.ts";
import { matesOf } from "../../model/services/sharing_group.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { settingAccesses } from "../../model/access/setting_access.ts";
import { isNodeNetwork } from "../../model/networks/node_networks.ts";
import { perObject } from "../../base/per_object.ts";
import { isSharedNetwork } from "../../model/networks/shared_networks.ts";
import type { Person } from "../../model/access/person.ts";

/** Log drivers that write only to the engine's own files or to the journal. */
const LOG_DRIVERS = new Set(["", "json-file", "local", "journald", "none"]);
/** Log options that name no file and no address, whatever the engine's default driver is. */
const LOG_OPTION = /^(max-(size|file|buffer-size)|compress|mode|tag|(labels|env)(-regex)?)$/;

/** The `ulimit` `nice` that stands for the usual priority. */
const NICE_OF_ALL = 20;

/** A setting that reaches the host. */
interface HostAccess {
  /** The description for error messages. */
  readonly what: string;
  /** The parts of the setting that the description leaves out. */
  readonly detail?: unknown;
  /** Set if the service's program cannot become root by it, as if only the engine uses it. */
  readonly isEngines?: boolean;
}

/** The policy does not cover an account with `--hide-others`, which could read all apps on a host. */
export const deployersReachHosts = (view: View, person?: Person): boolean =>
  !person?.keptFromHosts && clusterOf(view)?.Policy?.HostAccess === "deployers";

/** Describes a setting that lets the service's program become root on its hosts, if there is any. */
export function hostAccessOf(view: View, spec: ServiceSpec): string | undefined {
  return accessesOf(view, spec).find(({ isEngines }) => !isEngines)?.what;
}

/** Describes all access to the host that `spec` has and `before` lacks, if there is any. */
export function addedHostAccess(
  view: View,
  spec: ServiceSpec,
  before: ServiceSpec = {},
): string | undefined {
  const text = (access: HostAccess) => JSON.stringify(trimmed(access));
  const had = new Set(accessesOf(view, before).map(text));
  const added = accessesOf(view, spec).filter((access) => !had.has(text(access)));
  return [...new Set(added.map(({ what }) => what))].join(", ") || undefined;
}

/** Services that share namespaces or volumes can control each other, so each has the access of all. */
function* accessesOf(view: View, spec: ServiceSpec): Generator<HostAccess, undefined> {
  yield* ownAccesses(view, spec);
  for (const { ID, Spec } of matesOf(view, spec)) {
    // During an update, a task can have access that its service has given up.
    const tasks = [...view.tasksOfService(ID)].filter(({ Status }) => !isTerminal(Status.State));
    for (
      const TaskTemplate of new Set([
        Spec.TaskTemplate ?? {},
        ...tasks.map((one) => one.Spec),
      ])
    ) {
      for (const access of ownAccesses(view, { TaskTemplate })) {
        if (!access.isEngines) yield { ...access, what: `${access.what} through ${Spec.Name}` };
      }
    }
  }
}

function* ownAccesses(view: View, spec: ServiceSpec): Generator<HostAccess, undefined> {
  const { ContainerSpec = {}, LogDriver, Runtime = "", Networks = [], NetworkAttachmentSpec } =
    spec.TaskTemplate ?? {};
  if (!["", "container"].includes(Runtime)) yield { what: `the runtime ${Runtime}` };
  if (NetworkAttachmentSpec) {
    yield { what: "a container of its hosts", detail: NetworkAttachmentSpec };
  }
  yield* containerAccesses(ContainerSpec);
  for (const { Target = "" } of [...Networks, ...spec.Networks ?? []]) {
    const network = (view.get("network", Target) ?? view.byName("network", Target))?.Spec;
    // A shared network has the owner's containers, as the local one had.
    if (network && (isNodeNetwork(network) || isSharedNetwork(network))) {
      yield { what: `its hosts' network ${network.Name}` };
    }
    if ([network?.Name ?? Target, network?.Driver?.Name].includes("host")) {
      yield { what: "the network of its hosts" };
    }
  }
  const { Name: driver = "", Options = {} } = LogDriver ?? {};
  const others = Object.entries(Options).filter(([key]) => !LOG_OPTION.test(key)).sort();
  if (LOG_DRIVERS.has(driver) && others.length === 0) return;
  // The engine opens a driver's files and addresses on the host. Many default to its loopback.
  const hasFiles = others.some(([, value]) => /^\/|^unix/i.test(value.trim()));
  const name = `the log driver ${driver || "of the engine"}`;
  yield {
    what: `${hasFiles ? "files" : "the network"} of its hosts through ${name}`,
    detail: others,
    isEngines: !hasFiles,
  };
}

const containerAccesses = perObject((container: ContainerSpec) => [...ofContainer(container)]);

function* ofContainer(container: ContainerSpec): Generator<HostAccess, undefined> {
  for (const mount of container.Mounts ?? []) {
    const what = ofMount(mount);
    if (what !== undefined) yield { what, detail: mount };
  }
  for (const what of hostSharing(container)) yield { what };
  if (isPrivileged(container)) yield { what: "privileges" };
  for (const detail of devicesOf(container)) yield { what: `the device ${detail.host}`, detail };
  yield* settingAccesses(container);
  for (const name of container.CapabilityAdd ?? []) yield { what: `the capability ${name}` };
  // These give no root, but they let a program starve or outlive the engine and the agent.
  for (const detail of container.Ulimits ?? []) {
    const { Name, Hard = 0, Soft = 0 } = detail;
    const free = Name === "rtprio" ? 0 : Name === "nice" ? NICE_OF_ALL : Infinity;
    const isHigher = [Hard, Soft].some((limit) => (limit < 0 ? Infinity : limit) > free);
    if (isHigher) {
      yield {
        what: `a priority above its hosts' programs (ulimit ${Name})`,
        detail,
        isEngines: true,
      };
    }
  }
  const { OomScoreAdj: detail = 0 } = container;
  if (detail < 0) {
    yield { what: "memory before its hosts' programs (oom_score_adj)", detail, isEngines: true };
  }
  const { CredentialSpec, SELinuxContext, Seccomp, AppArmor } = container.Privileges ?? {};
  if (CredentialSpec) yield { what: "credentials of its hosts", detail: CredentialSpec };
  if (SELinuxContext) yield { what: "its own SELinux context", detail: SELinuxContext };
  if (Seccomp?.Mode && Seccomp.Mode !== "default") {
    yield { what: "its own seccomp profile", detail: Seccomp };
  }
  if (AppArmor?.Mode && AppArmor.Mode !== "default") yield { what: "no AppArmor profile" };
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
