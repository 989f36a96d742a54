import { FleetError } from "../../base/errors.ts";
import { runsArchitecture, usualArchitecture } from "../../model/nodes/architecture.ts";
import { type DeviceRequest, settingsOf } from "../../model/containers/container_settings.ts";
import { type Equipment, isListedDevice } from "../../model/nodes/equipment.ts";
import { devicesOf, isPrivileged } from "../../model/access/host_access.ts";
import type { Node, NodeDescription } from "../../model/nodes/node.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";

/** A device, runtime or platform without which a task cannot start. Tasks share devices. */
export interface EquipmentNeed {
  /** For messages, such as `the device /dev/dri`. */
  readonly what: string;
  isMet(node: NodeDescription): boolean;
}

export function equipmentNeeds(view: View, task: Task): EquipmentNeed[] {
  const { device_requests = [], runtime, platform } = settingsOf(task.Spec.ContainerSpec);
  return [
    ...pathNeeds(view, task),
    ...device_requests.flatMap(requestNeeds),
    // A name with a dot is a shim of containerd, which the engine finds without listing it.
    ...(runtime && !runtime.includes(".") ? [listed("Runtimes", "runtime", runtime)] : []),
    ...(platform ? [platformNeed(platform)] : []),
  ];
}

const listed = (list: keyof Equipment, kind: string, name: string): EquipmentNeed => ({
  what: `the ${kind} ${name}`,
  isMet: ({ Equipment }) => Equipment?.[list]?.includes(name) ?? true,
});

function pathNeeds(view: View, task: Task): EquipmentNeed[] {
  const container = task.Spec.ContainerSpec ?? {};
  try {
    const paths = devicesOf(container).map(({ host }) => host.replace(/\/$/, "")).filter(
      isListedDevice,
    );
    const needs = paths.map((path) => listed("Paths", "device", path));
    if (needs.length === 0 || !isPrivileged(container)) return needs;
    // A privileged container starts without its devices, and published files list alternatives.
    const hasAny = ({ Description }: Node): boolean =>
      paths.some((path) => Description?.Equipment?.Paths?.includes(path));
    if (task.NodeID !== undefined || ![...view.all("node")].some(hasAny)) return [];
    return [{
      what: `the device ${paths.join(" or ")}`,
      isMet: (node) => needs.some(({ isMet }) => isMet(node)),
    }];
  } catch (error) {
    // A stored label that nobody has checked can be invalid, and nodes ignore it.
    if (error instanceof FleetError) return [];
    throw error;
  }
}

function requestNeeds(
  { driver = "", count = 0, device_ids = [], capabilities = [] }: DeviceRequest,
): EquipmentNeed[] {
  if (driver === "cdi") return device_ids.map((name) => listed("CDI", "device", name));
  const isGpu = driver === "" ? capabilities.includes("gpu") : ["nvidia", "amd"].includes(driver);
  if (!isGpu) return [];
  const wanted = Math.max(1, count);
  return [{
    what: `${wanted === 1 ? "a GPU" : `${wanted} GPUs`}${driver && ` of ${driver}`}`,
    isMet: ({ Equipment = {} }) => gpuCount(Equipment, driver) >= wanted,
  }];
}

/** Infinity stands for a number that only the engine knows. */
function gpuCount({ Paths, CDI = [], Runtimes = [] }: Equipment, driver: string): number {
  if (!Paths) return Infinity;
  const cards = Paths.filter((path) => /^\/dev\/nvidia\d+$/.test(path)).length;
  if (cards > 0 && driver !== "amd") return cards;
  // NVIDIA's files in /dev can appear as late as the first use, and Jetson and WSL have others.
  const isSetUp = (vendor: string): boolean =>
    Runtimes.includes(vendor) || CDI.some((name) => name.startsWith(`${vendor}.com/gpu=`));
  return (driver ? [driver] : ["nvidia", "amd"]).some(isSetUp) ? Infinity : 0;
}

function platformNeed(platform: string): EquipmentNeed {
  const wanted = usualArchitecture(platform.split("/")[1]);
  return {
    what: `the platform ${platform}`,
    isMet: ({ Platform, Equipment }) =>
      runsArchitecture(Platform?.Architecture, wanted) || !!Equipment?.Emulated?.includes(wanted),
  };
}
