import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import type { Query } from "@/src/client/client.ts";
import { postUpdate } from "../post_update.ts";
import { segment } from "@/src/client/query.ts";
import type { VerbContext } from "../verb.ts";

/**
 * Fetches a service by name or id. The spec is returned as stored, unless `query` sets
 * `insertDefaults`.
 */
export function getService(
  { client }: VerbContext,
  reference: string,
  query: Query = {},
): Promise<ApiService> {
  return client.get<ApiService>(`/services/${segment(reference)}`, { query });
}

/**
 * Updates `service` with `spec` and prints the agent's warnings. Fails if the stored spec has
 * changed since the service was read.
 */
export async function putService(
  context: VerbContext,
  service: Pick<ApiService, "ID" | "Version" | "Spec">,
  spec: ServiceSpec,
  options: { query?: Query; headers?: Readonly<Record<string, string>> } = {},
): Promise<void> {
  const answer = await postUpdate<{ Warnings?: readonly string[] | null } | undefined>(
    context.client,
    { path: `/services/${segment(service.ID)}`, read: service },
    { ...options, body: spec },
  );
  for (const warning of answer?.Warnings ?? []) context.warn(warning);
}
