import { FleetError } from "../../src/base/errors.ts";
import type { ApiService } from "../../src/client/api_types.ts";
import { globMatcher, isGlob } from "../../src/base/glob.ts";
import { orDidYouMean } from "../nearest.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import type { VerbContext } from "../verb.ts";
import { fullName } from "./short_names.ts";

/**
 * Finds the services that match `patterns`. Each pattern is a name, a service of this folder's
 * project, an id, an id prefix, or a glob with `*` and `?`. A glob may match several services only if `all` is set, so that a typo cannot
 * stop every service.
 * @throws FleetError not-found, conflict
 */
export async function chosenServices(
  context: VerbContext,
  patterns: readonly string[],
  all: boolean,
): Promise<ApiService[]> {
  const services = await context.client.get<ApiService[]>("/services");
  const chosen = new Set<ApiService>();
  for (const pattern of patterns) {
    const found = matching(services, await fullName(context, services, pattern));
    if (found.length === 0) {
      const names = services.map(({ Spec }) => Spec.Name ?? "");
      throw new FleetError(
        "not-found",
        `no such service: ${pattern}${orDidYouMean(pattern, names, "fleet service ls")}`,
      );
    }
    if (found.length > 1 && !all) {
      const names = found.map(({ Spec }) => Spec.Name).join(", ");
      throw new FleetError(
        "conflict",
        `"${pattern}" matches ${found.length} services: ${names}. Name one of them, or add --all.`,
      );
    }
    for (const service of found) chosen.add(service);
  }
  return [...chosen].sort((a, b) => naturalCompare(a.Spec.Name ?? "", b.Spec.Name ?? ""));
}

function matching(services: readonly ApiService[], pattern: string): readonly ApiService[] {
  const exact = services.filter(({ ID, Spec }) => Spec.Name === pattern || ID === pattern);
  if (exact.length > 0) return exact;
  if (!isGlob(pattern)) return services.filter(({ ID }) => ID.startsWith(pattern));
  const matches = globMatcher(pattern);
  return services.filter(({ Spec }) => matches(Spec.Name ?? ""));
}
