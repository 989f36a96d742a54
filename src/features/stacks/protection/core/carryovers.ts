/**
 * Writes the table `carryover`. The leader calls these hooks at each change or removal of a
 * service.
 */
import type { Settled } from "@/src/core/control/feature.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { carriedSpec, type Carryover, carryoversOf, rowsWithSites } from "../model/carryover.ts";
import { hasGuards } from "../model/kept_guards.ts";
import { declaringVersions, deployedVersions } from "./declaring_versions.ts";
import { defined } from "@/src/base/records.ts";
import { proxiesOf } from "../../docker_config/proxies.model.ts";
import {
  containerLabels,
  domainsOf,
  hasRoutes,
  routingLabels,
  siteKeys,
} from "../model/routing.ts";

/** The number of rows for one stack. Beyond it, the oldest rows are removed. */
const MAX_CARRYOVERS = 1_000;

/**
 * The part of a row with the labels for domains and their guards. `IsWithdrawn` is true if the
 * service has lost its domains while it existed, and false if it was removed with them.
 */
type Routes = Pick<Carryover, "Labels" | "ContainerLabels" | "IsWithdrawn">;

const NO_ROUTES: Routes = { Labels: {}, ContainerLabels: {}, IsWithdrawn: false };

/** Stores the row of a service that is about to be removed. */
export function carryOverRemoved(tx: Transaction, service: Service): void {
  const { Spec: spec } = service;
  const Stack = stackOf(spec);
  if (!Stack) return;
  const routes = protectedRoutes(tx, spec);
  const declared = routes === NO_ROUTES ? {} : { Declared: declaredLabels(tx, Stack, service) };
  put(tx, { ID: spec.Name!, Stack, ...routes, ...declared, Proxies: proxiesOf(spec) });
}

/**
 * Updates the rows before the service `id` is created or changed to `spec`. The result is always
 * empty, because this hook adds no field to the service and has no warning.
 */
export function updateCarryovers(
  { tx }: { readonly tx: Transaction },
  spec: ServiceSpec,
  id: string,
): Settled {
  const Stack = stackOf(spec);
  if (Stack && hasRoutes(spec)) {
    removeContinuedRows(tx, Stack, spec);
  } else if (Stack) {
    // The guards wait in the row until the service has a domain again.
    const routes = protectedRoutes(tx, tx.get("service", id)?.Spec ?? spec);
    put(tx, { ID: spec.Name!, Stack, ...routes, IsWithdrawn: true, Proxies: {} });
  }
  return { stored: {}, warnings: [] };
}

/** The container of `fleet compose run` counts as part of no stack. */
const stackOf = (spec: ServiceSpec): string | undefined =>
  isOneOff(spec) ? undefined : spec.Labels?.[STACK_LABEL];

/**
 * The guards that the stack's compose files have declared for a service, as routing labels. A
 * later file may remove only such guards, and `fleet stack rm` deletes the files that tell.
 */
function declaredLabels(
  view: View,
  stack: string,
  { Spec, FileLabels }: Service,
): NonNullable<Carryover["Declared"]> {
  const history = deployedVersions(view, stack);
  const Folder = history[0]?.Folder?.Path;
  const ofVersions = declaringVersions(history, Spec.Name!, Folder)
    .map((version) => version.Protection?.[Spec.Name!] ?? {});
  const Labels = FileLabels ? [...ofVersions, routingLabels(FileLabels)] : ofVersions;
  return { ...defined({ Folder }), Labels };
}

/**
 * A service with domains has its guards in its spec. It needs neither its own row, nor the row
 * of the service that had one of these domains before.
 */
function removeContinuedRows(tx: Transaction, stack: string, spec: ServiceSpec): void {
  const names = new Set(domainsOf(spec).map(domainName));
  for (const row of carryoversOf(tx, stack)) {
    const isTaken = domainsOf(carriedSpec(row)).some((domain) => names.has(domainName(domain)));
    if (row.ID === spec.Name || isTaken) tx.remove("carryover", row.ID);
  }
  // A deployer of another app gets no guards from such a row, and must not end it either.
  if (!hasGuards(spec)) return;
  for (const { ID } of rowsWithSites(tx, stack, siteKeys(spec, stack))) tx.remove("carryover", ID);
}

/**
 * The routing labels for the service's row, or `NO_ROUTES` if it has no guard to remember. A
 * service that has lost its domains earlier keeps the labels that its row has.
 */
function protectedRoutes(view: View, spec: ServiceSpec): Routes {
  if (!hasRoutes(spec)) {
    const row = view.get("carryover", spec.Name ?? "");
    if (!row || row.Stack !== stackOf(spec)) return NO_ROUTES;
    return { Labels: row.Labels, ContainerLabels: row.ContainerLabels, IsWithdrawn: true };
  }
  if (!hasGuards(spec)) return NO_ROUTES;
  const ContainerLabels = routingLabels(containerLabels(spec));
  return { Labels: routingLabels(spec.Labels), ContainerLabels, IsWithdrawn: false };
}

/** Creates or updates a row. A row with nothing to remember is removed. */
function put(tx: Transaction, row: Omit<Carryover, "Version" | "CreatedAt" | "UpdatedAt">): void {
  const old = tx.get("carryover", row.ID);
  const isEmpty =
    Object.keys({ ...row.Labels, ...row.ContainerLabels, ...row.Proxies }).length === 0;
  if (isEmpty) {
    if (old) tx.remove("carryover", row.ID);
    return;
  }
  if (old) {
    tx.update("carryover", { ...old, ...row });
    return;
  }
  const newestFirst = carryoversOf(tx, row.Stack)
    .sort((a, b) => b.Version.Index - a.Version.Index);
  for (const { ID } of newestFirst.slice(MAX_CARRYOVERS - 1)) tx.remove("carryover", ID);
  tx.create("carryover", row);
}
