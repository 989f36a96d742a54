/** What only a container's engine knows: that it is paused, and what its image adds to the spec. */

import { runPool } from "@/src/base/worker_pool.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import { type Container, isRunning } from "./containers.ts";

export interface Inspected {
  readonly Path?: string;
  readonly Args?: readonly string[];
  readonly State?: { readonly Paused?: boolean; readonly Health?: { readonly Status?: string } };
  readonly Config?: { readonly ExposedPorts?: Readonly<Record<string, unknown>> | null };
}

const AT_ONCE = 8;
/** A list must not hang on a lost node. */
const ALL_MS = 5_000;

export const inspect = (client: ApiClient, id: string, signal?: AbortSignal): Promise<Inspected> =>
  client.get(`/containers/${segment(id)}/json`, signal && { signal });

/** Maps ids to containers. One is missing if its node does not answer, or the person lacks the right. */
export async function inspectRunning(
  client: ApiClient,
  containers: readonly Container[],
): Promise<Map<string, Inspected>> {
  const found = new Map<string, Inspected>();
  const open = containers.filter((one) => isRunning(one) && one.id !== "");
  const signal = AbortSignal.timeout(ALL_MS);
  await runPool(open, { limit: AT_ONCE, signal }, async ({ id }) => {
    const answer = await inspect(client, id, signal).catch(() => undefined);
    if (answer) found.set(id, answer);
  });
  return found;
}
