/** Finds nodes by name, and asks the connected agent about its own. */
import { FleetError } from "../base/errors.ts";
import type { ApiInfo, ApiNode, FleetInfo } from "./api_types.ts";
import { type ApiClient, ApiError, type RequestOptions } from "./client.ts";
import { segment } from "./query.ts";

export const hostname = (node: ApiNode): string =>
  node.Spec.Name || node.Description?.Hostname || node.ID;

/**
 * Replaces the alias `self` with the id of the connected agent's node, because the API does not
 * accept the alias.
 * @throws FleetError unavailable
 */
export async function nodeReference(client: ApiClient, reference: string): Promise<string> {
  if (reference !== "self") return reference;
  const id = await ownNodeId(client);
  if (!id) {
    throw new FleetError(
      "unavailable",
      `"self" is unknown: this node is not in a cluster. Use "fleet init" or "fleet join" first.`,
    );
  }
  return id;
}

export async function getNode(client: ApiClient, reference: string): Promise<ApiNode> {
  return await client.get<ApiNode>(`/nodes/${segment(await nodeReference(client, reference))}`);
}

/** The answer of `GET /fleet/info`; undefined if the agent answers with an error. */
export async function fleetInfo(
  client: ApiClient,
  options?: RequestOptions,
): Promise<FleetInfo | undefined> {
  try {
    return await client.get<FleetInfo>("/fleet/info", options) ?? undefined;
  } catch (error) {
    // This information is optional, so a refusal must not fail the command.
    if (error instanceof ApiError) return undefined;
    throw error;
  }
}

/**
 * The id of the connected agent's node; empty outside a cluster. `/info` is only a fallback,
 * because it has to wait for the Docker Engine.
 */
export async function ownNodeId(client: ApiClient): Promise<string> {
  return (await fleetInfo(client))?.NodeID ??
    (await client.get<ApiInfo>("/info")).Swarm?.NodeID ?? "";
}

/**
 * Returns a sentence that says how many managers may fail. Returns undefined if the agent provides
 * no such sentence, as on a worker.
 */
export async function toleranceSentence(client: ApiClient): Promise<string | undefined> {
  return (await fleetInfo(client))?.Tolerance || undefined;
}
