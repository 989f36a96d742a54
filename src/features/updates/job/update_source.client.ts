/** Follows a safe update, for the command line and for Git. */
import type { ApiClient } from "@/src/client/client.ts";
import type { JobSource } from "@/src/client/until_ended.ts";
import type { UpdateResult, UpdateStatus } from "./model/update.ts";

/**
 * Returns a poller for the result of the safe update `id`. A safe update saves the stack's data
 * before it deploys, and goes back if the new version fails.
 */
export const updateSource = (
  client: ApiClient,
  { stack, id }: { readonly stack: string; readonly id: string },
  show?: (job: NonNullable<UpdateStatus["Job"]>) => void,
): JobSource<UpdateResult> => ({
  title: `update of ${stack}`,
  async poll(signal) {
    const updates = await client.get<UpdateStatus[]>("/fleet/updates", { signal });
    const { Job, Last } = updates.find(({ Stack }) => Stack === stack) ?? {};
    if (Last?.ID === id) return { result: Last };
    if (Job?.ID !== id) return "unknown";
    show?.(Job);
    return "runs";
  },
});
