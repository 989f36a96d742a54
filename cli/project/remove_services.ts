import { FleetError } from "../../src/base/errors.ts";
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import { isTerminal } from "../../src/model/task_state.ts";
import type { ApiNetwork, ApiService, ApiTask } from "../api_types.ts";
import { ApiError } from "../client.ts";
import { filtersText } from "../query.ts";
import { stackFilter } from "../stack/observe.ts";
import type { VerbContext } from "../verb.ts";
import { labelled } from "./compose_project.ts";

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
  const { client, env, print, warn } = context;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const all = await client.get<ApiService[]>("/services", { query });
  const services = names.length === 0 ? all : names.map((name) => {
    const found = all.find(({ Spec }) => Spec.Name === `${stack}_${name}`);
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
  const isRemoved = (id?: string) => names.length === 0 || services.some(({ ID }) => ID === id);
  const graces = services.map(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.StopGracePeriod ?? 0);
  const untilMs = env.now() + Math.max(0, ...graces) / 1e6 + STOP_MARGIN_MS;
  for (;;) {
    const [tasks, containers] = await Promise.all([
      client.get<ApiTask[]>("/tasks", { query }),
      labelled<{ Labels: Record<string, string> }>(
        client,
        "/containers/json",
        `${STACK_LABEL}=${stack}`,
      ),
    ]);
    const live = [
      ...tasks.filter(({ Status }) => !isTerminal(Status.State)).map(({ ServiceID }) => ServiceID),
      ...containers.flatMap(({ Labels }) => Labels["com.docker.swarm.service.id"] ?? []),
    ];
    if (!live.some(isRemoved)) break;
    if (env.now() >= untilMs) {
      throw new FleetError(
        "timeout",
        `tasks of ${stack} have not stopped: see "fleet stack ps ${stack}"`,
      );
    }
    await env.sleep(POLL_MS);
  }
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
