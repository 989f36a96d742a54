import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { ignoreMissing } from "@/src/client/client.ts";
import { filtersText } from "@/src/client/query.ts";
import { keptVolumes, mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { ANONYMOUS_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { VerbContext } from "../verb.ts";
import type { Takeover } from "./takeover_record.ts";
import { operate } from "../jobs/operate.ts";

/**
 * Restarts the services whose volumes `docker volume prune` would remove. Their node takes the
 * engine's mark off a volume between two tasks, now that no container of Compose refers to it. A
 * volume of several services loses the mark when they all have stopped.
 */
export async function spareVolumes(
  context: VerbContext,
  stack: string,
  { volumes }: Takeover,
): Promise<void> {
  const { client } = context;
  const marked: string[] = [];
  for (const name of Object.values(volumes).flatMap((byPath) => Object.values(byPath))) {
    type Found = { Labels: Record<string, string> | null };
    const found = await client.get<Found>(`/volumes/${name}`).catch(ignoreMissing);
    if (found?.Labels?.[ANONYMOUS_LABEL] !== undefined) marked.push(name);
  }
  if (marked.length === 0) return;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [services, tasks] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ApiTask[]>("/tasks", { query }),
  ]);
  const running = services.filter(({ ID, Spec }) =>
    Spec.Mode?.Replicated &&
    tasks.some(({ ServiceID, Status }) => ServiceID === ID && Status.State === "running")
  );
  const owners = marked.flatMap((name) => {
    const users = running.filter(({ Spec }) =>
      Object.values(keptVolumes(Spec)).includes(name) ||
      mountsOf(Spec).some(({ Source }) => Source === name)
    );
    return users.length === 1 ? users : [];
  });
  await Promise.all([...new Set(owners)].map(async (service) => {
    context.warn(`Restarting ${service.Spec.Name}, so that no prune removes its anonymous volumes`);
    const Services = [{ ID: service.ID, Goal: "stable" as const }];
    await operate(context, { Kind: "restart", Services, AsCompose: true });
  }));
}
