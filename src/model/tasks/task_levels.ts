/**
 * Which version of fleet a node needs to start a task. An older node would ignore settings that it
 * does not know.
 */
import { memberNames, sharesOf } from "../services/sharing.ts";
import { FOLDERS_LABEL, hasBindSettings } from "../containers/bind_settings.ts";
import type { Levels } from "../levels.ts";
import type { Task } from "./task.ts";
import { clusterImage } from "../images/cluster_image.ts";
import { readsProxyFolder } from "../domains/proxy_folder.ts";
import { hasSettings, settingsOf } from "../containers/container_settings.ts";
import { hasNetworkSettings } from "../networks/endpoint_options.ts";
import { resumes } from "./task_endings.ts";
import { keepsUnhealthy } from "./task_health.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { isAttached } from "../services/one_off.ts";

type Needs = Pick<Task, "Spec" | "NetworksAttachments">;

/** The levels without which a node cannot start all of these tasks. */
export function taskLevels(tasks: readonly Needs[]): Levels {
  const specs = tasks.map(({ Spec }) => Spec.ContainerSpec);
  const levels: Record<string, number> = {};
  // The kernel's levels are in rising order, so the highest one that applies remains.
  if (specs.some((spec) => sharesOf(spec).length > 0)) levels["kernel"] = 2;
  if (tasks.some(hasNewNetworks) || specs.some(hasBindSettings)) levels["kernel"] = 2;
  if (specs.some((spec) => clusterImage(spec?.Image ?? ""))) levels["images"] = 1;
  if (specs.some(hasSettings) || specs.some(keepsUnhealthy)) levels["kernel"] = 2;
  if (specs.some(isAttached)) levels["kernel"] = 3;
  if (specs.some((spec) => settingsOf(spec).pre_start)) levels["kernel"] = 4;
  if (specs.some(readsProxyFolder)) levels["domains"] = 1;
  return levels;
}

/** Whether the task uses settings of networks that 0.1.0 does not know. */
function hasNewNetworks({ Spec, NetworksAttachments = [] }: Needs): boolean {
  return hasNetworkSettings(Spec) ||
    NetworksAttachments.some(({ OnNode, Address6 }) => OnNode ?? Address6);
}

/** Whether a manager of 0.1.0 would store the spec and ignore some of its settings. */
export function hasNewSettings(spec: ServiceSpec): boolean {
  if (spec.Labels?.[FOLDERS_LABEL] || memberNames(spec).length > 0) return true;
  return resumes(spec) || "kernel" in taskLevels([{ Spec: spec.TaskTemplate ?? {} }]);
}
