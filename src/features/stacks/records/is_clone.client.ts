/** Asks the manager whether a stack is a clone. */
import { type ApiClient, ignoreMissing } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";

/** A clone that has failed can still be read for a while, with the state `gone`. */
export async function isClone(client: ApiClient, stack: string): Promise<boolean> {
  const status = await client.get<{ State: string }>(`/fleet/stacks/${segment(stack)}/clone`)
    .catch(ignoreMissing);
  return status !== undefined && status.State !== "gone";
}
