import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import { stackDetails } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";

/** @throws FleetError unavailable on a node that is not a manager */
export async function managersStack(client: ApiClient, stack: string): Promise<StackDetails> {
  try {
    return await stackDetails(client, stack);
  } catch (error) {
    if (error instanceof ApiError && error.status < 500) throw error;
    // The refusals of a worker and of a locked manager have their own way out.
    const { Swarm } = await client.get<ApiInfo>("/info");
    if (Swarm?.LocalNodeState !== "inactive") throw error;
    throw new FleetError(
      "unavailable",
      `the node at ${client.host} is in no cluster: start one with "fleet init", or deploy from a manager`,
    );
  }
}
