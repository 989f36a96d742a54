/** Reads the label with which the owner names a check of the data, or turns the proofs off. */
import { commonMounts } from "@/src/model/data/task_data.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";

const TEST_LABEL = "io.fleet.backup.test";
const USER_LABEL = "io.fleet.backup.user";
const OFF = "off";

/** A container's label takes precedence, as for the commands around a backup. */
const labelOf = (spec: ServiceSpec, name: string): string | undefined =>
  ownLabel(spec.TaskTemplate?.ContainerSpec?.Labels, name) ?? ownLabel(spec.Labels, name);

export const turnsProofsOff = (spec: ServiceSpec): boolean => labelOf(spec, TEST_LABEL) === OFF;

/** A service's key in the compose file. */
export const keyOf = (stack: string, serviceName = ""): string =>
  serviceName.slice(stack.length + 1);

/** A command line that must succeed in a container of the service. */
export interface OwnCheck {
  readonly service: string;
  readonly line: string;
  readonly user?: string;
}

/**
 * The checks for a backup with the specs `saved`. Today's label counts, so a new or corrected check
 * needs no new backup. That requires the same data, because the check can print what it reads.
 */
export function ownChecks(view: View, stack: string, saved: readonly ServiceSpec[]): OwnCheck[] {
  return saved.flatMap((old) => {
    const today = view.byName("service", old.Name ?? "")?.Spec;
    const spec = today && hasSameData(today, old) ? today : old;
    const line = labelOf(spec, TEST_LABEL);
    if (!line || line === OFF) return [];
    const user = labelOf(spec, USER_LABEL);
    return [{ service: keyOf(stack, old.Name), line, ...(user && { user }) }];
  });
}

function hasSameData(a: ServiceSpec, b: ServiceSpec): boolean {
  const namesOf = ({ TaskTemplate }: ServiceSpec) =>
    commonMounts(TaskTemplate).map(({ name }) => name).sort().join("\n");
  return namesOf(a) === namesOf(b);
}
