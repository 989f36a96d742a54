/**
 * Decides which proxy variables, such as `HTTP_PROXY`, the services of a deployment get. As under
 * Docker Compose, a container gets those in the `config.json` of the client that creates it, and a
 * change of them replaces no container. A rollback, the dashboard and Git have no such client, and
 * keep the stack's proxies.
 */
import { type ObservedStack, type ServicePlan, withSpec } from "@/src/core/stack/plan/plan.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { carryoversOf } from "../../protection/model/carryover.ts";
import { type Proxies, proxiesOf, withProxies } from "../../docker_config/proxies.model.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { servicesOf } from "../../records/core/stack_services.ts";

const isEmpty = (proxies: Proxies = {}): boolean => Object.keys(proxies).length === 0;

/**
 * Gives each service the proxies that it has had, even if it was removed in between: a carryover
 * remembers those. A new service under Compose's rules gets the proxies of the other services.
 */
export function withLastProxies(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
): ServiceSpec[] {
  const last = new Map<string | undefined, Proxies>([
    ...carryoversOf(view, stack).map(({ ID, Proxies }) => [ID, Proxies] as const),
    ...servicesOf(view, stack).map(({ Spec }) => [Spec.Name, proxiesOf(Spec)] as const),
  ]);
  const common: Proxies = Object.assign({}, ...specs.map(({ Name }) => last.get(Name)));
  return specs.map((spec) => {
    const ofNewService = followsCompose(spec.Labels) ? common : {};
    return withProxies(spec, last.get(spec.Name) ?? ofNewService);
  });
}

/**
 * The proxies for new containers of a service. Undefined if the request says nothing about them.
 */
function requestedProxies(service: string, request: DeployRequest): Proxies | undefined {
  // A takeover keeps the proxies of Compose's container. Another user may have run Compose, or
  // `config.json` may have changed since.
  const takenOver = request.Takeover?.Containers.find(({ Service, Proxies }) =>
    Service === service && !isEmpty(Proxies)
  );
  if (takenOver) return takenOver.Proxies;
  if (request.Folder?.Proxies) return request.Folder.Proxies;
  return request.Selection?.ForceRecreate ? {} : undefined;
}

/** The service's spec with the request's proxies. Undefined if these change nothing. */
function changedSpec(service: ServicePlan, request: DeployRequest): ServiceSpec | undefined {
  const proxies = requestedProxies(service.name, request);
  if (!proxies) return undefined;
  const spec = withProxies(service.spec, proxies);
  const isSame = JSON.stringify(proxiesOf(spec)) === JSON.stringify(proxiesOf(service.spec));
  return isSame ? undefined : spec;
}

function getsNewContainers({ current, changes }: ServicePlan, request: DeployRequest): boolean {
  return !current || request.Run !== undefined || changes.some(({ replaces }) => replaces);
}

/** Gives the request's proxies to the services that get new containers anyway. */
export function withNewProxies(
  services: readonly ServicePlan[],
  request: DeployRequest,
  observed: ObservedStack,
): { readonly services: ServicePlan[]; readonly warnings: string[] } {
  const outdated: string[] = [];
  const losing: string[] = [];
  const planned = services.map((service) => {
    const spec = changedSpec(service, request);
    if (!spec) return service;
    const hasProxies = !isEmpty(proxiesOf(spec));
    if (!getsNewContainers(service, request)) {
      if (hasProxies) outdated.push(service.name);
      return service;
    }
    if (!hasProxies) losing.push(service.name);
    return withSpec(service, spec, observed);
  });
  return { services: planned, warnings: proxyWarnings(outdated, losing) };
}

/**
 * @param outdated the services that keep their containers, and so lack the client's proxies
 * @param losing the services that had proxies, and whose new containers get none
 */
function proxyWarnings(outdated: readonly string[], losing: readonly string[]): string[] {
  const warnings: string[] = [];
  if (outdated.length > 0) {
    const names = outdated.join(", ");
    warnings.push(`--force-recreate gives the proxies in Docker's config.json to ${names}`);
  }
  if (losing.length > 0) {
    const names = losing.join(", ");
    warnings.push(
      `the new containers of ${names} get no proxy: you have none in Docker's config.json`,
    );
  }
  return warnings;
}
