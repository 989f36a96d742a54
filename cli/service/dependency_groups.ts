import type { ApiService } from "../../src/client/api_types.ts";
import { awaitedServices } from "../../src/model/dependencies.ts";

/** Groups the services so that each depends only on those of earlier groups. */
export function dependencyGroups<T extends { readonly service: ApiService }>(
  services: readonly T[],
): T[][] {
  if (services.length === 0) return [];
  const names = new Set(services.map(({ service }) => service.Spec.Name));
  const free = services.filter(({ service }) =>
    !awaitedServices(service.Spec).some(({ name }) => names.has(name))
  );
  if (free.length === 0) return [[...services]];
  return [free, ...dependencyGroups(services.filter((one) => !free.includes(one)))];
}
