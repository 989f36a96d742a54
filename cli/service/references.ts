import { FleetError } from "@/src/base/errors.ts";
import type { ApiConfig, ApiNetwork, ApiSecret } from "@/src/client/api_types.ts";
import { type ApiClient, ignoreMissing } from "@/src/client/client.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import type { References, ResolvedReferences } from "@/src/core/stack/plan/references.ts";

/**
 * Looks up the ids of networks, secrets and configs by name. Sends no request for a kind of object
 * that is not referenced.
 * @throws FleetError not-found
 */
export async function resolveReferences(
  client: ApiClient,
  references: References,
): Promise<ResolvedReferences> {
  const [networks, secrets, configs] = await Promise.all([
    networkIds(client, references.networks),
    fileIds<ApiSecret>(client, "secret", references.secrets),
    fileIds<ApiConfig>(client, "config", references.configs),
  ]);
  return { networks, secrets, configs };
}

async function networkIds(
  client: ApiClient,
  names: readonly string[],
): Promise<Record<string, string>> {
  const unique = [...new Set(names)];
  const ids = await Promise.all(unique.map(async (name) => {
    const network = await client.get<ApiNetwork>(`/networks/${segment(name)}`).catch(ignoreMissing);
    if (!network) throw new FleetError("not-found", `network not found: ${name}`);
    return network.Id;
  }));
  return Object.fromEntries(unique.map((name, index) => [name, ids[index] ?? name]));
}

async function fileIds<T extends { ID: string; Spec: { readonly Name?: string } }>(
  client: ApiClient,
  kind: "secret" | "config",
  names: readonly string[],
): Promise<Record<string, string>> {
  if (names.length === 0) return {};
  const found = await client.get<T[]>(`/${kind}s`, {
    query: { filters: filtersText([], { name: names }) },
  });
  const ids: Record<string, string> = {};
  for (const name of names) {
    // The filter also matches longer names: accept only the exact name.
    const object = found.find((item) => item.Spec.Name === name);
    if (!object) throw new FleetError("not-found", `${kind} not found: ${name}`);
    ids[name] = object.ID;
  }
  return ids;
}
