/** Docker Compose removes surplus replicas and orphans before `up` returns. */
import { NS_PER_MS } from "../../src/base/duration.ts";
import { FleetError } from "../../src/base/errors.ts";
import type { ApiNode, ApiTask } from "../../src/client/api_types.ts";
import { filtersText } from "../../src/client/query.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { DEFAULT_STOP_GRACE_NS } from "../../src/model/defaults.ts";
import { isTerminal } from "../../src/model/task_state.ts";
import type { VerbContext } from "../verb.ts";
import type { Project } from "./project.ts";
import { watch } from "./watch.ts";

/** Time for a stop beyond its grace period. */
const MARGIN_MS = 120_000;

/**
 * Returns when the containers of the removed services and replicas have ended, on all nodes that
 * are up.
 * @param project has the services as they were before the change
 * @throws FleetError timeout
 */
export async function untilRemoved(
  context: VerbContext,
  project: Pick<Project, "name" | "services">,
): Promise<void> {
  const { client, env } = context;
  const query = { filters: filtersText([], stackFilter(project.name)) };
  const beganMs = env.now();
  await watch(context, project, async ({ services, tasks }) => {
    const removed = project.services.filter(({ key }) => !services.some((one) => one.key === key));
    const ofRemoved = removed.length === 0 ? [] : await client.get<ApiTask[]>("/tasks", { query });
    const goingAmong = (isLive: (task: ApiTask) => boolean) => [
      ...ofRemoved.filter((task) =>
        isLive(task) && removed.some(({ service }) => service.ID === task.ServiceID)
      ),
      ...services.flatMap(({ service: { ID, Spec } }) => {
        const own = tasks.filter((task) => task.ServiceID === ID && isLive(task));
        // The leader may not have chosen the surplus replicas yet.
        const slots = new Set(own.map(({ Slot }) => Slot));
        const isSurplus = slots.size > (Spec.Mode?.Replicated?.Replicas ?? Infinity);
        return own.filter(({ DesiredState }) => isSurplus || DesiredState === "remove");
      }),
    ];
    if (goingAmong(isOpen).length === 0) return true;
    const up = (await client.get<ApiNode[]>("/nodes")).filter(({ Status }) =>
      Status.State !== "down"
    );
    const live = goingAmong((task) => isOpen(task) && up.some(({ ID }) => ID === task.NodeID));
    if (live.length === 0) return true;
    if (env.now() - beganMs <= Math.max(...live.map(graceMs)) + MARGIN_MS) return undefined;
    throw new FleetError("timeout", `tasks have not stopped: see "fleet stack ps ${project.name}"`);
  });
}

const isOpen = ({ NodeID, Status }: ApiTask): boolean => !!NodeID && !isTerminal(Status.State);

const graceMs = ({ Spec }: ApiTask): number =>
  (Spec.ContainerSpec?.StopGracePeriod ?? DEFAULT_STOP_GRACE_NS) / NS_PER_MS;
