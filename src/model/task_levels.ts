import type { Levels } from "./levels.ts";
import type { Task } from "./task.ts";
import { clusterImage } from "./cluster_image.ts";
import { readsProxyFolder } from "./proxy_folder.ts";

/** The levels without which a node cannot start all of these tasks. */
export function taskLevels(tasks: readonly Task[]): Levels {
  const specs = tasks.map(({ Spec }) => Spec.ContainerSpec);
  return {
    ...(specs.some((spec) => clusterImage(spec?.Image ?? "")) ? { images: 1 } : {}),
    ...(specs.some(readsProxyFolder) ? { domains: 1 } : {}),
  };
}
