/** The refusal of changes during a safe update, whose way back would undo them. */
import { FleetError } from "../base/errors.ts";
import type { Service } from "./service.ts";
import type { View } from "./view.ts";

type Labelled = { readonly Labels?: Readonly<Record<string, string>> };
const stackOf = ({ Labels }: Labelled): string => Labels?.["com.docker.stack.namespace"] ?? "";

/** Its kind makes deployments from Git try again. */
export const beingUpdated = (stack: string): FleetError =>
  new FleetError(
    "unavailable",
    `the stack ${stack} is being updated: wait for that, or run fleet stack cancel ${stack}`,
  );

/** @throws FleetError unavailable */
export function checkNotHeld({ Hold, Spec }: Service): void {
  if (Hold) throw beingUpdated(stackOf(Spec));
}

/** The way back needs the stack's networks, secrets and configs too. @throws FleetError unavailable */
export function checkStackNotHeld(view: View, spec: Labelled): void {
  if (stackOf(spec) === "") return;
  for (const one of view.all("service")) if (stackOf(one.Spec) === stackOf(spec)) checkNotHeld(one);
}
