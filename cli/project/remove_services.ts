import { FleetError } from "../../src/base/errors.ts";
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import { isTerminal } from "../../src/model/task_state.ts";
import type { ApiNetwork, ApiNode, ApiService, ApiTask } from "../../src/client/api_types.ts";
import { ApiError } from "../../src/client/client.ts";
import { filtersText } from "../../src/client/query.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import type { VerbContext } from "../verb.ts";
import { labelled } from "./compose_project.ts";
import { stackService } from "../../src/model/compose_labels.ts";

const POLL_MS = 100;
/** Time for the tasks to stop, in addition to their grace period. */
const STOP_MARGIN_MS = 120_000;

/**
 * Removes a stack's services and networks, or else only the services `names`. Returns the services
 * when their containers have stopped.
 * @throws FleetError timeout
 */
export async function removeServices(
  context: VerbContext,
  stack: string,
  names: readonly string[] = [],
): Promise<ApiService[]> {
  const { client, print, warn } = context;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const all = await client.get<ApiService[]>("/services", { query });
  const services = names.length === 0 ? all : names.map((name) => {
    const found = all.find(({ Spec }) => Spec.Name === stackService(stack, name));
    if (found) return found;
    throw new FleetError(
      "not-found",
      `stack ${stack} has no service ${name}: see "fleet stack services ${stack}"`,
    );
  });
  for (const { ID, Spec } of services) {
    print(`Removing service ${Spec.Name}`);
    await client.remove(`/services/${ID}`);
  }
  await untilStopped(context, stack, services, names.length === 0);
  if (names.length > 0) return services;
  for (const { Id, Name, Scope } of await client.get<ApiNetwork[]>("/networks", { query })) {
    if (Scope !== "swarm") continue;
    print(`Removing network ${Name}`);
    await client.remove(`/networks/${Id}`).catch((error) => {
      if (!(error instanceof ApiError) || error.status >= 500) throw error;
      if (error.status !== 404) warn(`network ${Name} stays: ${error.message}`);
    });
  }
  return services;
}

/** With `isAll`, also waits for this node's containers of services that were removed earlier. */
async function untilStopped(
  { client, env, warn }: VerbContext,
  stack: string,
  services: readonly ApiService[],
  isAll: boolean,
): Promise<void> {
  const ids = new Set(services.map(({ ID }) => ID));
  const graces = services.map(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.StopGracePeriod ?? 0);
  const untilMs = env.now() + Math.max(0, ...graces) / 1e6 + STOP_MARGIN_MS;
  while (env.now() < untilMs) {
    const [tasks, nodes, containers] = await Promise.all([
      client.get<ApiTask[]>("/tasks", { query: { filters: filtersText([], stackFilter(stack)) } }),
      client.get<ApiNode[]>("/nodes"),
      labelled<{ Labels: Record<string, string> }>(
        client,
        "/containers/json",
        `${STACK_LABEL}=${stack}`,
      ),
    ]);
    const live = tasks.filter(({ ServiceID = "", Status }) =>
      ids.has(ServiceID) && !isTerminal(Status.State)
    );
    const busy = nodes.filter(({ ID }) => live.some(({ NodeID }) => NodeID === ID));
    const runsHere = containers.flatMap(({ Labels }) => Labels["com.docker.swarm.service.id"] ?? [])
      .some((id) => isAll || ids.has(id));
    if (!runsHere && busy.every(({ Status }) => Status.State === "down")) {
      for (const { ID, Description } of busy) {
        warn(`node ${Description?.Hostname ?? ID} is down: it stops its tasks when it is back`);
      }
      return;
    }
    await env.sleep(POLL_MS);
  }
  throw new FleetError(
    "timeout",
    `tasks of ${stack} have not stopped: see "fleet stack ps ${stack}"`,
  );
}
