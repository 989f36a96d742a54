/**
 * Makes two fields of a stack's version. Later deployments read them to tell whether a service's
 * protection was declared in the compose file, or given by hand.
 */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { isProtected } from "../model/protection.ts";
import type { Version } from "../../records/model/stack.ts";
import { containerLabels, routingLabels } from "../model/routing.ts";
import { keepsCarryovers } from "./carryovers.ts";

/**
 * The field `Skipped` of a version: the file's services that its deployment has left alone. It is
 * left out while an older manager would drop it.
 */
export const skippedField = (
  view: View,
  Skipped: readonly string[] = [],
): Pick<Version, "Skipped"> => Skipped.length > 0 && keepsCarryovers(view) ? { Skipped } : {};

/**
 * The field `Protection` of a version: the routing labels of each service that the file itself
 * protects. It is left out while an older manager would drop it.
 * @param written the services as the version's file has them
 */
export function protectionField(
  view: View,
  written: readonly ServiceSpec[],
): Pick<Version, "Protection"> {
  const entries = written.filter(isProtected)
    .map((spec) => [spec.Name!, routingLabels({ ...containerLabels(spec), ...spec.Labels })]);
  if (entries.length === 0 || !keepsCarryovers(view)) return {};
  return { Protection: Object.fromEntries(entries) };
}
