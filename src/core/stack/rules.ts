/**
 * Whose rules a stack follows where Docker Compose and Swarm read a compose file differently. For
 * example, a service without `restart` stays down in Compose and restarts in Swarm.
 */
import { followsCompose } from "../../model/stacks/compose_labels.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { StackFile } from "./stack_file.ts";

/** Whose meaning counts where Docker Compose and Docker Swarm read one text differently. */
export type Rules = "compose" | "swarm";

/** The top-level key that names the rules, so that a stored file gives the same stack again. */
export const RULES_KEY = "x-fleet-rules";

export function rulesOf({ extensions }: Pick<StackFile, "extensions">): Rules {
  return extensions[RULES_KEY] === "compose" ? "compose" : "swarm";
}

/** The top-level entries that make a file follow `rules`. */
export function rulesEntry(rules: Rules): StackFile["extensions"] {
  return rules === "compose" ? { [RULES_KEY]: rules } : {};
}

/** The rules by which a running stack was deployed. */
export function rulesOfServices(specs: readonly ServiceSpec[]): Rules {
  return specs.some(({ Labels }) => followsCompose(Labels)) ? "compose" : "swarm";
}
