import type { ApiClient } from "@/src/client/client.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { ListedStack } from "@/src/features/stacks/overview/listed_stack.model.ts";

/** Whether a word in the place of a file is the name of a stack. Without a manager, it is none. */
export async function isStackName(client: ApiClient, word: string): Promise<boolean> {
  if (!/^[\w-]+$/.test(word)) return false;
  const filters = filtersText([], { label: [`${STACK_LABEL}=${word}`] });
  const [services, stacks] = await Promise.all([
    client.get<ApiService[]>("/services", { query: { filters } }).catch(() => []),
    client.get<ListedStack[]>("/fleet/stacks").catch(() => []),
  ]);
  return services.length > 0 || stacks.some(({ Name }) => Name === word);
}
