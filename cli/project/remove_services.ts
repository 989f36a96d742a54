import { FleetError } from "../../src/base/errors.ts";
import type { ApiNetwork, ApiService } from "../../src/client/api_types.ts";
import { filtersText } from "../../src/client/query.ts";
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import { follow, stackPath } from "../../src/features/stacks/client/deployments.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import type { Deployment } from "../../src/features/stacks/model/stack.ts";
import type { VerbContext } from "../verb.ts";
import { labelled } from "./compose_project.ts";

const POLL_MS = 100;
/** Time for this node's containers to stop, if the leader no longer knows their tasks. */
const STOP_MS = 120_000;

/**
 * Has the leader remove a stack's services and networks, or else only the services `names`.
 * Returns the services when their containers have stopped.
 * @throws FleetError timeout
 */
export async function removeServices(
  { client, env, print, warn }: VerbContext,
  stack: string,
  names: readonly string[] = [],
): Promise<ApiService[]> {
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [all, networks] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ApiNetwork[]>("/networks", { query }),
  ]);
  const path = `${stackPath(stack)}/down`;
  const begun = await client.post<{ Deployment?: Deployment }>(path, { body: { Services: names } });
  const ids = begun.Deployment?.Services.map(({ ID }) => ID) ?? [];
  if (begun.Deployment) {
    for (const { Name } of begun.Deployment.Services) print(`Removing service ${Name}`);
    const { Result, Reason, Networks = [], Warnings = [] } = await follow(begun.Deployment, {
      ...{ client, env, signal: new AbortController().signal },
    });
    if (Result !== "converged") {
      throw new FleetError(
        "timeout",
        Reason ?? `taking ${stack} down was ${Result}: see "fleet stack ps ${stack}"`,
      );
    }
    for (const { Id, Name } of networks) {
      if (Networks.includes(Id)) print(`Removing network ${Name}`);
    }
    for (const warning of Warnings) warn(warning);
  }
  // Compose may start next, so no container of a service that was removed earlier may still write.
  for (const untilMs = env.now() + STOP_MS; env.now() < untilMs; await env.sleep(POLL_MS)) {
    type Listed = { Labels: Record<string, string> };
    const running = await labelled<Listed>(client, "/containers/json", `${STACK_LABEL}=${stack}`);
    const left = running.flatMap(({ Labels }) => Labels["com.docker.swarm.service.id"] ?? []);
    if (left.some((id) => names.length === 0 || ids.includes(id))) continue;
    return all.filter(({ ID }) => ids.includes(ID));
  }
  throw new FleetError(
    "timeout",
    `tasks of ${stack} have not stopped: see "fleet stack ps ${stack}"`,
  );
}
