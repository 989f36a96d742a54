/**
 * Protects the services that `docker stack deploy` sends. It sends them one by one and in any
 * order, so fleet never sees the whole file.
 */
import { FleetError } from "@/src/base/errors.ts";
import { filterValues } from "@/src/base/records.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { FileSpec } from "@/src/model/domains/file_spec.ts";
import { isRestricted } from "@/src/model/domains/protection.ts";
import { rowsOfHolder } from "@/src/model/domains/protection_rows.ts";
import { LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import { repositoryOf } from "@/src/model/images/registry_login.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { declaredBeforeRemoval } from "../model/carryover.ts";
import { hasGuards, replacedCaddyLogins } from "../model/kept_guards.ts";
import { containerLabels, domainsOf, hasRoutes, routingLabels } from "../model/routing.ts";
import { withStackGuards } from "../model/stack_guards.ts";
import { declaredGuards } from "./declaring_versions.ts";
import { openedDomains } from "./opened_domains.ts";

/** @throws FleetError conflict if a renamed service would get an open domain */
export function protectFileSpec(view: View, written: ServiceSpec, person?: Person): FileSpec {
  const stack = written.Labels?.[STACK_LABEL];
  if (stack === undefined || !hasRoutes(written)) return { spec: written, notes: [] };
  const removable = (spec: ServiceSpec, source: ServiceSpec) =>
    removableGuards(view, stack, spec, source);
  const { spec, notes } = withStackGuards(view, stack, [written], { removable, person })[0]!;
  if (!view.byName("service", spec.Name ?? "")) refuseOpenSuccessor(view, stack, spec);
  const logins = filterValues(written.Labels ?? {}, (_, name) => name.endsWith(LOGINS_LABEL));
  const routing = routingLabels({ ...containerLabels(written), ...written.Labels });
  return { spec, notes, fileLabels: { ...routing, ...logins } };
}

/** If no earlier file is known, new logins for Caddy replace the old, or a removed user would stay. */
function removableGuards(
  view: View,
  stack: string,
  spec: ServiceSpec,
  source: ServiceSpec,
): ServiceSpec[] {
  const Labels = view.byName("service", source.Name!)?.FileLabels;
  const declared = [
    ...declaredGuards(view, stack, undefined)(source.Name!),
    ...Labels ? [{ Labels }] : [],
  ];
  return declared.length > 0 ? declared : [replacedCaddyLogins(spec, source)];
}

function refuseOpenSuccessor(view: View, stack: string, spec: ServiceSpec): void {
  const services = { inFile: [spec], deployed: [spec] };
  const mayEnd = (name: string): boolean => mayReplace(view, stack, spec, name);
  const sentence = openedDomains(view, stack, services, mayEnd);
  if (sentence === undefined) return;
  throw new FleetError(
    "conflict",
    `${sentence}: write the protection into the file; to open the domain, write ${LOGINS_LABEL}: "" under deploy.labels`,
  );
}

/** Whether the new `spec` can be the protected service `name` under another name. */
function mayReplace(view: View, stack: string, spec: ServiceSpec, name: string): boolean {
  const old = view.byName("service", name);
  // A file that protects one of its services can mean another to be open.
  const inFiles = old
    ? [{ Labels: old.FileLabels ?? {} }]
    : declaredBeforeRemoval(view, name, undefined);
  if (inFiles.some((file) => hasGuards(file) || domainsOf(file).some(isRestricted))) return false;
  if (old) return programOf(old.Spec) === programOf(spec);
  // After `docker stack rm`, only fleet's own proxy knows which open names an app had before.
  const wasServed = rowsOfHolder(view, { Stack: stack, Service: name }).length > 0;
  return wasServed && domainsOf(spec).length > 0;
}

function programOf({ TaskTemplate }: ServiceSpec): string {
  const { registry, name } = repositoryOf(TaskTemplate?.ContainerSpec?.Image ?? "");
  return `${registry}/${name}`;
}
