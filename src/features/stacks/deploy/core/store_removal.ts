/**
 * The leader's side of `fleet down`. It removes no data, and opens a deployment without a version,
 * which waits for the end of the tasks and then removes the networks.
 */
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import type { Service } from "@/src/model/services/service.ts";
import { withOneOffs } from "../../records/core/stack_services.ts";
import { applyWrites } from "./apply_writes.ts";
import { newDeployment, openDeployment } from "./open_deployment.ts";
import type { Write } from "../../writes/write.model.ts";
import { type Deployment, type Progress, recordId } from "../../records/model/stack.ts";
import { stopLimitMs } from "../../operations/core/stop_progress.ts";
import { beginOperation } from "../../operations/core/records.ts";
import { downId, type NewOperation } from "../../operations/operation.model.ts";
import { noteRemoval } from "../../versions/core/edits.ts";
import { currentDeployment } from "../../versions/model/stack_lookups.ts";

/** Time for the tasks to stop, in addition to their grace period. */
const STOP_MARGIN_MS = 120_000;

export interface RemovalCall {
  readonly name: string;
  /** The ids of the services and the networks to remove. */
  readonly services: readonly string[];
  readonly networks: readonly string[];
  /**
   * The record with which the leader removes the services one after another, dependents first.
   * Without it, this transaction removes all of them at once.
   */
  readonly turns?: NewOperation;
  /** Set if the services make way for those of a backup. */
  readonly isForRestore?: boolean;
}

export function storeRemoval(
  context: ControlContext,
  call: RemovalCall,
  asker?: Asker,
): { deployment: Deployment } {
  const { tx } = context;
  const { name, turns } = call;
  const services = withOneOffs(tx, name).filter(({ ID }) => call.services.includes(ID));
  const removedNow = turns ? [] : services;
  const writes = removedNow.map(({ ID }): Write => ({
    method: "service.remove",
    args: { id: ID },
  }));
  applyWrites(context, { name, writes }, asker);
  // An edited service may have run an image that no version names, and its data may need that one.
  for (const service of removedNow) noteRemoval(tx, service);

  // A second `fleet down` also waits for the tasks that the first one stops.
  const last = currentDeployment(tx, name);
  const earlierDown = last?.Step === "stop" ? last : undefined;
  const ofEarlierDown = earlierDown?.Services.filter(({ ID }) => !call.services.includes(ID)) ?? [];
  // `Spec` is the version of a written spec. A removal writes none, so it is 0.
  const ofThisDown = services.map(({ ID, Spec: { Name = "" } }): Progress => (
    { ID, Name, Changed: true, Spec: 0, State: "waiting" }
  ));
  const TimeoutMs = Math.max(stopTimeoutMs(services, turns), earlierDown?.TimeoutMs ?? 0);
  const deployment = openDeployment(tx, {
    ID: recordId(name, "down"),
    ...newDeployment(tx, name, { TimeoutMs }),
    Services: [...ofEarlierDown, ...ofThisDown],
    ...(turns?.Warnings[0] && { Warnings: turns.Warnings }),
    Networks: [...new Set([...earlierDown?.Networks ?? [], ...call.networks])],
    ...(call.isForRestore && { IsWayBack: true }),
    Step: "stop",
  });
  if (turns) beginOperation(context, downId(name), { ...turns, Stack: name });
  return { deployment };
}

/** Services that stop in order need the sum of their times. Otherwise the slowest one counts. */
function stopTimeoutMs(services: readonly Service[], turns: NewOperation | undefined): number {
  const templates = services.map(({ Spec }) => Spec.TaskTemplate);
  if (turns) {
    return templates.reduce((sum, template) => sum + stopLimitMs(template, turns.GraceSeconds), 0);
  }
  const gracesNs = templates.map((template) => template?.ContainerSpec?.StopGracePeriod ?? 0);
  return Math.round(Math.max(0, ...gracesNs) / 1e6) + STOP_MARGIN_MS;
}
