import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import type { Backend } from "../backend.ts";
import type { Ask } from "./deploy.ts";

/** Services are removed first, because they use the other objects. */
const KINDS = ["service", "secret", "config", "network"] as const;

/**
 * Removes all services, secrets, configs and networks of a stack, and its stored compose files.
 * Volumes are not removed.
 * @returns how many objects were removed
 * @throws FleetError conflict if some objects cannot be removed, for example because services
 * outside the stack use them. The error lists all reasons. All other objects are still removed.
 */
export async function removeStack(backend: Backend, ask: Ask, stack: string): Promise<number> {
  const { value: found } = await backend.read((view) =>
    KINDS.flatMap((kind) =>
      [...view.all(kind)].filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack)
        .map(({ ID }) => `/${kind}s/${ID}`).sort()
    )
  );
  const refusals: string[] = [];
  for (const path of found) {
    try {
      await ask("DELETE", path);
    } catch (error) {
      if (kindOf(error) !== "not-found") refusals.push(messageOf(error));
    }
  }
  if (refusals.length > 0) {
    throw new FleetError("conflict", `some of ${stack} stays: ${refusals.join("; ")}`);
  }
  return found.length;
}
