/**
 * Keeps the guards of a stack's services over deployments. Another proxy reads these labels, so
 * they must be in the specs. fleet's own proxy needs none of this: see `protectedDomains`.
 */
import { coversStack, type Person } from "@/src/model/access/person.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { replayedSpec } from "@/src/model/domains/replayed_spec.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { carriedSpec, lastRoutes, rowsWithSites } from "./carryover.ts";
import { hasGuards, replacedCaddyLogins, withGuards } from "./kept_guards.ts";
import { domainsOf, type Protected, siteKeys } from "./routing.ts";

export interface GuardRules {
  /** The guards of the service `source` that `spec` may leave out. */
  readonly removable: (spec: ServiceSpec, source: ServiceSpec) => readonly ServiceSpec[];
  /** Guards have hashes of passwords, so they come only from the stacks of this person. */
  readonly person?: Person | undefined;
  /** Set if the specs get no guards from other stacks. */
  readonly isReplay?: true;
}

/**
 * The specs with the guards that the stack has now, or had before its services were removed. A
 * service gets its own last guards, and those of the last owner of each of its domains. A new
 * service also gets those that a removed app had for its sites.
 */
export function withStackGuards(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  { removable, person, isReplay }: GuardRules,
): Protected[] {
  const last = lastRoutes(view, stack);
  const sources = [...last.values()].map(({ spec }) => spec).filter(hasGuards);
  const sourcesByName = Map.groupBy(sources, ({ Name }) => Name);
  const sourceByDomain = new Map(
    sources.flatMap((source) => domainsOf(source).map((domain) => [domainName(domain), source])),
  );
  return specs.map((spec) => {
    const isNew = !isReplay && !last.has(spec.Name ?? "");
    const ofDomains = sources.length === 0 ? [] : domainsOf(spec)
      .flatMap((domain) => sourceByDomain.get(domainName(domain)) ?? []);
    const ofOtherApps = isNew ? formerOwners(view, stack, spec, person) : [];
    let result: Protected = { spec, notes: [] };
    for (
      const source of new Set([...sourcesByName.get(spec.Name) ?? [], ...ofDomains, ...ofOtherApps])
    ) {
      const next = withGuards(result.spec, source, removable(spec, source));
      result = { spec: next.spec, notes: [...result.notes, ...next.notes] };
    }
    return result;
  });
}

function formerOwners(
  view: View,
  stack: string,
  spec: ServiceSpec,
  person: Person | undefined,
): ServiceSpec[] {
  return rowsWithSites(view, stack, siteKeys(spec, stack))
    .filter((row) => !person || person.role === "administrator" || coversStack(person, row.Stack))
    .map(carriedSpec);
}

/**
 * The specs of a rollback, an undo or a restore, with today's protection. They remove no guard,
 * except the declared logins for Caddy that their own replace.
 * @param declared a service as the stack's newer files have it
 */
export function replayedSpecs(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  declared: (service: string) => readonly ServiceSpec[] = () => [],
): Protected[] {
  return withStackGuards(
    view,
    stack,
    specs.map((spec) => replayedSpec(view, spec)),
    {
      removable: (spec, source) =>
        declared(source.Name!).map((newer) => replacedCaddyLogins(spec, newer)),
      isReplay: true,
    },
  );
}
