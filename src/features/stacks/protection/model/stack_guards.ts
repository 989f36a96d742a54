/**
 * Keeps the guards of a stack's services over deployments. Another proxy reads these labels, so
 * they must be in the specs. fleet's own proxy needs none of this: see `protectedDomains`.
 */
import { domainName } from "@/src/model/domains/domain.ts";
import { replayedSpec } from "@/src/model/domains/replayed_spec.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { lastRoutes } from "./carryover.ts";
import { hasGuards, replacedCaddyLogins, withGuards } from "./kept_guards.ts";
import { domainsOf, type Protected } from "./routing.ts";

/**
 * The specs with the guards that the stack has now, or had before its services were removed. A
 * service gets its own last guards, and those of the last owner of each of its domains.
 * @param removable the guards of the service `source` that `spec` may leave out
 */
export function withStackGuards(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  removable: (spec: ServiceSpec, source: string) => readonly ServiceSpec[],
): Protected[] {
  const sources = [...lastRoutes(view, stack).values()].map(({ spec }) => spec).filter(hasGuards);
  const sourcesByName = Map.groupBy(sources, ({ Name }) => Name);
  const sourceByDomain = new Map(
    sources.flatMap((source) => domainsOf(source).map((domain) => [domainName(domain), source])),
  );
  return specs.map((spec) => {
    let result: Protected = { spec, notes: [] };
    if (sources.length === 0) return result;
    const inherited = domainsOf(spec)
      .flatMap((domain) => sourceByDomain.get(domainName(domain)) ?? []);
    for (const source of new Set([...sourcesByName.get(spec.Name) ?? [], ...inherited])) {
      const next = withGuards(result.spec, source, removable(spec, source.Name!));
      result = { spec: next.spec, notes: [...result.notes, ...next.notes] };
    }
    return result;
  });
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
    (spec, source) => declared(source).map((newer) => replacedCaddyLogins(spec, newer)),
  );
}
