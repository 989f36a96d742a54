import type { ControlMethod } from "../control/methods.ts";
import type { StoredFeature } from "../../model/objects.ts";
import type { Person } from "../../model/access/person.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";

/** @throws FleetError forbidden if `spec` adds something that the person may not give */
type SpecCheck = (view: View, person: Person, spec: ServiceSpec, before?: ServiceSpec) => void;

/** What a feature adds to the checks of requests. */
export interface AccessFeature extends StoredFeature {
  /** @throws FleetError forbidden if a deployer must not replace this volume or folder */
  checkOwnData?(view: View, person: Person, stack: string, name: string): void;
  /** Checks the objects that a service uses. A maintainer has only the service's stack here. */
  readonly useChecks?: readonly SpecCheck[];
  readonly specChecks?: readonly SpecCheck[];
  /** The stacks that the cluster knows, also those without services. */
  stackNames?(view: View): readonly string[];
  /** The services that a stack's next deployment brings back, with only their names and stacks. */
  absentServices?(view: View): readonly ServiceSpec[];
  /** Methods that everybody may call with the `id` of their own account. */
  readonly ownMethods?: readonly ControlMethod[];
  /** With `stack`, other stacks' builds do not count. */
  imageDigest?(view: View, name: string, reference: string, stack?: string): string | undefined;
  /** Whether any account is exempt from the policy that gives deployers access to hosts. */
  keepsSomeFromHosts?(view: View): boolean;
  hasTokens?(view: View): boolean;
}

export const accessFeatures = (view: View): readonly AccessFeature[] => view.features;

/** @throws FleetError forbidden if the person must not replace one of these volumes and folders */
export function checkOwnData(
  view: View,
  person: Person | undefined,
  stack: string,
  names: readonly string[],
): void {
  if (!person || person.role === "administrator") return;
  for (const feature of accessFeatures(view)) {
    for (const name of names) feature.checkOwnData?.(view, person, stack, name);
  }
}
