import type { Context } from "hono";
import { NETWORK_LABEL } from "../../../model/network.ts";
import { passOn, versionPrefix } from "../../engine_fetch.ts";
import type { EngineFetch } from "../../engine_fetch.ts";

interface Listed {
  readonly NetworkSettings?:
    | { readonly Networks?: Record<string, { NetworkID?: string }> | null }
    | null;
}

/**
 * Lists containers with the ids that fleet's socket shows for their networks. Compose recreates a
 * container whose network has another id in the list of networks.
 */
export async function listWithClusterIds(context: Context, engine: EngineFetch): Promise<Response> {
  const answer = await passOn(context, engine);
  if (!answer.ok) return answer;
  const listed = await engine(`${versionPrefix(context)}/networks`, { method: "GET" });
  if (!listed.ok) return new Response(listed.body, { status: listed.status });
  const networks = await listed.json() as { Id: string; Labels?: Record<string, string> | null }[];
  const ids = new Map(networks.map(({ Id, Labels }) => [Id, Labels?.[NETWORK_LABEL]]));
  const containers = await answer.json() as Listed[];
  for (const { NetworkSettings } of containers) {
    for (const endpoint of Object.values(NetworkSettings?.Networks ?? {})) {
      const id = ids.get(endpoint.NetworkID ?? "");
      if (id) endpoint.NetworkID = id;
    }
  }
  return context.json(containers);
}
