/** Chooses what `fleet down` removes, and in which order the services stop. */
import { FleetError } from "@/src/base/errors.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { stackOf, withOneOffs } from "../records/core/stack_services.ts";
import type { Write } from "../writes/write.model.ts";
import type { DownRequest } from "./down_request.model.ts";
import { joinRefusals } from "../writes/core/joined_refusals.ts";
import { rehearse } from "../writes/core/rehearsal.ts";
import { planOperation, type Requester } from "../operations/core/plan_operation.ts";
import { downId, findOperation, type NewOperation } from "../operations/operation.model.ts";
import { stopsBeforeRemoval } from "../operations/core/step.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";

type StopOptions = Pick<DownRequest, "GraceSeconds" | "AsCompose">;

interface DownPlan {
  /**
   * The operation with which the leader removes the services one after another. Without it, they
   * are all removed at once.
   */
  readonly turns?: NewOperation;
  readonly name: string;
  /** The ids of the services and networks to remove. */
  readonly services: string[];
  readonly networks: string[];
  /** The specs of the services to remove. */
  readonly specs: ServiceSpec[];
}

/** Chooses what to remove, and checks the person's rights for all of it before the first change. */
export function planDown(
  view: View,
  requester: Requester,
  stack: string,
  keys: readonly string[],
  stopOptions: StopOptions,
  nowMs: number,
): DownPlan {
  const chosen = chosenServices(view, stack, keys);
  const services = [...new Set(chosen.map(({ ID }) => ID))];
  const isWholeStack = keys.length === 0;
  const networks = isWholeStack ? idsInStack(view, "network", stack) : [];
  const { forbidden } = rehearse(view, [
    ...services.map((id): Write => ({ method: "service.remove", args: { id } })),
    ...networks.map((id): Write => ({ method: "network.remove", args: { id } })),
  ], { person: requester.person, nowMs });
  if (forbidden.length > 0) throw joinRefusals(forbidden);
  const turns = stopOrder(view, requester, stack, chosen, stopOptions);
  const specs = chosen.map(({ Spec }) => Spec);
  return { name: stack, services, networks, ...(turns && { turns }), specs };
}

/** The services with these keys in the compose file. Without keys, all, with one-off containers. */
function chosenServices(view: View, stack: string, keys: readonly string[]): readonly Service[] {
  const services = withOneOffs(view, stack);
  if (keys.length === 0) return services;
  return keys.map((key) => {
    const service = services.find(({ Spec }) => Spec.Name === stackService(stack, key));
    if (service) return service;
    throw new FleetError(
      "not-found",
      `stack ${stack} has no service ${key}: see "fleet stack services ${stack}"`,
    );
  });
}

export function idsInStack(
  view: View,
  kind: "service" | "secret" | "config" | "network",
  stack: string,
): string[] {
  return [...view.all(kind)].filter((object) => stackOf(object) === stack).map(({ ID }) => ID);
}

/**
 * Chooses an ordered stop if the services depend on each other or have stop hooks, if the person
 * has given a timeout, or if an earlier ordered `down` still runs.
 */
function stopOrder(
  view: View,
  requester: Requester,
  stack: string,
  chosen: readonly Service[],
  options: StopOptions,
): NewOperation | undefined {
  const Services = chosen.map(({ ID }) => ({ ID }));
  const turns = planOperation(view, requester, { ...options, Kind: "down", Services });
  const hasDependencies = turns.Services.some(({ Needs }) => Needs.length > 0);
  const hasStopHooks = chosen.some((service) => stopsBeforeRemoval(turns, service));
  const earlierDownRuns = findOperation(view, downId(stack))?.Result === "running";
  const hasOwnGrace = options.GraceSeconds !== undefined;
  return hasDependencies || hasOwnGrace || hasStopHooks || earlierDownRuns ? turns : undefined;
}
