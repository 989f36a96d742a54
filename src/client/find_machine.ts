import { isIP } from "../base/addresses.ts";
import { FleetError } from "../base/errors.ts";
import { shellWord } from "../base/shell_words.ts";
import type { ApiNode } from "./api_types.ts";
import { type ApiClient, ApiError, ConnectError } from "./client.ts";
import { hostname } from "./nodes.ts";
import { isDestination, parseDestination, SSH_LABEL, sshOf } from "./ssh_destination.ts";

/** A machine that the user specified on the command line. */
export interface Machine {
  /** The machine's node, if the cluster is reachable and the machine is a member. */
  readonly node?: ApiNode;
  /** `user@machine[:port]`. */
  readonly destination: string;
}

/**
 * Resolves `text` to a machine. `text` is a node name, a node id or any SSH destination. If the
 * cluster does not respond, `text` is treated as an SSH destination.
 * @throws FleetError invalid
 */
export async function findMachine(client: ApiClient, text: string): Promise<Machine> {
  const { host } = parseDestination(text);
  const nodes = await knownNodes(client);
  // A machine chooses its own host name, so it could name itself after another node's id or
  // address. Therefore match host names last, and never when `text` is an IP address.
  const isNamed = (each: ApiNode) => hostname(each) === text && !isIP(text);
  const node = nodes.find((each) => sshOf(each) === text) ??
    nodes.find((each) => each.ID === text) ??
    nodes.find((each) => host === each.Status.Addr) ??
    nodes.find(isNamed);
  if (!node) return { destination: text };
  const named = node.ID === text || isNamed(node);
  const destination = (named ? sshOf(node) ?? node.Status.Addr : undefined) || text;
  checkReach(node, destination);
  return { node, destination };
}

/**
 * Validates a node's SSH address before it is passed to ssh or a shell. The address may come from a
 * node label.
 * @throws FleetError invalid; the message says how to fix the label
 */
function checkReach(node: ApiNode, destination: string): void {
  if (isDestination(destination)) return;
  const name = shellWord(hostname(node));
  throw new FleetError(
    "invalid",
    `node ${hostname(node)} is reached at ${
      JSON.stringify(destination)
    }, which is not an SSH destination: ` +
      `fleet node update --label-add ${SSH_LABEL}=user@machine ${name}`,
  );
}

/** The cluster's nodes; none when the cluster does not answer or refuses the request. */
export async function knownNodes(client: ApiClient): Promise<readonly ApiNode[]> {
  try {
    return await client.get<ApiNode[]>("/nodes");
  } catch (error) {
    if (error instanceof ConnectError || error instanceof ApiError) return [];
    throw error;
  }
}
