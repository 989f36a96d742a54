/** A start of a service also restarts its members, as those with `network_mode: service:vpn`. */
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import type { ApiService } from "../../src/client/api_types.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { memberNames, ownerNames } from "../../src/model/sharing.ts";
import { poorHealth } from "../../src/model/task_health.ts";
import type { VerbContext } from "../verb.ts";
import type { Container } from "./containers.ts";
import type { ProjectService } from "./project.ts";
import { watch } from "./watch.ts";

const MAX_WAIT_MS = 600_000;

/** Returns when the members of these services have followed them, or cannot. Names those that cannot. */
export async function untilMembersFollow(
  context: VerbContext,
  started: readonly ServiceSpec[],
): Promise<void> {
  const owners = started.filter((spec) => memberNames(spec).length > 0);
  for (const [name, own] of Map.groupBy(owners, ({ Labels }) => Labels?.[STACK_LABEL])) {
    if (name === undefined) continue;
    const untilMs = context.env.now() + MAX_WAIT_MS;
    const services = (all: readonly ApiService[]) => withMembers(name, own, all);
    const left = await watch(context, { name, services }, ({ containers }) => {
      const open = containers.filter(isAway);
      const isComing = open.some((one) => comes(one, containers));
      return isComing && context.env.now() < untilMs ? undefined : open;
    });
    for (const { name, task } of left) {
      context.warn(
        `${name} has not started: ${task?.Status.Err ?? 'see "fleet compose ps --all"'}`,
      );
    }
  }
}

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

/** Whether a member still has the namespaces of an earlier start, or has yet to start. */
const isAway = ({ state, task }: Container): boolean =>
  !!task && ownerNames(task.Spec).length > 0 &&
  (state === "running" ? !!task.Stranded : state === "created" && !task.CreateOnly);

/** Whether the member waits for nothing but owners that are well. An owner's own wait counts apart. */
function comes({ task }: Container, containers: readonly Container[]): boolean {
  const isWell = (name: string) =>
    containers.some(({ service, state, task }) =>
      service.Spec.Name === name && state === "running" && poorHealth(task!.Status) !== "unhealthy"
    );
  return !task?.Wait || task.Wait.Kind === "dependency" && !!task.Wait.Services?.every(isWell);
}
