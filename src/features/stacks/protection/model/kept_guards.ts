/**
 * Keeps a service's guards where a new spec lacks them. Declared guards are not kept, because a
 * file may remove what a file has added.
 */
import { filterValues } from "@/src/base/records.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { containerLabels, hasRoutes, type Protected } from "./routing.ts";
import { isGuardLabel, type Labels, spellings } from "./guard_labels.ts";
import { ROUTER, routerLabels, undeclaredGuards } from "./router_guards.ts";

/** The part of a label for Caddy that comes before a user's name. */
const CADDY_LOGIN = /^caddy.*?\.(\d+_)?basic_?auth(_\d+)?\./i;

const MAX_NAMED_LABELS = 5;

/**
 * Adds to the new `spec` the guards that it would lose, with a note for the person.
 * @param last the service's spec until now
 * @param declared the service as its earlier compose files have it; their guards are not added
 */
export function withGuards(
  spec: ServiceSpec,
  last: ServiceSpec,
  declared: readonly ServiceSpec[],
): Protected {
  if (!hasRoutes(spec)) return { spec, notes: [] };
  const kept = keptLabels(allLabels(spec), allLabels(last), declared.map(allLabels));
  if (Object.keys(kept).length === 0) return { spec, notes: [] };
  const onContainer = filterValues(kept, (_, name) => belongsOnContainer(name, spec, last));
  const onService = filterValues(kept, (_, name) => !(name in onContainer));
  const ContainerSpec = {
    ...spec.TaskTemplate?.ContainerSpec,
    Labels: { ...containerLabels(spec), ...onContainer },
  };
  return {
    spec: {
      ...spec,
      Labels: { ...spec.Labels, ...onService },
      TaskTemplate: { ...spec.TaskTemplate, ContainerSpec },
    },
    notes: [guardNote(spec, Object.keys(kept))],
  };
}

/** The labels to add to `wanted`: the definitions of the guards, and the routers' use of them. */
function keptLabels(wanted: Labels, last: Labels, declared: readonly Labels[]): Labels {
  const present = spellings(wanted);
  const definitions = filterValues(last, (value, name) => {
    if (!isGuardLabel(name) || present.has(name.toLowerCase())) return false;
    return !declared.some((labels) => labels[name] === value);
  });
  return { ...definitions, ...routerLabels(wanted, undeclaredGuards(last, declared)) };
}

/**
 * Traefik reads either the service's labels or the container's. So a guard goes where it was, or
 * else where its router's rule is.
 */
function belongsOnContainer(name: string, spec: ServiceSpec, last: ServiceSpec): boolean {
  // A label of no router gives a name that no label has, so that only `name` counts then.
  const rule = `${ROUTER.exec(name)?.[0]}rule`;
  for (const label of [name, rule]) {
    for (const source of [spec, last]) {
      if (source.Labels?.[label] !== undefined) return false;
      if (containerLabels(source)[label] !== undefined) return true;
    }
  }
  return false;
}

function guardNote({ Name }: ServiceSpec, labels: readonly string[]): string {
  const names = labels.slice(0, MAX_NAMED_LABELS).join(", ");
  return `service ${Name} keeps ${names}, which can restrict access: write these labels into the file, or remove them with fleet service update`;
}

const allLabels = (spec: ServiceSpec): Labels => ({ ...containerLabels(spec), ...spec.Labels });

/**
 * Whether the spec has any guard. To find out, this strips the guards and asks `withGuards` to put
 * them back. It returns a note exactly if it has added a label.
 */
export function hasGuards(spec: ServiceSpec): boolean {
  return withGuards(withoutGuards(spec), spec, []).notes.length > 0;
}

const withoutGuards = (spec: ServiceSpec): ServiceSpec => ({
  Labels: filterValues(
    allLabels(spec),
    (_, name) => !isGuardLabel(name) && !/\.(middlewares|tls\.options)$/i.test(name),
  ),
});

/**
 * The logins for Caddy in `newer` that the logins in `spec` replace, as a spec with only these
 * labels. Caddy has one label for each user, so keeping both would let a removed user in.
 */
export function replacedCaddyLogins(spec: ServiceSpec, newer: ServiceSpec): ServiceSpec {
  const listOf = (label: string): string | undefined => CADDY_LOGIN.exec(label)?.[0];
  const lists = new Set(Object.keys(allLabels(spec)).flatMap((label) => listOf(label) ?? []));
  return { Labels: filterValues(allLabels(newer), (_, label) => lists.has(listOf(label) ?? "")) };
}
