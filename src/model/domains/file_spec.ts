import type { Person } from "../access/person.ts";
import type { StoredFeature } from "../objects.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import type { View } from "../view.ts";

/** A spec from a file of Docker's client, with the protection that it would have lost. */
export interface FileSpec {
  readonly spec: ServiceSpec;
  readonly notes: readonly string[];
  /** For the service's field `FileLabels`. */
  readonly fileLabels?: Readonly<Record<string, string>>;
}

/** The feature that keeps the guards of a stack's services. */
export interface GuardingFeature extends StoredFeature {
  /** @throws FleetError to refuse the spec */
  protectFileSpec?(view: View, spec: ServiceSpec, person?: Person): FileSpec;
}

export function fileSpecOf(view: View, spec: ServiceSpec, person: Person | undefined): FileSpec {
  const features: readonly GuardingFeature[] = view.features;
  const feature = features.find(({ protectFileSpec }) => protectFileSpec);
  return feature?.protectFileSpec?.(view, spec, person) ?? { spec, notes: [] };
}
