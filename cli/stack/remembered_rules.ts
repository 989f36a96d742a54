import { rulesOfServices } from "../../src/core/stack/rules.ts";
import type { Rules } from "../../src/core/stack/rules.ts";
import type { ApiService } from "../../src/client/api_types.ts";
import type { ApiClient } from "../../src/client/client.ts";
import { filtersText } from "../../src/client/query.ts";
import type { VerbContext } from "../verb.ts";
import { requireManager } from "./observe.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import type { ComposeFlags } from "../../src/features/stacks/client/read_compose.ts";
import { readStackInput } from "../../src/features/stacks/client/stack_input.ts";
import type { StackInput } from "../../src/features/stacks/client/stack_input.ts";

export async function rememberedRules(client: ApiClient, stack: string): Promise<Rules> {
  const query = { filters: filtersText([], stackFilter(stack)) };
  const services = await client.get<ApiService[]>("/services", { query });
  return rulesOfServices(services.map(({ Spec }) => Spec));
}

/** Reads a stack's files by its rules. A mistake in the files is reported even without a cluster. */
export async function readByItsRules(
  context: VerbContext,
  name: string | undefined,
  flags: ComposeFlags,
): Promise<StackInput> {
  let failure: unknown;
  const remembered = (stack: string) =>
    rememberedRules(context.client, stack).catch((error): Rules => {
      failure = error;
      return "swarm";
    });
  const input = await readStackInput(context, name, { ...flags, remembered });
  if (failure === undefined) return input;
  await requireManager(context.client);
  throw failure;
}
