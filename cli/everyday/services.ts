import { FleetError } from "@/src/base/errors.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { globMatcher, isGlob } from "@/src/base/glob.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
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
      throw new FleetError("not-found", `no such service: ${pattern}${hint(services, pattern)}`);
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

function hint(services: readonly ApiService[], word: string): string {
  const nameOf = ({ Spec }: ApiService): string => Spec.Name ?? "";
  const own = services.filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === word).map(nameOf);
  if (own.length === 0) return orDidYouMean(word, services.map(nameOf), "fleet service ls");
  const names = own.sort(naturalCompare).join(", ");
  return `; that is an app, so name its services (${names}), or use "fleet compose -p ${word}"`;
}

function matching(services: readonly ApiService[], pattern: string): readonly ApiService[] {
  const exact = services.filter(({ ID, Spec }) => Spec.Name === pattern || ID === pattern);
  if (exact.length > 0) return exact;
  if (!isGlob(pattern)) return services.filter(({ ID }) => ID.startsWith(pattern));
  const matches = globMatcher(pattern);
  return services.filter(({ Spec }) => matches(Spec.Name ?? ""));
}
