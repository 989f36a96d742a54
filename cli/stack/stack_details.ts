import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import { stackDetails, stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { DeployTarget } from "@/src/features/stacks/overview/project_state.model.ts";

/** @throws FleetError unavailable on a node that is not a manager */
export function managersStack(client: ApiClient, stack: string): Promise<StackDetails> {
  return fromManager(client, stackDetails(client, stack));
}

/** Like {@link managersStack}, before a deployment. */
export function deployTarget(client: ApiClient, stack: string): Promise<DeployTarget> {
  return fromManager(client, client.get(`${stackPath(stack)}/target`));
}

async function fromManager<T>(client: ApiClient, answer: Promise<T>): Promise<T> {
  try {
    return await answer;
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
