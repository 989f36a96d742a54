import type { ListedStack } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { VerbContext } from "../verb.ts";

/** Names the stacks, or the one stack, that are not as their files say. */
export async function warnOfDifferences(
  { client, warn }: VerbContext,
  only?: string,
): Promise<void> {
  const stacks = await client.get<ListedStack[]>("/fleet/stacks");
  for (const { Name, Differences } of stacks) {
    if (Differences.length === 0 || (only ?? Name) !== Name) continue;
    warn(`Stack ${Name} differs from its file: ${Differences.join("; ")}`);
  }
}
