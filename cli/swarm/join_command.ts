import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { ApiNode } from "@/src/client/api_types.ts";
import { ownNodeId } from "@/src/client/nodes.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";

/**
 * Returns this manager's node id and the `HOST:PORT` that other nodes use to join the cluster.
 * @throws FleetError unavailable if the node has no manager address yet
 */
export async function managerAddress(client: ApiClient): Promise<{ id: string; address: string }> {
  const id = await ownNodeId(client);
  const node = await client.get<ApiNode>(`/nodes/${segment(id)}`);
  const address = node.ManagerStatus?.Addr;
  if (!address) {
    throw new FleetError("unavailable", "this node has no manager address yet; try again shortly");
  }
  return { id, address };
}

/** The command that adds another machine to this cluster. */
export const joinCommand = (token: string, address: string): string =>
  `fleet join --token ${shellWord(token)} ${shellWord(address)}`;

export function joinInstructions(role: string, token: string, address: string): string {
  return `To add a ${role} to this swarm, run the following command:

    ${joinCommand(token, address)}
`;
}

export function unlockInstructions(key: string): string {
  return `To unlock a swarm manager after it restarts, run \`fleet unlock\`
and provide the following key:

    ${key}

Remember to store this key in a password manager, since without it you
will not be able to restart the manager.
`;
}
