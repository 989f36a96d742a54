/** A start of a service also restarts its members, as those with `network_mode: service:vpn`. */
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import type { ApiService } from "../../src/client/api_types.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { memberNames, ownerNames } from "../../src/model/sharing.ts";
import { poorHealth } from "../../src/model/task_health.ts";
import { isStopped } from "../../src/model/stopped.ts";
import type { Deployment } from "../../src/features/stacks/model/stack.ts";
import { EXIT } from "../exit_codes.ts";
import { goesOn, ignoreInterrupt, leavable } from "../jobs/follow.ts";
import { followDeployment } from "../stack/follow.ts";
import type { VerbContext } from "../verb.ts";
import type { Container } from "./containers.ts";
import type { ProjectService } from "./project.ts";
import { crashLines } from "./started.ts";
import { watch } from "./watch.ts";

const MAX_WAIT_MS = 600_000;

interface Limits {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

export const isOwner = (spec: ServiceSpec): boolean => memberNames(spec).length > 0;

/**
 * Returns when the members of these services have followed them, or cannot. Names those that cannot.
 * @throws the signal's reason
 */
export async function untilMembersFollow(
  context: VerbContext,
  started: readonly ServiceSpec[],
  { signal, timeoutMs = MAX_WAIT_MS }: Limits = {},
): Promise<void> {
  const owners = started.filter(isOwner);
  for (const [name, own] of Map.groupBy(owners, ({ Labels }) => Labels?.[STACK_LABEL])) {
    if (name === undefined) continue;
    const untilMs = context.env.now() + timeoutMs;
    const services = (all: readonly ApiService[]) => withMembers(name, own, all);
    const members = await watch(context, { name, services }, ({ containers }) => {
      const members = containers.filter(isMember);
      const isComing = members.some((one) => isAway(one) && comes(one, containers));
      return isComing && context.env.now() < untilMs ? undefined : members;
    }, signal && { signal });
    // The caller tells about the services that it has started itself.
    const others = members.filter(({ service }) =>
      !started.some(({ Name }) => Name === service.Spec.Name)
    );
    for (const { name, task } of members.filter((one) => isAway(one) || wasRejected(one))) {
      context.warn(
        `${name} has not started: ${task!.Status.Err ?? 'see "fleet compose ps --all"'}`,
      );
    }
    for (const line of crashLines(others.filter((one) => !wasRejected(one)))) context.warn(line);
  }
}

/** Follows a deployment of `fleet up`, and then the members of its services. */
export const followWithMembers = async (
  context: VerbContext,
  deployment: Deployment,
  specs: readonly ServiceSpec[],
  how: { readonly quiet?: boolean | undefined; readonly isPartial: boolean },
): Promise<number> =>
  await leavable(
    context,
    () => [goesOn({ Kind: "deployment", Stack: deployment.Stack })],
    async (signal) => {
      const code = await followDeployment(context, deployment, { ...how, signal });
      const own = specs.filter(({ Name }) => deployment.Services.some((one) => one.Name === Name));
      const limits = { signal, timeoutMs: deployment.TimeoutMs };
      if (!code) await untilMembersFollow(context, own, limits);
      return code;
    },
  ).catch(ignoreInterrupt) ?? EXIT.ok;

/** The owners, their members, and the members of those. */
function withMembers(
  stack: string,
  owners: readonly ServiceSpec[],
  all: readonly ApiService[],
): ProjectService[] {
  const names = new Set(owners.map(({ Name }) => Name));
  const found: ProjectService[] = [];
  for (const name of names) {
    const service = all.find(({ Spec }) => Spec.Name === name);
    if (!service) continue;
    found.push({ key: name!.slice(stack.length + 1), service });
    for (const member of memberNames(service.Spec)) names.add(member);
  }
  return found;
}

const isMember = ({ service, task }: Container): boolean =>
  !!task && ownerNames(task.Spec).length > 0 && !isStopped(service.Spec);

/** Whether a member still has the namespaces of an earlier start, or has yet to start. */
const isAway = ({ state, task }: Container): boolean =>
  task?.DesiredState !== "shutdown" &&
  (state === "running" ? !!task?.Stranded : state === "created");

const wasRejected = ({ task }: Container): boolean => task?.Status.State === "rejected";

/** Whether the member waits for nothing but owners that are well. An owner's own wait counts apart. */
function comes({ task }: Container, containers: readonly Container[]): boolean {
  const isWell = (name: string) =>
    containers.some(({ service, state, task }) =>
      service.Spec.Name === name && state === "running" && poorHealth(task!.Status) !== "unhealthy"
    );
  return !task?.Wait || task.Wait.Kind === "dependency" && !!task.Wait.Services?.every(isWell);
}
