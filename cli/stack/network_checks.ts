import { inCidr } from "../../src/base/cidr.ts";
import { messageOf } from "../../src/base/errors.ts";
import type { ApiClient } from "../../src/client/client.ts";
import type { Health } from "../doctor/health.ts";
import type { VerbContext } from "../verb.ts";

/** A node reports its subnets every 20 seconds. */
const REPORT_MS = 30_000;
const RETRY_MS = 500;

interface Creation {
  readonly path: string;
  readonly body: unknown;
  /** Given if the deployment has just removed the networks of Compose. */
  readonly takeover: AbortSignal | undefined;
}

/**
 * Sends a request, and repeats it until the managers know that a node no longer has the subnet of
 * Compose: after a takeover, or after the user's own `docker compose down`.
 */
export async function postOnceSubnetIsFree<T>(
  { env, client }: VerbContext,
  { path, body, takeover }: Creation,
): Promise<T> {
  const untilMs = env.now() + REPORT_MS;
  let mayBeOutdated: boolean | undefined;
  for (;;) {
    try {
      return await client.post<T>(path, { body });
    } catch (error) {
      if (env.now() >= untilMs || !/overlaps with .* itself/.test(messageOf(error))) throw error;
      mayBeOutdated ??= takeover !== undefined || !await isStillOn(client, body);
      if (!mayBeOutdated) throw error;
    }
    await env.sleep(RETRY_MS);
    takeover?.throwIfAborted();
  }
}

/** Whether the agent's machine now has an address in a subnet of the new network. */
async function isStillOn(client: ApiClient, network: unknown): Promise<boolean> {
  const { IPAM } = network as { IPAM?: { Config?: readonly { Subnet?: string }[] } };
  // A deployer may not ask this. The deployment then waits for the node's next report.
  const health = await client.get<Health>("/fleet/self/health")
    .catch(() => undefined);
  return (health?.DataPath?.Own ?? []).some((address) =>
    IPAM?.Config?.some(({ Subnet = "" }) => inCidr(address, Subnet))
  );
}
