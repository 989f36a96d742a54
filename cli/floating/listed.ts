import type { ListedFloating, ListedNode } from "@/src/features/floating/model/floating.ts";
import { type ApiClient, ignoreMissing } from "@/src/client/client.ts";

export const listFloating = (client: ApiClient): Promise<ListedFloating[]> =>
  client.get<ListedFloating[]>("/fleet/floating");

export const namesOf = (nodes: readonly ListedNode[]): string =>
  nodes.map(({ Name }) => Name).join(", ");

/** Like {@link listFloating}, but an older manager knows none. */
export const floatingIfAny = async (client: ApiClient): Promise<ListedFloating[]> =>
  await listFloating(client).catch(ignoreMissing) ?? [];

/** The floating addresses that a node holds. */
export async function heldBy(client: ApiClient, nodeId: string): Promise<ListedFloating[]> {
  const all = await floatingIfAny(client);
  return all.filter(({ Holders }) => Holders.some(({ ID }) => ID === nodeId));
}
