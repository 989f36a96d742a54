import type { ListedRepo } from "@/src/features/repos/repo_state.model.ts";
import type { DeploymentRecord } from "@/src/features/stacks/overview/listed_stack.model.ts";
import { segment } from "@/src/client/query.ts";
import type { VerbContext } from "../verb.ts";

/** Prints the warnings of each stack's last deployment. */
export async function printWarnings(
  { client, warn }: Pick<VerbContext, "client" | "warn">,
  { Warned = [] }: ListedRepo,
): Promise<void> {
  for (const { Stack, Version } of Warned) {
    const path = `/fleet/stacks/${segment(Stack)}/versions/${Version}/record`;
    const { Warnings } = await client.get<DeploymentRecord>(path);
    for (const warning of Warnings) warn(`${Stack}: ${warning}`);
  }
}
