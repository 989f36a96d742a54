/**
 * Makes two fields of a stack's version. Later deployments read them to tell whether a service's
 * guard was declared in the compose file, or given by hand.
 */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { hasGuards } from "../model/kept_guards.ts";
import type { Version } from "../../records/model/stack.ts";
import { containerLabels, routingLabels } from "../model/routing.ts";

/** The field `Skipped` of a version: the file's services that its deployment has left alone. */
export const skippedField = (Skipped: readonly string[] = []): Pick<Version, "Skipped"> =>
  Skipped.length > 0 ? { Skipped } : {};

/**
 * The field `Protection` of a version: the routing labels of each service with guards in the file.
 * @param written the services as the version's file has them
 */
export function protectionField(written: readonly ServiceSpec[]): Pick<Version, "Protection"> {
  const entries = written.filter(hasGuards)
    .map((spec) => [spec.Name!, routingLabels({ ...containerLabels(spec), ...spec.Labels })]);
  if (entries.length === 0) return {};
  return { Protection: Object.fromEntries(entries) };
}
