/** Keeps the data that `secret update` has replaced out of an earlier spec that comes back. */
import type { ServiceSpec } from "../services/service_spec.ts";
import type { View } from "../view.ts";
import { fileIds, isSuperseded, wasReplaced, withVersions } from "./file_versions.ts";
import type { Secret } from "./secret.ts";

const stackOf = ({ Spec }: Secret) => Spec.Labels?.["com.docker.stack.namespace"];

export const keepsPresentValue = (name: string): string =>
  `secret ${name} keeps its present value, because fleet secret update has replaced the earlier one`;

/**
 * Gives `earlier` the newest version of each secret whose data a person has replaced.
 * @param present the service's spec now, if the service exists
 * @returns the spec, and the names of these secrets
 */
export function withPresentSecrets(
  view: View,
  earlier: ServiceSpec,
  present: ServiceSpec | undefined,
): { spec: ServiceSpec; names: string[] } {
  const presentIds = fileIds(present?.TaskTemplate?.ContainerSpec, "secret");
  const names = new Set<string>();
  let spec = earlier;
  for (
    const { SecretID = "", SecretName = "" } of earlier.TaskTemplate?.ContainerSpec?.Secrets ?? []
  ) {
    const old = view.get("secret", SecretID);
    const newest = view.byName("secret", SecretName);
    if (!old || !newest || !replaces(newest, old, presentIds)) continue;
    spec = withVersions(spec, "secret", old.ID, newest.ID);
    names.add(SecretName);
  }
  return { spec, names: [...names] };
}

/** A client chooses the name in a spec, so the name alone must not lead to another's secret. */
function replaces(newest: Secret, old: Secret, presentIds: readonly string[]): boolean {
  if (!isSuperseded(old) || stackOf(newest) !== stackOf(old)) return false;
  // No deployment gives new data to a secret outside the stacks.
  if (stackOf(old) === undefined) return presentIds.includes(newest.ID);
  return wasReplaced(newest, old.Spec.Data ?? "");
}
