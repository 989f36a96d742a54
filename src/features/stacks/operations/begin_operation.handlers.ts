/** Begins the operation that a request asks for. */
import { lookUp } from "@/src/api/routes/lookup.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import type { View } from "@/src/model/view.ts";
import type { NewOperation, Operation } from "./operation.model.ts";
import { refusePaused } from "./paused.calls.ts";
import { readAs } from "../request/read_as.handlers.ts";
import type { Request } from "./core/grace_period.ts";
import { seenBy } from "@/src/api/sight/narrowed_view.ts";
import { planOperation, type Requester } from "./core/plan_operation.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import {
  checkEngineChains,
  nodesOfTasks,
  runsWithEnginePorts,
} from "@/src/model/nodes/engine_chains.ts";

/**
 * Begins an operation, and returns its record for the client to follow.
 * @throws FleetError not-found, invalid, forbidden, unavailable: all before the first change
 */
export async function operate(
  parts: RouteParts,
  request: Request,
  signal: AbortSignal,
): Promise<Operation> {
  const operation = await readAs(
    parts,
    (view) => planOperation(view, requesterOf(parts), withFullIds(view, parts, request)),
    signal,
  );
  if (request.Kind === "start") {
    await refusePaused(nodeLink(parts.own), operation.Services.map(({ ID }) => ID), signal);
  }
  if (request.Kind === "restart") await checkRestart(parts, operation, signal);
  // This call is not audited, because the audit log gets the change of each service.
  return await parts.unaudited.call("stack.operate", operation, signal);
}

/** @throws FleetError conflict if a node could not publish a service's ports again */
async function checkRestart(
  { own }: RouteParts,
  { Services }: NewOperation,
  signal: AbortSignal,
): Promise<void> {
  const link = nodeLink(own);
  // A service with `NodeID` starts on that node instead.
  const staying = Services.filter(({ NodeID }) => NodeID === undefined);
  const { value: nodes } = await link.read((view) => {
    const tasks = staying.flatMap(({ ID }) => [...view.tasksOfService(ID)]);
    return nodesOfTasks(view, tasks.filter(runsWithEnginePorts));
  }, signal);
  await checkEngineChains(link, nodes, signal);
}

export function requesterOf({ person, actor, own }: RouteParts): Requester {
  return { person, actor, nodeId: own.localState().nodeId };
}

/** Looks up the request's services among those that the person sees. @throws FleetError */
function withFullIds(view: View, { person }: RouteParts, request: Request): Request {
  const seen = seenBy(view, person);
  const Services = request.Services.map((entry) => (
    { ...entry, ID: lookUp(seen, "service", entry.ID).ID }
  ));
  return { ...request, Services };
}
