import type { Levels } from "./levels.ts";
import type { Task } from "./task.ts";

// Stored specs have these texts, so they never change.
const OWN_IMAGES = "127.0.0.1:2378/";
const PROXY_ARGUMENT = "/run/fleet/haproxy.cfg";

/** The levels without which a node cannot start all of these tasks. */
export function taskLevels(tasks: readonly Task[]): Levels {
  const specs = tasks.map(({ Spec }) => Spec.ContainerSpec);
  return {
    ...(specs.some((spec) => spec?.Image?.startsWith(OWN_IMAGES)) ? { images: 1 } : {}),
    ...(specs.some((spec) => spec?.Args?.includes(PROXY_ARGUMENT)) ? { domains: 1 } : {}),
  };
}
