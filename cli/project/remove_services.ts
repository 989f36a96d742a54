import { FleetError } from "@/src/base/errors.ts";
import type { ApiNetwork, ApiService } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import type { DownAnswer, DownRequest } from "@/src/features/stacks/down/down_request.model.ts";
import { PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { labelledName } from "@/src/model/containers/container_name.ts";
import type { VerbContext } from "../verb.ts";
import { labelled } from "./compose_project.ts";
import { followJob, leavable } from "../jobs/follow.ts";
import { deploymentJob } from "../stack/follow.ts";
import { AGAIN, poll } from "../poll.ts";

/** The node frees the names within a moment, so the pause begins short and grows. */
const [FIRST_PAUSE_MS, MAX_PAUSE_MS] = [20, 500];
/** Time for this node's containers to stop, if the leader no longer knows their tasks. */
const STOP_MS = 120_000;

/**
 * Has the leader remove a stack's services and networks, or else only the services of `body`.
 * Returns when their containers have stopped.
 * @throws FleetError timeout
 */
export async function removeServices(
  context: VerbContext,
  stack: string,
  body: DownRequest = {},
  follow: typeof followJob = followJob,
): Promise<DownAnswer & { readonly services: ApiService[] }> {
  const { client, env, print, warn } = context;
  const { Services: names = [] } = body;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [all, networks] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ApiNetwork[]>("/networks", { query }),
  ]);
  const path = `${stackPath(stack)}/down`;
  const ask = () => client.post<DownAnswer>(path, { body });
  const farewell = () => [
    `The removal of ${stack} and its volumes may continue in the background: see fleet volume ls`,
  ];
  // With volumes, the answer comes only when they are gone.
  const begun = await (body.Volumes ? leavable(context, farewell, ask) : ask());
  const ids = begun.Deployment?.Services.map(({ ID }) => ID) ?? [];
  if (begun.Deployment) {
    for (const { Name } of begun.Deployment.Services) print(`Removing service ${Name}`);
    const { Result, Reason, Networks = [], Warnings = [] } = await follow(
      context,
      deploymentJob(context, begun.Deployment),
    );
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
  const beganMs = env.now();
  const pauseMs = () =>
    Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS + Math.floor((env.now() - beganMs) / 20));
  return await poll(env, { everyMs: pauseMs }, async () => {
    if (env.now() >= beganMs + STOP_MS) {
      throw new FleetError(
        "timeout",
        `tasks of ${stack} have not stopped: see "fleet stack ps ${stack}"`,
      );
    }
    type Listed = { Labels: Record<string, string>; Names?: string[]; State?: string };
    const found = await labelled<Listed>(
      client,
      "/containers/json",
      `${STACK_LABEL}=${stack}`,
      true,
    );
    // Compose also needs its containers' names, which pass on to any task's container that is left.
    const left = found.filter(({ State = "", Names, Labels }) =>
      !["created", "exited", "dead"].includes(State) ||
      (PROJECT_LABEL in Labels &&
        [labelledName(Labels), Labels["com.docker.swarm.task.name"]].includes(Names?.[0]?.slice(1)))
    ).flatMap(({ Labels }) => Labels["com.docker.swarm.service.id"] ?? []);
    if (left.some((id) => names.length === 0 || ids.includes(id))) return AGAIN;
    return { ...begun, services: all.filter(({ ID }) => ids.includes(ID)) };
  });
}
