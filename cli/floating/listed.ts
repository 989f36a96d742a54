import type { ListedFloating, ListedNode } from "@/src/features/floating/model/floating.ts";
import type { ApiClient } from "@/src/client/client.ts";

export const listFloating = (client: ApiClient): Promise<ListedFloating[]> =>
  client.get<ListedFloating[]>("/fleet/floating");

export const namesOf = (nodes: readonly ListedNode[]): string =>
  nodes.map(({ Name }) => Name).join(", ");

/** The floating addresses that a node holds. */
export async function heldBy(client: ApiClient, nodeId: string): Promise<ListedFloating[]> {
  const all = await listFloating(client);
  return all.filter(({ Holders }) => Holders.some(({ ID }) => ID === nodeId));
}
