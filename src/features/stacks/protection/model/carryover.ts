/** The table `carryover`. */
import { bool, type Infer, labels, list, obj, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { hasRoutes, siteKeys } from "./routing.ts";

/** A row's id is the service's name. */
export const Carryover = obj({
  ...metaFields,
  Stack: str,
  /** The labels with the domains and their guards. Empty if there was no guard. */
  Labels: labels,
  ContainerLabels: labels,
  /**
   * True if the service lost these domains while it existed, and false if it was removed with them.
   */
  IsWithdrawn: bool,
  /**
   * The guards that the compose files in `Folder` have declared for a removed service, as one
   * set of routing labels for each file. A later file of that folder may remove these guards,
   * and no others. The stack's versions would tell the same, but `fleet stack rm` removes them.
   */
  Declared: opt(obj({ Folder: opt(str), Labels: list(labels) })),
  /** The service's proxy variables, such as `HTTP_PROXY`, that came from Docker's `config.json`. */
  Proxies: labels,
});
export type Carryover = Infer<typeof Carryover>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    carryover: Carryover;
  }
}

/** The last spec with which a service had domains. If it comes from a row, it has only labels. */
export interface LastRoutes {
  readonly spec: ServiceSpec;
  /** Whether the service has lost these domains while it existed. */
  readonly isWithdrawn: boolean;
}

/** A row as a spec that has only the service's name and routing labels. */
export const carriedSpec = ({ ID, Labels, ContainerLabels }: Carryover): ServiceSpec => ({
  Name: ID,
  Labels,
  TaskTemplate: { ContainerSpec: { Labels: ContainerLabels } },
});

/** A removed service as the files in `folder` have declared it. The specs have only the labels. */
export function declaredBeforeRemoval(
  view: View,
  service: string,
  folder: string | undefined,
): ServiceSpec[] {
  const declared = view.get("carryover", service)?.Declared;
  if (!declared || declared.Folder !== folder) return [];
  return declared.Labels.map((Labels) => ({ Name: service, Labels }));
}

export const carryoversOf = (view: View, stack: string): Carryover[] =>
  [...view.all("carryover")].filter(({ Stack }) => Stack === stack);

/** The rows of other stacks' removed services that had one of these sites; see `siteKeys`. */
export function rowsWithSites(view: View, stack: string, keys: readonly string[]): Carryover[] {
  if (keys.length === 0) return [];
  return [...view.all("carryover")].filter((row) =>
    row.Stack !== stack && siteKeys(carriedSpec(row), row.Stack).some((key) => keys.includes(key))
  );
}

/** The present or last routes of each service of the stack, also of removed ones, by its name. */
export function lastRoutes(view: View, stack: string): Map<string, LastRoutes> {
  const found = new Map<string, LastRoutes>();
  for (const row of carryoversOf(view, stack)) {
    found.set(row.ID, { spec: carriedSpec(row), isWithdrawn: row.IsWithdrawn });
  }
  for (const { Spec: spec } of view.all("service")) {
    const isOfStack = spec.Labels?.["com.docker.stack.namespace"] === stack;
    if (isOfStack && hasRoutes(spec)) found.set(spec.Name ?? "", { spec, isWithdrawn: false });
  }
  return found;
}
